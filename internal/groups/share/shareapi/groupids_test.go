package shareapi

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/backend"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type fakeOffsets struct {
	backend.Offsets
	committed map[backend.Partition]backend.CommittedOffset
	err       error
}

func (f fakeOffsets) FetchOffsets(context.Context, string, []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	return f.committed, f.err
}

type fakeShares struct {
	coordinator.SharePartitions
	groups []string
	err    error
}

func (f fakeShares) Groups(context.Context) ([]string, error) { return f.groups, f.err }

func TestShareGroupLeavesAStoppedConsumerGroupItsID(t *testing.T) {
	committed := fakeOffsets{committed: map[backend.Partition]backend.CommittedOffset{{}: {Offset: 7}}}
	unreadable := fakeOffsets{err: backend.ErrUnavailable}
	for name, c := range map[string]struct {
		offsets   fakeOffsets
		shares    fakeShares
		hasMember bool
		want      coordinator.Code
	}{
		"unused":                   {},
		"committed offsets":        {offsets: committed, shares: fakeShares{groups: []string{"other"}}, want: coordinator.GroupIDNotFound},
		"both kinds of offsets":    {offsets: committed, shares: fakeShares{groups: []string{"g"}}},
		"unknown offsets":          {offsets: unreadable, want: coordinator.CoordinatorLoadInProgress},
		"unknown share state":      {offsets: committed, shares: fakeShares{err: backend.ErrUnavailable}, want: coordinator.CoordinatorLoadInProgress},
		"running during an outage": {offsets: unreadable, hasMember: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			join := func(groups coordinator.ShareGroups, member string) coordinator.Code {
				return groups.ShareHeartbeat(t.Context(), coordinator.ShareHeartbeatRequest{Group: "g", MemberID: member, Topics: []string{"t"}}).Code
			}
			inner := memory.New(coordinator.DefaultConfig())
			groups := ProtectConsumerGroups(inner, c.shares, c.offsets)
			if c.hasMember {
				require.Zero(t, join(inner, "first"), name)
			} else {
				code, _ := groups.CheckShareGroupEmpty(t.Context(), "g", true)
				require.Equal(t, c.want, code, name)
			}
			require.Equal(t, c.want, join(groups, "second"), name)
			require.Equal(t, c.want == coordinator.None, len(inner.IDs()) == 1, name)
		})
	}
}
