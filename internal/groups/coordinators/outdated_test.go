package coordinators

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// load returns the groups that a new run loads, with their states.
func (s store) load() map[string]string {
	groups := map[string]string{}
	require.NoError(s.t, Ledger(s.Backend).EachGroup(s.t.Context(), func(group string, state []byte) error {
		groups[group] = string(state)
		return nil
	}))
	return groups
}

func (s store) save(groups map[string]string) {
	for group, state := range groups {
		require.NoError(s.t, s.SaveGroup(s.t.Context(), group, []byte(state)))
	}
}

func TestGroupsThatTheMemoryCoordinatorHasOutdatedAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		s.load()
		saved := map[string]string{"g": "\x01members", "without offsets": "\x01members"}
		s.save(saved)
		require.Equal(t, saved, s.load(), "a restart is no switch")

		require.True(t, s.keeps(memory.Module, time.Second))
		left := map[string]string{"g": ""}
		require.Equal(t, left, s.load())
		require.Equal(t, left, s.load(), "a restart does not bring them back")

		s.save(map[string]string{"g": "\x01new members"})
		require.Equal(t, "\x01new members", s.load()["g"])
	})
}

// The memory coordinator of 1.0.0-rc.9 only deletes "start".
func TestGroupsAreDroppedAfterAnEarlierReleaseHasRunWithoutSavingThem(t *testing.T) {
	s := newStore(t)
	s.load()
	s.save(map[string]string{"g": "\x01members"})
	require.NoError(t, s.ChangeEntries(t.Context(), format.KindOffsetsRetention, map[string][]byte{"start": nil}))
	require.Empty(t, s.load()["g"])
}

// Releases before 1.0.0-rc.9 wrote "start" late or never, and did not write "saved".
func TestGroupsAreDroppedOnlyIfTheEntriesProveThemOutdated(t *testing.T) {
	for _, c := range []struct {
		entries map[string][]byte
		want    string
	}{
		{map[string][]byte{"start": []byte("1"), "saved": []byte("true")}, "\x01members"},
		{map[string][]byte{"start": []byte("1")}, "\x01members"},
		{map[string][]byte{"saved": []byte("true")}, ""},
		{map[string][]byte{"start": []byte("damaged"), "saved": []byte("true")}, "\x01members"},
		{nil, "\x01members"},
	} {
		s := newStore(t)
		s.save(map[string]string{"g": "\x01members"})
		require.NoError(t, s.ChangeEntries(t.Context(), format.KindOffsetsRetention, c.entries))
		require.Equal(t, map[string]string{"g": c.want}, s.load(), "%q", c.entries)
	}
}

func TestNoGroupIsDroppedIfOneHasANewerFormat(t *testing.T) {
	s := newStore(t)
	s.load()
	require.NoError(t, recordUnsavedRun(t.Context(), s))
	saved := map[string]string{"g": "\x01members", "newer": "\x7fmembers"}
	s.save(saved)
	require.Equal(t, saved, s.load())
}

func TestStaticMemberIsNotFencedByAnEarlierTrialOfDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, cfg := newStore(t), coordinator.DefaultConfig()
		request := coordinator.JoinRequest{
			Group: "g", InstanceID: new("static"), SessionTimeout: time.Minute, RebalanceTimeout: time.Minute,
			ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range"}},
		}
		join := func(c coordinator.Coordinator) coordinator.HeartbeatRequest {
			joined := c.Join(t.Context(), request)
			require.Equal(t, coordinator.None, joined.Code)
			return coordinator.HeartbeatRequest{Group: "g", InstanceID: request.InstanceID, MemberID: joined.MemberID, Generation: joined.Generation}
		}
		// The trial saves its groups without any entry, as a short run of 1.0.0-rc.8 does.
		trial := durable.New(cfg, s.Backend, nil)
		require.NoError(t, trial.Start(t.Context()))
		join(trial)
		require.NoError(t, trial.Stop(t.Context()))

		heartbeat := join(memory.New(cfg))

		brief := durable.New(cfg, Ledger(s.Backend), nil) // it stops before the member has sent a request
		require.NoError(t, brief.Start(t.Context()))
		require.NoError(t, brief.Stop(t.Context()))

		c := durable.New(cfg, Ledger(s.Backend), nil)
		require.NoError(t, c.Start(t.Context()))
		defer func() { require.NoError(t, c.Stop(t.Context())) }()
		require.Equal(t, coordinator.UnknownMemberID, c.Heartbeat(t.Context(), heartbeat))
		join(c)
	})
}

func TestGroupsOfAnUnknownRunAreTrustedAfterTheFirstCheck(t *testing.T) {
	state := stateOfALeftGroup(t)
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		s.save(map[string]string{"g": string(state)})
		trusted := func() bool { return Ledger(s.Backend).(*groupStore).PreviousRunSavedGroups(t.Context()) }
		s.keeps(durable.Module, 50*time.Second)
		require.False(t, trusted())
		s.keeps(durable.Module, 70*time.Second)
		require.True(t, trusted())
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
