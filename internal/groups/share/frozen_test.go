package share

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// oneMember is a coordinator whose groups have at most the test's member.
type oneMember struct {
	coordinator.ShareGroups
	removed, down atomic.Bool
}

func (c *oneMember) DescribeShareGroups(context.Context, []string, coordinator.Budget) ([]coordinator.ShareDescription, error) {
	if c.down.Load() {
		return nil, context.DeadlineExceeded
	}
	d := coordinator.ShareDescription{Type: coordinator.TypeShare}
	if !c.removed.Load() {
		d.Members = []coordinator.ShareMember{{MemberID: member.ID}}
	}
	return []coordinator.ShareDescription{d}, nil
}

func TestOnlyARemovedMemberLosesItsLocksEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, groups := newFixture(t, nil), &oneMember{}
		f.deps.Groups = groups
		f.restart()
		f.produce("a", "b")
		f.acquires("[{{0 1} 1}]")
		other := f.connect(t.Context(), "other")
		require.Equal(t, "[]", <-other.poll(time.Minute+time.Second))

		groups.removed.Store(true)
		require.Equal(t, "[]", <-other.poll(memberCheckInterval), "a new coordinator may not know it yet")
		groups.down.Store(true)
		require.Equal(t, "[]", <-other.poll(time.Minute))
		groups.down.Store(false)
		require.Equal(t, "[{{0 0} 2}]", <-other.poll(2*memberCheckInterval))

		require.NoError(t, f.ack(0, 1, window.Accept))
		require.Zero(t, f.Positions(t.Context(), member.Group, f.jobs)[0].Lag)
	})
}

func TestOnlyAMemberThatReturnsAfterLosingLocksGetsTheHint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		logs := f.observeLog()
		f.connect(t.Context(), "idle").disconnect()
		synctest.Wait()
		f.connect(t.Context(), "idle")

		f.produce("a")
		slow := f.connect(t.Context(), "slow")
		require.Equal(t, "[{{0 0} 1}]", <-slow.poll(0))
		slow.disconnect()
		synctest.Wait()
		require.Zero(t, logs.Len(), "it may have crashed")
		f.connect(t.Context(), "slow")
		require.Equal(t, 1, logs.FilterMessageSnippet("ConnIdleTimeout").Len())
	})
}
