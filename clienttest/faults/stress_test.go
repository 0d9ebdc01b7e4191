//go:build stress

package faults

import (
	"os"
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// These tests also use the fake server, so they need no IGGY_SERVER.

func TestStressKill(t *testing.T) {
	if os.Getenv("KAFKA_GATEWAY_TEST_ROUNDS") == "" {
		t.Setenv("KAFKA_GATEWAY_TEST_ROUNDS", "30")
	}
	testKill(t, func(t *testing.T, test func(*testing.T, iggytest.Server)) {
		iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) { test(t, start(t, iggytest.NoFsync())) })
	})
}

func TestStressPause(t *testing.T) { testPause(t, eachServer) }

func TestStressPauseAmidRebalance(t *testing.T) { testPauseAmidRebalance(t, eachServer) }

func TestStressToolsOutliveKills(t *testing.T) { testToolsOutliveKills(t, eachServer) }

func TestStressTrustOutlivesKills(t *testing.T) { testTrustOutlivesKills(t, eachServer) }

func TestStressFullDiskOfIggy09(t *testing.T) {
	testFullDisk(t, iggytest.StandIn(t, iggytest.At(iggytest.V09Release)))
}
