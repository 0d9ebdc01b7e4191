//go:build stress

package hostile

import (
	"testing"
	"time"
)

// durationVar sets how long the hostile clients run.
const durationVar = "KAFKA_GATEWAY_HOSTILE"

func TestStressHostileClients(t *testing.T) {
	hostileClients(t, setting(t, durationVar, time.Minute, time.ParseDuration))
}
