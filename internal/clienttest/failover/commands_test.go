//go:build clients

package failover

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// An operator checks a new version of Iggy with these two commands.
func TestSelfTestAndRehearsal(t *testing.T) {
	iggytest.EachOf(t, versions(iggytest.V09, iggytest.V010), func(t *testing.T, start iggytest.Start) {
		server := start(t)
		flags := append(iggyFlags(server.Address()), "--iggy.durability=fsync", "--iggy.connect_timeout=1m", "--iggy.request_timeout=1m")
		doctor := program().Start(t, slices.Concat([]string{"doctor", "--self-test"}, flags)...)
		if err := doctor.Wait(); err != nil {
			t.Errorf("doctor --self-test: %v", err)
		}
		t.Log(doctor.Output())

		gateway := startGateway(t, flags...)
		gateway.AwaitReady()
		rehearsal := program().Start(t, "rehearse", "--bootstrap", gateway.addr)
		// awaitEvent waits until the event is in the output, and the opposite one does not follow it.
		awaitEvent := func(event, opposite string) {
			require.Eventually(t, func() bool {
				output := rehearsal.Output()
				return strings.LastIndex(output, event) > strings.LastIndex(output, opposite)
			}, timeout, 100*time.Millisecond, event)
		}
		awaitEvent("Break something now", "Verdict")
		time.Sleep(2 * time.Second) // so that there are records to lose
		server.Kill()
		awaitEvent("Interrupted:", "Recovered:")
		server.Start()
		awaitEvent("Recovered:", "Interrupted:")
		rehearsal.Signal(os.Interrupt)
		require.NoError(t, rehearsal.Wait())
		require.Contains(t, rehearsal.Output(), "PASSED")
		t.Log(rehearsal.Output())
	})
}
