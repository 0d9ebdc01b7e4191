package share

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/format"
	"github.com/iggykafka/gateway/internal/common/groupconfig"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
	"github.com/iggykafka/gateway/internal/common/roles/rolestest"
	"github.com/iggykafka/gateway/internal/feature/share/window"
)

// deployment is several gateways on one store. Gateway 0 is the controller.
type deployment struct {
	rolestest.Cluster
	t       *testing.T
	store   backend.Backend
	configs groupconfig.Values
	// jobs are the partitions of one topic. Gateway 1 leads the first, and gateway 2 the second.
	jobs                 [2]backend.Partition
	controller, one, two *gateway
}

// gateway is a fixture whose partition is the deployment's first.
type gateway struct {
	*fixture
	link *link
}

// link is a gateway's way to the store. beforeWrite can delay or fail a write of entries.
type link struct {
	backend.Backend
	beforeWrite atomic.Pointer[func() error]
}

func (l *link) Unwrap() backend.Backend { return l.Backend }

func (l *link) ChangeEntries(ctx context.Context, kind string, changes map[string][]byte) error {
	if before := l.beforeWrite.Load(); before != nil {
		if err := (*before)(); err != nil {
			return err
		}
	}
	return l.Backend.ChangeEntries(ctx, kind, changes)
}

func (l *link) cut()     { l.beforeWrite.Store(new(func() error { return backend.ErrUnavailable })) }
func (l *link) restore() { l.beforeWrite.Store(nil) }

// stall delays the next write, and tells when it has begun.
func (l *link) stall() (writing <-chan struct{}, proceed func()) {
	begun, resumed := make(chan struct{}), make(chan struct{})
	l.beforeWrite.Store(new(sync.OnceValue(func() error {
		close(begun)
		<-resumed
		return nil
	})))
	return begun, func() { close(resumed) }
}

// newDeployment returns once the group has begun to read both partitions, which are empty.
func newDeployment(t *testing.T, configs groupconfig.Values) *deployment {
	d := &deployment{t: t, store: embeddedtest.Open(t), configs: configs}
	topic, err := d.store.CreateTopic(t.Context(), backend.NewTopic{Name: "jobs", Partitions: 2})
	require.NoError(t, err)
	d.jobs = [2]backend.Partition{{Topic: topic.ID}, {Topic: topic.ID, Index: 1}}
	d.controller, d.one, d.two = d.join(0), d.join(1), d.join(2)
	require.NoError(t, d.controller.deps.Roles.(*rolestest.Gateway).Promote(t.Context()))
	d.Move(t.Context(), 1, d.jobs[0])
	d.Move(t.Context(), 2, d.jobs[1])
	require.NoError(t, d.one.fetch(0).Err)
	require.NoError(t, d.two.at(d.jobs[1]).fetch(0).Err)
	return d
}

func (d *deployment) join(id int32) *gateway {
	node := peertest.Start(d.t)
	r := d.Join(id, node.Address())
	g := &gateway{&fixture{t: d.t, store: &flakyStore{Backend: d.store}, jobs: d.jobs[0]}, &link{Backend: r.Backend(d.store)}}
	g.deps = Deps{Store: g.link, Roles: r, Peers: node, Log: zap.NewNop(), Config: func(string) Config {
		cfg := ConfigOf(d.configs)
		cfg.LockDuration = time.Hour
		return cfg
	}}
	g.restart()
	g.directory.(*cluster).leaders.moveTimeout = 0
	return g
}

// moveUnnoticed moves the first partition from gateway 1, without calling its OnRelease callback.
func (d *deployment) moveUnnoticed(to int32) {
	d.Join(1, d.one.deps.Peers.Address())
	d.Move(d.t.Context(), to, d.jobs[0])
}

func (d *deployment) entries() map[string][]byte {
	entries, err := d.store.Entries(d.t.Context(), format.KindSharePartition)
	require.NoError(d.t, err)
	return entries
}

func (d *deployment) topic() backend.Topic {
	topic, err := d.store.Topic(d.t.Context(), "jobs")
	require.NoError(d.t, err)
	return topic
}

// offsets returns the group's start offsets and lags, as the controller reports them.
func (d *deployment) offsets() (text string) {
	offsets, err := d.controller.Offsets(d.t.Context(), member.Group)
	require.NoError(d.t, err)
	for _, o := range offsets {
		text += fmt.Sprintf("[%d: %d+%d]", o.Partition, o.StartOffset, o.Lag)
	}
	return text
}

func (g *gateway) at(id backend.Partition) *fixture {
	f := *g.fixture
	f.jobs = id
	return &f
}

func (g *gateway) accept(offset int64) (*Commit, error) {
	return g.Acknowledge(member, g.jobs, []window.Ack{{Range: window.Range{First: offset, Last: offset}, Type: window.Accept}})
}

func TestStateMovesWithItsPartition(t *testing.T) {
	d := newDeployment(t, nil)
	d.one.produce("a", "b", "c", "d")
	require.ErrorIs(t, d.two.fetch(time.Hour).Err, backend.ErrNotLeader)
	d.one.acquires("[{{0 3} 1}]")
	require.NoError(t, d.one.ack(1, 1, window.Accept))
	require.NoError(t, d.one.ack(2, 2, window.Release))

	d.Move(t.Context(), 2, d.jobs[0])
	_, err := d.one.accept(0)
	require.ErrorIs(t, err, backend.ErrNotLeader)
	require.Empty(t, d.one.partitions.groupNames())
	_, err = d.two.accept(0)
	require.ErrorIs(t, err, window.ErrNotAcquired)
	d.two.acquires("[{{0 0} 1} {{2 2} 2} {{3 3} 1}]")
	require.NoError(t, d.two.ack(2, 3, window.Accept))

	d.Move(t.Context(), 1, d.jobs[0])
	d.one.acquires("[{{0 0} 1}]")
}

func TestReleaseStoresWhatIsUnsaved(t *testing.T) {
	d := newDeployment(t, nil)
	d.one.produce("a", "b", "c")
	d.one.acquires("[{{0 2} 1}]")
	writing, proceed := d.one.link.stall()
	first, err := d.one.accept(0)
	require.NoError(t, err)
	<-writing
	second, err := d.one.accept(1)
	require.NoError(t, err)

	var moved sync.WaitGroup
	moved.Go(func() { d.Move(t.Context(), 2, d.jobs[0]) })
	require.ErrorIs(t, d.one.fetch(time.Hour).Err, backend.ErrNotLeader)
	proceed()
	moved.Wait()
	d.two.acquires("[{{2 2} 1}]")
	require.NoError(t, first.Wait(t.Context()))
	require.NoError(t, second.Wait(t.Context()))
}

func TestFormerLeaderNeverWrites(t *testing.T) {
	for name, move := range map[string]func(*deployment){
		"released":  func(d *deployment) { d.Move(d.t.Context(), 2, d.jobs[0]) },
		"unnoticed": func(d *deployment) { d.moveUnnoticed(2) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, nil)
			d.one.produce("a", "b", "c")
			d.one.acquires("[{{0 2} 1}]")
			require.NoError(t, d.one.ack(0, 0, window.Accept))
			d.one.link.cut()
			require.ErrorIs(t, d.one.ack(1, 1, window.Accept), backend.ErrUnavailable)
			move(d)
			d.two.acquires("[{{1 2} 1}]")
			require.NoError(t, d.two.ack(2, 2, window.Accept))

			before := d.entries()
			d.one.link.restore()
			d.one.releaseAll(member)
			require.Eventually(t, func() bool { return d.one.saver.settle(t.Context()) == nil }, time.Minute, time.Millisecond)
			require.Equal(t, before, d.entries())
			d.Move(t.Context(), 1, d.jobs[0])
			d.one.acquires("[{{1 1} 1}]")
		})
	}
}

func TestAcknowledgementIsNotConfirmedIfItsEpochEndsBeforeTheWrite(t *testing.T) {
	d := newDeployment(t, nil)
	d.one.produce("a", "b")
	d.one.acquires("[{{0 1} 1}]")
	writing, proceed := d.one.link.stall()
	_, err := d.one.accept(0)
	require.NoError(t, err)
	<-writing
	queued, err := d.one.accept(1)
	require.NoError(t, err)
	d.moveUnnoticed(1)
	proceed()
	d.one.acquires("[{{1 1} 1}]")
	require.ErrorIs(t, queued.Wait(t.Context()), backend.ErrNotLeader)
}

func TestWaitingFetchEndsWhenOnePartitionMoves(t *testing.T) {
	d := newDeployment(t, nil)
	d.Move(t.Context(), 1, d.jobs[1])
	p := d.one.partitions.get(key{member.Group, d.jobs[0]})
	var moved sync.WaitGroup
	defer moved.Wait()
	moved.Go(func() {
		for waiting := false; !waiting; time.Sleep(time.Millisecond) {
			p.with(func(*window.Window) { waiting = len(p.waiters) > 0 })
		}
		d.Move(t.Context(), 2, d.jobs[0])
	})
	fetched, err := d.one.Fetch(t.Context(), handler.Call{}, FetchRequest{Member: member, Partitions: d.jobs[:], MaxBytes: 1, MaxRecords: 1, MaxWait: time.Hour})
	require.NoError(t, err)
	require.ErrorIs(t, fetched[0].Err, backend.ErrNotLeader)
	require.NoError(t, fetched[1].Err)
}

func TestAddedPartitionIsReadFromItsStartOnAnyGateway(t *testing.T) {
	d := newDeployment(t, nil)
	require.NoError(t, d.store.GrowTopic(t.Context(), d.jobs[0].Topic, 3))
	added := d.controller.at(backend.Partition{Topic: d.jobs[0].Topic, Index: 2})
	d.Move(t.Context(), 0, added.jobs)
	added.produce("before the first fetch")
	require.Equal(t, "[{{0 0} 1}]", fmt.Sprint(added.fetch(0).Acquired))
}

// The results are those of Kafka 4.4.
func TestOffsetsForSomePartitionsOfANewTopic(t *testing.T) {
	const all, second, none = "[{{0 1} 1}]", "[{{1 1} 1}]", "[]"
	for name, test := range map[string]struct {
		starts map[int32]int64
		want   []string
	}{
		"one":      {map[int32]int64{1: 1}, []string{all, second, all}},
		"negative": {map[int32]int64{0: -1}, []string{none, all, all}},
		"mixed":    {map[int32]int64{1: 1, 2: -1}, []string{all, second, none}},
	} {
		// leader returns a gateway that serves a partition.
		check := func(t *testing.T, controller *fixture, leader func(backend.Partition) *fixture) {
			topic, err := controller.store.CreateTopic(t.Context(), backend.NewTopic{Name: "new", Partitions: 3})
			require.NoError(t, err)
			var partitions []*fixture
			for index := range topic.Partitions {
				f := *leader(backend.Partition{Topic: topic.ID, Index: index})
				f.jobs = backend.Partition{Topic: topic.ID, Index: index}
				f.produce("a", "b")
				partitions = append(partitions, &f)
			}
			require.NoError(t, controller.Reset(t.Context(), member.Group, topic, test.starts))
			for i, f := range partitions {
				require.Equal(t, test.want[i], fmt.Sprint(f.fetch(0).Acquired), "partition %d", i)
			}
		}
		t.Run(name+" on one gateway", func(t *testing.T) {
			f := newFixture(t, nil)
			check(t, f, func(backend.Partition) *fixture { return f })
		})
		t.Run(name+" on several", func(t *testing.T) {
			d := newDeployment(t, nil)
			check(t, d.controller.fixture, func(id backend.Partition) *fixture {
				d.Move(t.Context(), id.Index, id)
				return []*gateway{d.controller, d.one, d.two}[id.Index].fixture
			})
		})
	}
}

func TestControllerReachesTheLeaders(t *testing.T) {
	d, ctx := newDeployment(t, nil), t.Context()
	d.one.produce("a", "b", "c")
	d.one.acquires("[{{0 2} 1}]")
	require.NoError(t, d.one.ack(0, 0, window.Accept))
	require.Equal(t, "[0: 1+2][1: 0+0]", d.offsets())
	require.Equal(t, []Position{NoPosition(nil)}, d.controller.Positions(ctx, member.Group, backend.Partition{Topic: d.jobs[0].Topic, Index: 9}))

	require.NoError(t, d.controller.Reset(ctx, member.Group, d.topic(), map[int32]int64{0: 2, 1: -1}))
	require.Equal(t, "[0: 2+1]", d.offsets())
	d.one.acquires("[{{2 2} 1}]")
	require.NoError(t, d.controller.Reset(ctx, "other", d.topic(), map[int32]int64{1: 0}))

	existed, err := d.controller.Delete(ctx, member.Group)
	require.NoError(t, err)
	require.True(t, existed)
	d.one.releaseAll(member)
	d.Move(ctx, 2, d.jobs[0])
	groups, err := d.controller.Groups(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"other"}, groups)
	existed, err = d.controller.DeleteTopic(ctx, member.Group, d.jobs[0].Topic)
	require.NoError(t, err)
	require.False(t, existed)
}

func TestMissingLeaderIsARetriableError(t *testing.T) {
	for name, lose := range map[string]func(*deployment){
		"no leader":   func(d *deployment) { d.Move(d.t.Context(), backend.NoGateway, d.jobs[0]) },
		"unreachable": func(d *deployment) { d.one.deps.Peers.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			d, ctx := newDeployment(t, nil), t.Context()
			lose(d)
			positions := d.controller.Positions(ctx, member.Group, d.jobs[:]...)
			require.ErrorIs(t, positions[0].Err, backend.ErrUnavailable)
			require.Equal(t, Position{}, positions[1])
			_, err := d.controller.Offsets(ctx, member.Group)
			require.ErrorIs(t, err, backend.ErrUnavailable)
			require.ErrorIs(t, d.controller.Reset(ctx, member.Group, d.topic(), map[int32]int64{0: 0}), backend.ErrUnavailable)
			_, err = d.controller.Delete(ctx, member.Group)
			require.ErrorIs(t, err, backend.ErrUnavailable)

			// A call waits for a partition that is moving.
			d.controller.directory.(*cluster).leaders.moveTimeout = time.Hour
			defer time.AfterFunc(10*time.Millisecond, func() { d.Move(ctx, 2, d.jobs[0]) }).Stop()
			existed, err := d.controller.Delete(ctx, member.Group)
			require.NoError(t, err)
			require.True(t, existed)
			require.Empty(t, d.entries())
		})
	}
}

func TestStateLimitCountsAllGateways(t *testing.T) {
	d := newDeployment(t, nil)
	both := int64(0)
	for _, value := range d.entries() {
		both += int64(storedSize(key{group: member.Group}, len(value)))
	}
	d.controller.saver.limit = both
	require.NoError(t, d.controller.surveyor.survey(t.Context()))
	other := d.controller.at(d.controller.createTopic("other", nil))
	d.Move(t.Context(), 0, other.jobs)
	require.ErrorIs(t, other.fetch(0).Err, ErrStateLimit)
}

func TestNextLeaderWritesDeadLettersWithoutARequest(t *testing.T) {
	d := newDeployment(t, groupconfig.Values{"errors.deadletterqueue.topic.name": "dlq.jobs"})
	letters := d.one.createTopic("dlq.jobs", map[string]string{deadLetterEnable: "true"})
	d.one.produce("a")
	d.one.acquires("[{{0 0} 1}]")
	p := d.one.partitions.get(key{member.Group, d.jobs[0]})
	p.with(func(w *window.Window) { // gateway 1 does not notice it
		require.NoError(t, w.Acknowledge(ConfigOf(d.configs).Config, member.ID, time.Now(), []window.Ack{{Type: window.Reject}}))
	})
	require.NoError(t, d.one.saver.save(p.key).Wait(t.Context()))
	d.Move(t.Context(), 2, d.jobs[0])
	require.NoError(t, d.two.surveyor.survey(t.Context()))
	require.Eventually(t, func() bool {
		bounds, _ := d.store.Bounds(t.Context(), letters)
		return bounds.End == 1
	}, time.Minute, time.Millisecond)
}

func TestCorruptEntryStopsOnlyItsPartition(t *testing.T) {
	d := newDeployment(t, nil)
	d.Move(t.Context(), backend.NoGateway, d.jobs[:]...)
	require.NoError(t, d.store.ChangeEntries(t.Context(), format.KindSharePartition, map[string][]byte{key{member.Group, d.jobs[0]}.name(): {formatVersion}}))
	d.Move(t.Context(), 0, d.jobs[:]...)
	fetched, err := d.controller.Fetch(t.Context(), handler.Call{}, FetchRequest{Member: member, Partitions: d.jobs[:]})
	require.NoError(t, err)
	require.ErrorIs(t, fetched[0].Err, window.ErrCorrupt)
	require.NoError(t, fetched[1].Err)
}

func TestControllerRemovesTheStateOfDeletedTopics(t *testing.T) {
	d := newDeployment(t, nil)
	require.NoError(t, d.store.DeleteTopic(t.Context(), d.jobs[0].Topic))
	require.Empty(t, d.offsets())
	d.one.dropDeletedTopics(t.Context())
	require.Empty(t, d.one.partitions.groupNames())
	require.Len(t, d.entries(), 2)
	d.controller.dropDeletedTopics(t.Context())
	require.Empty(t, d.entries())
}
