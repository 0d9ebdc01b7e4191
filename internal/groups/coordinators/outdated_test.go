package coordinators

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator/memory"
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
