package coordinators

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/backend"
)

func TestGroupsThatTheMemoryCoordinatorHasOutdatedAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		load := func() map[string]string {
			groups := map[string]string{}
			require.NoError(t, Ledger(s.Backend).EachGroup(t.Context(), func(group string, state []byte) error {
				groups[group] = string(state)
				return nil
			}))
			return groups
		}
		saved := map[string]string{"g": "\x01members", "without offsets": "\x01members", "newer": "\x7fmembers"}
		for group, state := range saved {
			require.NoError(t, s.SaveGroup(t.Context(), group, []byte(state)))
		}
		require.Equal(t, saved, load(), "an earlier release may have stored no time of the switch")
		require.Equal(t, saved, load(), "a restart is no switch")

		require.True(t, s.keeps(memory.Module, time.Second))
		left := map[string]string{"g": "", "newer": "\x7fmembers"}
		require.Equal(t, left, load())
		require.Equal(t, left, load(), "a restart does not bring them back")

		require.NoError(t, s.SaveGroup(t.Context(), "g", []byte("\x01new members")))
		require.Equal(t, "\x01new members", load()["g"])
	})
}

// countingReads counts the reads of entries.
type countingReads struct {
	backend.Backend
	reads int
}

func (c *countingReads) Entries(ctx context.Context, kind string) (map[string][]byte, error) {
	c.reads++
	return c.Backend.Entries(ctx, kind)
}

func TestAStartReadsTheEntriesOnce(t *testing.T) {
	s := newStore(t)
	for _, start := range []string{"the switch", "a restart"} {
		counted := &countingReads{Backend: s.Backend}
		require.NoError(t, Ledger(counted).EachGroup(t.Context(), func(string, []byte) error { return nil }))
		require.Equal(t, 1, counted.reads, start)
	}
}
