package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func iggyAddress(server iggytest.Addressed) string {
	return fmt.Sprintf("iggy://%s:%s@%s", iggytest.Username, iggytest.Password, server.Address())
}

// A gateway over an Iggy server is compared with the SDK over the same server,
// figure by figure.
func TestAgainstTheSDK(t *testing.T) {
	server := iggytest.Real(t, iggytest.At(iggytest.V08))
	gateway := gatewaytest.Start(t, gatewaytest.Iggy(server.Address(), "kafka"))
	out := filepath.Join(t.TempDir(), "out.json")
	require.NoError(t, run(t.Context(), []string{
		"-only", "throughput", "-acks", "all", "-sizes", "1024,3000", "-bytes", "300000", "-batch", "20000", "-partitions", "3", "-clients", "2",
		"-client", "library,prepared", "-json", out, gateway, iggyAddress(server),
	}))
	raw, err := os.ReadFile(out)
	require.NoError(t, err)
	for _, figure := range []string{"produce 1 KiB acks=all", "consume 3000 B acks=all", "consume 3000 B acks=all prepared"} {
		require.Contains(t, string(raw), figure)
	}
	require.Contains(t, string(raw), "ratio_a_to_b")
}

func TestPreparedClientSpeaksEachProtocol(t *testing.T) {
	iggytest.EachOf(t, []iggytest.Version{iggytest.V08, iggytest.V09}, func(t *testing.T, start iggytest.Start) {
		server := start(t)
		target, err := newTarget("A", iggyAddress(server), "", cli.Connection{})
		require.NoError(t, err)
		o, w := defaults(), workload{size: 1000, batch: 5000}
		for range 2 { // the second time, the stream exists
			_, _, err = iggyThroughput(t.Context(), target, o, clientKinds[preparedBatches], w, 50)
			require.NoError(t, err)
		}
		if iggytest.VersionOf(server) == iggytest.V09 {
			_, _, err = iggyThroughput(t.Context(), target, o, clientKinds[libraryClient], w, 50)
			require.ErrorContains(t, err, "-client prepared")
		}
		target.iggy.password = "wrong"
		_, _, err = iggyThroughput(t.Context(), target, o, clientKinds[preparedBatches], w, 50)
		require.ErrorContains(t, err, "authenticate to Iggy")
	})
}
