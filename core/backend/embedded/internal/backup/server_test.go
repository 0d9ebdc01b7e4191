package backup

import (
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics/topicstest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// pipeResponse is a response without a buffer.
type pipeResponse struct{ net.Conn }

func (pipeResponse) Header() http.Header { return http.Header{} }
func (pipeResponse) WriteHeader(int)     {}

func TestOnlyABackupWithoutProgressTimesOut(t *testing.T) {
	for pause, want := range map[time.Duration]error{stallTimeout * 3 / 4: nil, 2 * stallTimeout: errStalled} {
		topicstest.Run(t, func(t *testing.T, store *topicstest.Store) {
			store.Set([]byte("large"), make([]byte, 1<<20))
			s := &server{source: &Source{Dir: store.Dir, Meta: store.Meta, Admin: store.Admin, Now: time.Now}}
			gateway, command := net.Pipe()
			result := make(chan error, 1)
			go func() {
				defer gateway.Close()
				result <- s.send(t.Context(), pipeResponse{gateway})
			}()
			for err := error(nil); err == nil; {
				time.Sleep(pause)
				_, err = command.Read(make([]byte, 2<<20))
			}
			require.Equal(t, want, <-result)
		})
	}
}
