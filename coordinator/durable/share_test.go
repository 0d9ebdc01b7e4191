package durable_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/internal/storage/format"
)

func shareRequest(member string, epoch int32) coordinator.ShareHeartbeatRequest {
	return coordinator.ShareHeartbeatRequest{
		Group: "g", MemberID: member, Epoch: epoch, RackID: new("r"), ClientID: "app", ClientHost: "/192.0.2.1", Topics: []string{"t"},
		Catalog: &coordinator.Catalog{Version: 1, Topics: []coordinator.Topic{{Name: "t", ID: uuid.UUID{1}, Partitions: 2}}},
	}
}

func describeShare(t *testing.T, c coordinator.ShareGroups) coordinator.ShareDescription {
	found, err := c.DescribeShareGroups(t.Context(), []string{"g"}, coordinator.Budget{Limit: 1 << 20})
	require.NoError(t, err)
	return found[0]
}

// The fixture was saved after "a" and "b" had joined. It must never be written again.
func TestShareSnapshotFixture(t *testing.T) {
	t.Parallel()
	state, err := os.ReadFile("testdata/snapshots/share.bin")
	require.NoError(t, err)
	ledger := &coordinatortest.Ledger{}
	ledger.SetState("g", state)
	c := startOn(t, ledger)
	member := func(id string, epoch int32, partitions ...int32) coordinator.ShareMember {
		return coordinator.ShareMember{
			MemberID: id, RackID: new("r"), Epoch: epoch, ClientID: "app", ClientHost: "/192.0.2.1", Topics: []string{"t"},
			Assignment: []coordinator.TopicPartitions{{ID: uuid.UUID{1}, Name: "t", Partitions: partitions}},
		}
	}
	want := coordinator.ShareDescription{
		Group: "g", Type: "share", State: coordinator.Stable, Epoch: 3, AssignmentEpoch: 3, Assignor: "simple",
		Members: []coordinator.ShareMember{member("a", 2, 0, 1), member("b", 3, 1)},
	}
	require.Equal(t, want, describeShare(t, c))
	require.Zero(t, c.ShareHeartbeat(t.Context(), shareRequest("a", 2)).Code)
	want.Members[0] = member("a", 3, 0)
	require.Equal(t, want, describeShare(t, c))
}

func TestUnknownGroupTypeIsNewer(t *testing.T) {
	t.Parallel()
	ledger := &coordinatortest.Ledger{}
	ledger.SetState("g", []byte("\x03\x06future"))
	c := durable.New(quick(), ledger, zap.NewNop())
	require.ErrorIs(t, c.Start(t.Context()), format.ErrNewer)
	require.NoError(t, c.Stop(t.Context()))
}

func TestEmptyShareGroupKeepsItsNameUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ledger := &slowLedger{}
		c := startOn(t, ledger)
		joined := c.ShareHeartbeat(t.Context(), shareRequest("a", 0))
		require.NotNil(t, ledger.State("g"), "the response follows its save")
		require.Equal(t, joined, c.ShareHeartbeat(t.Context(), shareRequest("a", joined.Epoch)))
		require.EqualValues(t, 1, ledger.saves.Load(), "an ordinary heartbeat saves nothing")
		require.Equal(t, coordinator.NonEmptyGroup, c.Remove(t.Context(), "g"))

		time.Sleep(quick().OffsetsRetention - time.Minute)
		want := []coordinator.Listing{{Group: "g", ProtocolType: "share", State: coordinator.Empty, Type: "share"}}
		require.Equal(t, want, c.List(t.Context(), coordinator.Filter{Types: []string{"Share"}}))
		require.Equal(t, coordinator.GroupIDNotFound, c.ConsumerHeartbeat(t.Context(), consumerRequest("b", 0, 1)).Code)

		require.Zero(t, c.Remove(t.Context(), "g"))
		synctest.Wait()
		require.Nil(t, ledger.State("g"))
		require.Zero(t, c.Count().Bytes)
		require.Equal(t, coordinator.UnknownMemberID, c.ShareHeartbeat(t.Context(), shareRequest("a", joined.Epoch)).Code)
		require.Zero(t, c.ConsumerHeartbeat(t.Context(), consumerRequest("b", 0, 1)).Code)
	})
}

// storedShares lists the groups that have share offsets.
type storedShares struct {
	coordinator.SharePartitions
	groups []string
	err    error
}

func (s storedShares) Groups(context.Context) ([]string, error) { return s.groups, s.err }

func TestEmptyGroupsMakeRoom(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		shares   coordinator.SharePartitions
		streams  bool
		retained bool
	}{
		"streams group":           {streams: true},
		"share group":             {shares: storedShares{groups: []string{"other"}}},
		"with offsets":            {shares: storedShares{groups: []string{"g"}}, retained: true},
		"with unreadable offsets": {shares: storedShares{err: errors.New("unavailable")}, retained: true},
		"share groups are off":    {retained: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg, ledger := quick(), &coordinatortest.Ledger{}
				cfg.MaxGroups = 1
				c := durable.New(cfg, ledger, zap.NewNop())
				if test.shares != nil {
					c.UseSharePartitions(test.shares)
				}
				require.NoError(t, c.Start(t.Context()))
				defer func() { require.NoError(t, c.Stop(t.Context())) }()
				if test.streams {
					require.Zero(t, c.StreamsHeartbeat(t.Context(), streamsRequest("a", 0)).Code)
				} else {
					require.Zero(t, c.ShareHeartbeat(t.Context(), shareRequest("a", 0)).Code)
				}
				next := consumerRequest("b", 0, 1)
				next.Group = "next"
				require.Equal(t, coordinator.CoordinatorNotAvailable, c.ConsumerHeartbeat(t.Context(), next).Code)

				if test.retained {
					time.Sleep(cfg.OffsetsRetention + time.Second)
					require.NotNil(t, ledger.State("g"), "the time counts from the end of the last session")
				}
				time.Sleep(cfg.OffsetsCheckInterval + time.Second)
				require.Nil(t, ledger.State("g"))
				require.Zero(t, c.ConsumerHeartbeat(t.Context(), next).Code)
			})
		})
	}
}

func TestAlteringShareOffsetsCreatesTheGroup(t *testing.T) {
	t.Parallel()
	ledger := &coordinatortest.Ledger{}
	c := startOn(t, ledger)
	code, _ := c.CheckShareGroupEmpty(t.Context(), "g", false)
	require.Equal(t, coordinator.GroupIDNotFound, code)
	code, _ = c.CheckShareGroupEmpty(t.Context(), "g", true)
	require.Zero(t, code)
	require.Equal(t, coordinator.Empty, describeShare(t, startOn(t, ledger)).State)
}

func TestShareSaveFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ledger := &slowLedger{}
		c := startOn(t, ledger)
		ledger.Fail(errors.New("disk full"))
		require.Equal(t, coordinator.CoordinatorNotAvailable, c.ShareHeartbeat(t.Context(), shareRequest("a", 0)).Code)
		ledger.Fail(nil)
		require.Len(t, c.ShareHeartbeat(t.Context(), shareRequest("a", 0)).Assignment, 1)
		require.Equal(t, describeShare(t, c), describeShare(t, startOn(t, &ledger.Ledger)))
	})
}
