package failover

import "testing"

// startEmbeddedScene starts one gateway on the embedded store.
func startEmbeddedScene(t *testing.T) *scene {
	s := &scene{pair: pair{t: t}, embedded: startGateway(t, "--storage.dir", t.TempDir())}
	s.embedded.awaitActive()
	s.work([]string{s.embedded.addr})
	return s
}

// Faults of that gateway.
var (
	killEmbedded = fault{"gateway: kill -9", func(s *scene) {
		s.embedded.Kill()
		s.embedded.Start()
	}}
	terminateEmbedded = fault{"gateway: SIGTERM", func(s *scene) {
		s.embedded.Terminate()
		s.embedded.Start()
	}}
)

// TestEmbeddedHistory is the short version of TestStressEmbedded.
func TestEmbeddedHistory(t *testing.T) {
	t.Parallel()
	s := startEmbeddedScene(t)
	for _, f := range []fault{killEmbedded, terminateEmbedded, killEmbedded} {
		s.run(f)
	}
	s.workload.Verify(t)
}
