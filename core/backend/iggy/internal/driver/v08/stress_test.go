//go:build stress

package v08_test

import (
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestStressRedialsLeaveNothing(t *testing.T) { redialsLeaveNothing(t, 1000) }

func TestStressNothingLostOrDoubled(t *testing.T) {
	servers(t, func(t *testing.T, server iggytest.Server) { nothingLostOrDoubled(t, server, 4) })
}

func TestStressNothingLostOrDoubledByFaults(t *testing.T) { nothingLostOrDoubledByFaults(t, 3) }
