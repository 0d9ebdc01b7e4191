//go:build stress

package migration

import (
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestStressBetweenEmbeddedStores(t *testing.T) {
	between(t, startEmbedded(t), startEmbedded(t), 30)
}

func TestStressIggyUpgrade(t *testing.T) {
	between(t, startOnIggy(t, iggytest.V08), startOnIggy(t, iggytest.V010), 15)
}
