package pod

import (
	"net/http"
	"os"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestProbeFailsBeforeTheShutdown(t *testing.T) {
	for _, impatient := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var d Departure
			signals := make(chan os.Signal)
			delayed := d.Delay(t.Context(), signals)
			probe := d.Guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP
			require.HTTPSuccess(t, probe, "GET", "/readyz", nil)

			signals <- syscall.SIGTERM
			synctest.Wait()
			require.HTTPError(t, probe, "GET", "/readyz", nil)
			require.Empty(t, delayed)
			if impatient {
				signals <- os.Interrupt
				synctest.Wait()
				require.Len(t, delayed, 2)
			}
			require.Equal(t, syscall.SIGTERM, <-delayed)
		})
	}
}
