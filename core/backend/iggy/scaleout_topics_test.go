package iggy

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/standintest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestMemberShowsTheControllersTopics(t *testing.T) {
	eachFleet(t, func(t *testing.T, f *fleet) {
		a, b, ctx := f.add(1), f.add(2), t.Context()
		_, err := b.store.Topic(ctx, "t")
		require.ErrorIs(t, err, backend.ErrUnknownTopic)
		p := f.createOn(a, "t", 1)[0]
		_, err = b.store.Topic(ctx, "t")
		require.NoError(t, err, "a missing topic is looked up at the controller")
		current := func() backend.Topic {
			t.Helper()
			require.NoError(t, b.Sync(ctx))
			mirrored, err := b.store.AllTopics(ctx)
			require.NoError(t, err)
			owned, err := a.store.owner.Load().catalog.AllTopics(ctx)
			require.NoError(t, err)
			require.Equal(t, owned, mirrored)
			return mirrored[0]
		}

		require.NoError(t, a.store.GrowTopic(ctx, p.Topic, 2))
		require.EqualValues(t, 2, current().Partitions)
		f.leaderOf(backend.Partition{Topic: p.Topic, Index: 1})
		a.set(p, "cleanup.policy", "compact")
		require.True(t, current().Config.Compact)
		require.NoError(t, a.store.AlterTopicDefaults(ctx, func(topicconfig.Defaults) (topicconfig.Defaults, error) {
			return topicconfig.Defaults{Cluster: map[string]string{"log.message.timestamp.type": "LogAppendTime"}}, nil
		}))
		require.True(t, current().Config.LogAppendTime)

		require.NoError(t, a.store.DeleteTopic(ctx, p.Topic))
		require.NoError(t, b.Sync(ctx))
		_, err = b.store.Bounds(ctx, p)
		require.ErrorIs(t, err, backend.ErrUnknownTopic)
		for key := range a.store.owner.Load().meta.Scan("") {
			require.NotContains(t, key, string(p.Topic[:]))
		}
	})
}

func TestNewPartitionsAppearWithTheirLeaders(t *testing.T) {
	f := fakeFleet(t)
	a, b := f.add(1), f.add(2)
	var leaderless atomic.Bool
	b.OnEntries("test", func() { // it runs between two changes of the mirror
		for _, topic := range b.store.catalog.Cached() {
			if b.Leader(backend.Partition{Topic: topic.Info.ID, Index: topic.Info.Partitions - 1}).ID == backend.NoGateway {
				leaderless.Store(true)
			}
		}
	})
	ctx, stop := context.WithCancel(t.Context())
	var changes sync.WaitGroup
	changes.Go(func() {
		for a.store.ChangeEntries(ctx, "test", map[string][]byte{"name": {1}}) == nil && ctx.Err() == nil {
		}
	})
	defer changes.Wait()
	defer stop()
	for i := range 10 {
		require.NoError(t, a.store.GrowTopic(ctx, f.createOn(a, strconv.Itoa(i), 1)[0].Topic, 2))
	}
	require.False(t, leaderless.Load())
}

func TestNativeTopicsAndRecordsReachMembers(t *testing.T) {
	eachFleet(t, func(t *testing.T, f *fleet) {
		_, b := f.add(1), f.add(2)
		at := driver.Topic{Stream: f.cfg.Stream, Name: "native"}
		require.NoError(t, b.store.server.CreateTopic(t.Context(), at, driver.TopicSettings{Partitions: 4, Retention: driver.KeepAll}))
		var id uuid.UUID
		f.eventually(func() bool {
			for _, topic := range b.store.catalog.Cached() {
				id = topic.Info.ID
			}
			return id != uuid.Nil
		}, "the controller has not found the topic")
		partitions := []backend.Partition{{Topic: id}, {Topic: id, Index: 1}, {Topic: id, Index: 2}, {Topic: id, Index: 3}}
		f.balanced(partitions)
		for _, p := range partitions {
			leader := f.leaderOf(p)
			require.Empty(t, leader.readValues(p))
			grown, stop := leader.store.Watch([]backend.Partition{p})
			require.NoError(t, b.send(t.Context(), at, uint32(p.Index), []message.Message{native("a", 1), native("b", 2)}))
			for len(leader.readValues(p)) < 2 {
				woken(t, grown)
			}
			stop()
		}
	})
}

func TestDeletionWaitsForTheSendsOfAMember(t *testing.T) {
	f, hold := fakeFleet(t), newSendHold(true)
	a, b := f.add(1), f.add(2, hold.install)
	defer hold.resume()
	partitions := f.createOn(a, "t", 2)
	f.balanced(partitions)
	p := b.leads(partitions)[0]
	b.insistOn(p, by(1, 0, "a", "b"))
	hold.arm(true)
	sent, deleted := make(chan error, 1), make(chan error, 1)
	go func() { sent <- b.appendTo(p, by(1, 2, "slow"), soon).Err }()
	woken(t, hold.held)
	deleting := func() bool { _, err := b.store.Bounds(t.Context(), p); return err != nil }

	ctx, giveUp := context.WithCancel(t.Context())
	go func() { deleted <- a.store.DeleteTopic(ctx, p.Topic) }()
	f.eventually(deleting, "the member still serves the topic")
	giveUp()
	require.ErrorIs(t, <-deleted, backend.ErrUnavailable)
	f.eventually(func() bool { return !deleting() }, "the member does not serve the topic again")

	go func() { deleted <- a.store.DeleteTopic(t.Context(), p.Topic) }()
	f.eventually(deleting, "the member still serves the topic")
	require.Empty(t, deleted)
	hold.resume()
	require.NoError(t, <-sent)
	require.NoError(t, <-deleted)
}

func TestLateWriteOfAMemberToARecreatedTopic(t *testing.T) {
	f := fakeFleet(t)
	a, b := f.add(1), f.add(2)
	at := driver.Topic{Stream: f.cfg.Stream, Name: "t"}
	p := f.createOn(a, "t", 1)[0]
	require.NoError(t, a.Leave(f.limited())) // the partition gets a later term than its creation
	f.leaderOf(p).insistOn(p, by(1, 0, "old"))
	late := a.lastMessage(at)
	late.Header.Checksum, late.Header.Offset, late.Header.Timestamp = 0, 0, 0 // as it was sent
	require.NoError(t, a.store.DeleteTopic(t.Context(), p.Topic))
	require.NoError(t, b.Leave(f.limited())) // no leader fences the new topic before the write
	p = f.createOn(a, "t", 1)[0]
	a.native(at, late, native("native", 1))
	f.add(3)
	require.Equal(t, []string{"native"}, f.leaderOf(p).readValues(p))
}

func TestLeadersCompactAndRetain(t *testing.T) {
	f := fakeFleet(t)
	a, b := f.add(1), f.add(2)
	compacted := f.createOn(a, "compacted", 2, "cleanup.policy", "compact", "max.compaction.lag.ms", "1")
	retained := f.createOn(a, "retained", 2, "retention.ms", "30000")
	f.balanced(compacted)
	f.balanced(retained)
	for _, n := range f.running() {
		n.put(n.leads(compacted)[0], []byte("v"), "k", "k", "other")
		n.put(n.leads(retained)[0], []byte("v"), "k", "k")
	}
	for _, n := range f.running() {
		f.eventually(func() bool {
			n.compact()
			n.retain()
			bounds, err := n.store.Bounds(t.Context(), n.leads(retained)[0])
			return err == nil && bounds.Start == 2
		}, "retention has not applied")
	}
	require.NoError(t, b.Leave(f.limited()))
	for i := range compacted {
		require.Equal(t, []int64{1, 2}, f.leaderOf(compacted[i]).visible(compacted[i]))
		require.Empty(t, f.leaderOf(retained[i]).visible(retained[i]))
	}
}

func TestTruncationRaisesTheEpochOfOnePartition(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V09))
	f := newFleet(t, server)
	a, b := f.add(1), f.add(2)
	partitions := f.createOn(a, "t", 2)
	f.balanced(partitions)
	p, other := b.leads(partitions)[0], a.leads(partitions)[0]
	b.insistOn(p, by(1, 0, "a", "b"))
	b.insistOn(p, by(1, 2, "lost"))
	before, otherBefore := b.Leader(p), b.Leader(other)
	server.Kill()
	require.NoError(t, server.Lose(f.cfg.Stream, "t", uint32(p.Index), 1))
	server.Start()

	f.eventually(func() bool {
		loss, err := b.store.AcceptLoss(t.Context(), p, "test")
		return err == nil && loss == backend.Loss{From: 2, To: 3}
	}, "the loss is not found")
	require.Greater(t, b.Leader(p).Epoch, before.Epoch)
	require.Equal(t, otherBefore, b.Leader(other))
	b.insistOn(p, by(2, 0, "c"))
	end, err := b.store.EpochEnd(t.Context(), p, before.Epoch)
	require.NoError(t, err)
	require.Equal(t, backend.EpochEnd{Epoch: before.Epoch, Offset: 2}, end)
	require.Equal(t, []string{"a", "b", "c"}, b.readValues(p))
}

// The driver remembers that a log is empty, which the writes of another gateway must end.
func TestFailedReadAfterAMoveIsNoLoss(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V09))
	f := newFleet(t, server, func(cfg *Config) { cfg.AcceptTruncation = true })
	a, b := f.add(1), f.add(2)
	partitions := f.createOn(a, "t", 2)
	f.balanced(partitions)
	p := b.leads(partitions)[0]
	require.Empty(t, a.readValues(a.leads(partitions)[0]))
	b.insistOn(p, by(1, 0, "a", "b"))
	server.Inject(standintest.Fault{Code: wiretest.PollMessages, Stream: f.cfg.Stream, Topic: "t", Kind: standintest.FailedRead})
	require.NoError(t, b.Leave(f.limited()))
	require.EqualValues(t, 2, a.insistOn(p, by(1, 2, "c")))
	require.Equal(t, []string{"a", "b", "c"}, a.readValues(p))
}

// A restarted server may have lost the assignments, which only the controller can rule out.
func TestMemberNeedsTheControllerAfterIggyRestarts(t *testing.T) {
	f := fakeFleet(t)
	a, b := f.add(1), f.add(2)
	partitions := f.createOn(a, "t", 2)
	f.balanced(partitions)
	p := b.leads(partitions)[0]
	b.insistOn(p, by(1, 0, "a", "b"))
	a.kill()
	generation := b.store.server.Generation()
	f.server.Kill()
	f.server.Start()
	f.eventually(func() bool { return b.store.server.Generation() > generation && b.store.server.Up() }, "no connection")
	require.Error(t, b.appendTo(p, by(1, 2, "c"), minLeaseTime).Err)
	b.kill()
}

func TestSuspensionMovesWithItsPartition(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V08))
	f := newFleet(t, server)
	a, b := f.add(1), f.add(2)
	partitions := f.createOn(a, "t", 2)
	f.balanced(partitions)
	p := b.leads(partitions)[0]
	b.insistOn(p, by(1, 0, "a", "b"))
	server.FillDiskExcept(f.cfg.InternalStream)
	failed := by(1, 2, strings.Repeat("x", 10_000))
	require.ErrorIs(t, b.appendTo(p, failed, soon).Err, diskguard.ErrUnsaved)
	server.FreeDisk()
	f.eventually(func() bool { _, ok := b.store.meta.Get(metastore.PartitionKey(metastore.KeyFailedSend, p)); return ok }, "the send is not recorded")

	require.NoError(t, b.Leave(f.limited()))
	require.NoError(t, b.store.Healthy(t.Context()))
	require.Equal(t, []string{"a", "b"}, f.leaderOf(p).readValues(p))
	require.ErrorIs(t, a.appendTo(p, failed, soon).Err, diskguard.ErrUnsaved)
}

func TestUnsavedTopicChangeStopsMembers(t *testing.T) {
	f := fakeFleet(t)
	a, b := f.add(1), f.add(2)
	partitions := f.createOn(a, "t", 2)
	f.balanced(partitions)
	p := b.leads(partitions)[0]
	b.insistOn(p, by(1, 0, "a"))
	a.store.guard.ChangeFailed(unsavedChanges{a.store.server}, "t", diskguard.ErrUnsaved)
	f.eventually(func() bool { return b.store.Healthy(t.Context()) != nil }, "the member has not heard of it")
	require.ErrorIs(t, b.appendTo(p, by(1, 1, "b"), soon).Err, diskguard.ErrUnsaved)
}

// unsavedChanges is a server that has failed to save every topic change.
type unsavedChanges struct{ driver.Driver }

func (d unsavedChanges) Capabilities() driver.Capabilities {
	caps := d.Driver.Capabilities()
	caps.FailedWrites = d
	return caps
}

func (unsavedChanges) TopicChangeUnsaved(error) bool { return true }

func (unsavedChanges) Unsaved(context.Context, driver.Topic, uint32, driver.FailedSend) (uint64, bool, error) {
	return 0, false, nil
}
