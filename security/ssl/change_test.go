package ssl

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

// Concurrent handshakes during a change of the files use either the old or the
// new certificate, and none fails.
func TestHandshakesWhileFilesChange(t *testing.T) {
	t.Parallel()
	s := newSite(t, "requested")
	_, on := s.open(t, zap.NewNop())
	client := s.client(t)
	var all sync.WaitGroup
	errs := make(chan error, 8)
	stop := make(chan struct{})
	for range cap(errs) {
		all.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if _, _, err := meet(t, on, client); err != nil {
					errs <- err
					return
				}
			}
		})
	}
	for range 3 {
		before := on.cert.current.Load()
		s.renew(t)
		require.Eventually(t, func() bool { return on.cert.current.Load() != before }, waitTimeout, 10*time.Millisecond)
	}
	close(stop)
	all.Wait()
	close(errs)
	require.NoError(t, <-errs)
}
