package journal

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	logs "go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
)

// dropLast is a restart in which each generation loses its last records.
func (s *fakeServer) dropLast(records int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, topic := range s.streams[testStream] {
		topic.messages = slices.Clip(topic.messages[:max(0, len(topic.messages)-records)])
	}
}

// The server restarts before any one send, of a commit or of a compaction that serves commits. A commit
// waits for the repair and succeeds, and the abandoned generation is deleted.
func TestRepairAtEverySend(t *testing.T) {
	t.Parallel()
	for _, rest := range []time.Duration{0, 2 * time.Second} { // with and without commits during a compaction
		for restart := range 30 {
			synctest.Test(t, func(t *testing.T) {
				s, sends := newFakeServer(), -1 // the claim does not count as a send
				core, logged := logs.New(zapcore.InfoLevel)
				repairs := func() int { return logged.FilterMessageSnippet("rewriting it from memory").Len() }
				j := open(t, interceptor{s.connect(), func(_ record, send func()) {
					time.Sleep(time.Millisecond) // the next commit is queued meanwhile
					if sends == restart {
						s.dropLast(1)
					}
					sends++
					send()
				}}, func(o *Options) { o.FloorRecords, o.Renew, o.Log = 2, 10*time.Second, zap.New(core) })
				for i := range 40 {
					set(t, j, fmt.Sprint(i%2), fmt.Sprint(i))
					time.Sleep(rest)
				}
				time.Sleep(7 * time.Second) // for the deletions; a renewal could start another compaction
				require.NoError(t, j.Close())
				require.Equal(t, 1, repairs(), "send %d", restart)
				require.Len(t, s.names(), 1, "send %d", restart)
				require.Equal(t, map[string]string{"0": "38", "1": "39"}, reopen(t, s), "send %d", restart)
			})
		}
	}
}

// Another gateway has claimed what the server had left of the log.
func TestRepairFindsAnotherOwner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		c := s.connect()
		former := open(t, c)
		for i := range 5 {
			set(t, former, "a", fmt.Sprint(i))
		}
		c.die()
		s.dropLast(4)
		j := open(t, s.connect())
		c.setDead(false)
		require.ErrorIs(t, former.Commit(t.Context(), []Change{{"b", []byte("1")}}), backend.ErrUnavailable)
		require.ErrorIs(t, former.Close(), errFenced)
		require.NoError(t, j.Close())
		require.Equal(t, map[string]string{"a": "0"}, reopen(t, s))
	})
}
