package backup

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// lines receives each write.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

func TestStallNoticeSaysWhatTheBackupWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notices, r := make(lines, 10), request
		r.Stall = StartStallNotice(notices)
		defer r.Stall.Stop()
		target, pipe := io.Pipe()
		out := newOutput(t.Context(), r, pipe)
		write := func(delay time.Duration) {
			time.AfterFunc(delay, func() { target.Read(make([]byte, 1)) })
			_, err := out.Write([]byte{1})
			require.NoError(t, err)
		}
		write(59 * time.Second)
		write(59 * time.Second)
		require.Empty(t, notices)
		write(time.Hour)
		require.Contains(t, <-notices, forTarget)
		require.Contains(t, <-notices, forStore)
	})
}
