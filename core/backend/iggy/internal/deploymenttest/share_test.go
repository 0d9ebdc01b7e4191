//go:build synctests

package deploymenttest

import (
	"context"
	"fmt"
	"maps"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/share"
	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/test/sim"
)

var member = share.Member{Group: "g", ID: "m"}

// queue is a share group on three gateways.
type queue struct {
	*cluster
	// jobs are the partitions of one topic. one leads the first, and two the second.
	jobs                 []backend.Partition
	controller, one, two *sharer
}

// sharer is a gateway's share service, for one partition.
type sharer struct {
	*share.Service
	*node
	partition backend.Partition
	link      *shareLink
}

// shareLink is a gateway's way to the stored share state.
type shareLink struct {
	wrapper
	// beforeWrite can delay or fail a write.
	beforeWrite atomic.Pointer[func() error]
	// further are entries that only this gateway reads.
	further atomic.Pointer[map[string][]byte]
}

func (l *shareLink) ChangeEntries(ctx context.Context, kind string, changes map[string][]byte) error {
	if before := l.beforeWrite.Load(); before != nil && kind == format.KindSharePartition {
		if err := (*before)(); err != nil {
			return err
		}
	}
	return l.Backend.ChangeEntries(ctx, kind, changes)
}

func (l *shareLink) Entries(ctx context.Context, kind string) (map[string][]byte, error) {
	entries, err := l.Backend.Entries(ctx, kind)
	if further := l.further.Load(); further != nil && err == nil && kind == format.KindSharePartition {
		maps.Copy(entries, *further)
	}
	return entries, err
}

func (l *shareLink) cut()     { l.beforeWrite.Store(new(func() error { return backend.ErrUnavailable })) }
func (l *shareLink) restore() { l.beforeWrite.Store(nil) }

// stall delays the next write, and tells when it has begun.
func (l *shareLink) stall(t *testing.T) (writing <-chan struct{}, proceed func()) {
	begun, resumed := make(chan struct{}), make(chan struct{})
	l.beforeWrite.Store(new(func() error {
		l.restore()
		close(begun)
		select {
		case <-resumed:
		case <-t.Context().Done():
		}
		return nil
	}))
	return begun, func() { close(resumed) }
}

// addSharer starts a gateway. The result keeps its first service, even if the gateway joins again.
func (c *cluster) addSharer() *sharer {
	s := new(sharer)
	s.node = c.add(decorate(func(w wrapper) backend.Backend {
		link := &shareLink{wrapper: w}
		if s.link == nil {
			s.link = link
		}
		return link
	}), fx.Invoke(func(service *share.Service) {
		if s.Service == nil {
			s.Service = service
		}
	}))
	return s
}

// newQueue returns once the group has begun to read both partitions, which are empty.
func newQueue(c *cluster) *queue {
	q := &queue{cluster: c, controller: c.addSharer(), one: c.addSharer(), two: c.addSharer()}
	q.jobs = q.controller.create("jobs", 2)
	q.controller.partition, q.one.partition, q.two.partition = q.jobs[0], q.jobs[0], q.jobs[0]
	q.one.take(q.jobs[0])
	q.two.take(q.jobs[1])
	require.NoError(c.t, q.one.fetch(0).Err)
	require.NoError(c.t, q.two.at(q.jobs[1]).fetch(0).Err)
	return q
}

func simulateQueue(t *testing.T, test func(*testing.T, *queue)) {
	t.Helper()
	simulate(t, func(t *testing.T, c *cluster) { test(t, newQueue(c)) })
}

func (q *queue) entries() map[string][]byte {
	time.Sleep(propagation)
	return q.controller.entries(format.KindSharePartition)
}

func (q *queue) topic(name string) backend.Topic {
	topic, err := q.controller.store().Topic(q.t.Context(), name)
	require.NoError(q.t, err)
	return topic
}

// offsets returns the group's start offsets and lags, as the controller reports them.
func (q *queue) offsets() (text string) {
	offsets, err := q.controller.Offsets(q.t.Context(), member.Group)
	require.NoError(q.t, err)
	for _, o := range offsets {
		text += fmt.Sprintf("[%d: %d+%d]", o.Partition, o.StartOffset, o.Lag)
	}
	return text
}

func (s sharer) at(p backend.Partition) *sharer {
	s.partition = p
	return &s
}

func (s *sharer) produce(values ...string) {
	s.insist(s.partition, recordtest.Values(values...).At(time.Now().UnixMilli()))
}

func (s *sharer) fetchAll(wait time.Duration, partitions ...backend.Partition) []share.Fetched {
	fetched, err := s.Fetch(s.t.Context(), handler.Call{}, share.FetchRequest{Member: member, Partitions: partitions, MaxBytes: 1 << 20, MaxRecords: 100, MaxWait: wait})
	require.NoError(s.t, err)
	return fetched
}

func (s *sharer) fetch(wait time.Duration) share.Fetched { return s.fetchAll(wait, s.partition)[0] }

// acquires waits for records, and compares their ranges and delivery counts.
func (s *sharer) acquires(want string) {
	s.t.Helper()
	require.Equal(s.t, want, fmt.Sprint(s.fetch(slack).Acquired))
}

func (s *sharer) accept(offset int64) (*share.Commit, error) {
	return s.Acknowledge(member, s.partition, []window.Ack{{Range: window.Range{First: offset, Last: offset}, Type: window.Accept}})
}

func (s *sharer) ack(first, last int64, kind window.AckType) error {
	commit, err := s.Acknowledge(member, s.partition, []window.Ack{{Range: window.Range{First: first, Last: last}, Type: kind}})
	require.NoError(s.t, err)
	return commit.Wait(s.t.Context())
}

func TestShareStateMovesWithItsPartition(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		q.one.produce("a", "b", "c", "d")
		require.ErrorIs(t, q.two.fetch(time.Hour).Err, backend.ErrNotLeader)
		q.one.acquires("[{{0 3} 1}]")
		require.NoError(t, q.one.ack(1, 1, window.Accept))
		require.NoError(t, q.one.ack(2, 2, window.Release))

		q.two.take(q.jobs[0])
		_, err := q.one.accept(0)
		require.ErrorIs(t, err, backend.ErrNotLeader)
		_, err = q.two.accept(0)
		require.ErrorIs(t, err, window.ErrNotAcquired)
		q.two.acquires("[{{0 0} 1} {{2 2} 2} {{3 3} 1}]")
		require.NoError(t, q.two.ack(2, 3, window.Accept))

		q.one.take(q.jobs[0])
		q.one.acquires("[{{0 0} 1}]")
	})
}

func TestReleaseStoresWhatIsUnsaved(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		q.one.produce("a", "b", "c")
		q.one.acquires("[{{0 2} 1}]")
		writing, proceed := q.one.link.stall(t)
		first, err := q.one.accept(0)
		require.NoError(t, err)
		receive(t, writing)
		second, err := q.one.accept(1)
		require.NoError(t, err)

		moved := async(func() error { return q.two.reassign(q.two.node, q.jobs[0]) })
		require.ErrorIs(t, q.one.fetch(time.Hour).Err, backend.ErrNotLeader)
		time.Sleep(100 * time.Millisecond)
		proceed()
		require.NoError(t, receive(t, moved))
		q.two.acquires("[{{2 2} 1}]")
		require.NoError(t, first.Wait(t.Context()))
		require.NoError(t, second.Wait(t.Context()))
	})
}

func TestFormerLeaderNeverWrites(t *testing.T) {
	simulateEach(t, map[string]func(*queue){
		"released": func(q *queue) { q.two.take(q.jobs[0]) },
		"unnoticed": func(q *queue) {
			defer q.cut(q.one.node, q.controller.IP)()
			q.two.take(q.jobs[0])
		},
	}, func(t *testing.T, c *cluster, move func(*queue)) {
		q := newQueue(c)
		q.one.produce("a", "b", "c")
		q.one.acquires("[{{0 2} 1}]")
		require.NoError(t, q.one.ack(0, 0, window.Accept))
		q.one.link.cut()
		require.ErrorIs(t, q.one.ack(1, 1, window.Accept), backend.ErrUnavailable)
		move(q)
		q.two.acquires("[{{1 2} 1}]")
		require.NoError(t, q.two.ack(2, 2, window.Accept))

		before := q.entries()
		q.one.link.restore()
		time.Sleep(lease)
		require.Equal(t, before, q.entries())
		q.controller.take(q.jobs[0])
		q.controller.acquires("[{{1 1} 1}]")
	})
}

func TestAcknowledgementIsNotConfirmedIfItsEpochEndsBeforeTheWrite(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		q.one.produce("a", "b")
		q.one.acquires("[{{0 1} 1}]")
		q.one.produce("lost")
		writing, proceed := q.one.link.stall(t)
		_, err := q.one.accept(0)
		require.NoError(t, err)
		receive(t, writing)
		queued, err := q.one.accept(1)
		require.NoError(t, err)
		q.loseLast(q.one.node, "jobs", q.jobs[0]) // a new epoch, without a release
		proceed()
		q.one.acquires("[{{1 1} 1}]")
		require.ErrorIs(t, queued.Wait(t.Context()), backend.ErrNotLeader)
	})
}

func TestWaitingShareFetchEndsWhenOnePartitionMoves(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		q.one.take(q.jobs[1])
		waiting := async(func() []share.Fetched { return q.one.fetchAll(time.Hour, q.jobs...) })
		time.Sleep(slack)
		require.Empty(t, waiting)
		q.two.take(q.jobs[0])
		fetched := receive(t, waiting)
		require.ErrorIs(t, fetched[0].Err, backend.ErrNotLeader)
		require.NoError(t, fetched[1].Err)
	})
}

func TestAddedPartitionIsReadFromItsStartOnAnyGateway(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		require.NoError(t, q.controller.store().GrowTopic(t.Context(), q.jobs[0].Topic, 3))
		added := q.controller.at(backend.Partition{Topic: q.jobs[0].Topic, Index: 2})
		added.take(added.partition)
		added.produce("before the first fetch")
		added.acquires("[{{0 0} 1}]")
	})
}

// The results are those of Kafka 4.4.
func TestOffsetsForSomePartitionsOfANewTopic(t *testing.T) {
	const all, second, none = "[{{0 1} 1}]", "[{{1 1} 1}]", "[]"
	simulateEach(t, map[string]int{"one gateway": 1, "several": 3}, func(t *testing.T, c *cluster, gateways int) {
		var leaders []*sharer
		for range gateways {
			leaders = append(leaders, c.addSharer())
		}
		leaders[0].configureGroup(member.Group, "share.auto.offset.reset", "latest") // Kafka's default
		for name, test := range map[string]struct {
			starts map[int32]int64
			want   []string
		}{
			"one":      {map[int32]int64{1: 1}, []string{all, second, all}},
			"negative": {map[int32]int64{0: -1}, []string{none, all, all}},
			"mixed":    {map[int32]int64{1: 1, 2: -1}, []string{all, second, none}},
		} {
			var partitions []*sharer
			for i, p := range leaders[0].create(name, 3) {
				s := leaders[i%gateways].at(p)
				s.take(p)
				s.produce("a", "b")
				partitions = append(partitions, s)
			}
			topic, err := leaders[0].store().Topic(t.Context(), name)
			require.NoError(t, err)
			require.NoError(t, leaders[0].Reset(t.Context(), member.Group, topic, test.starts))
			for i, s := range partitions {
				require.Equal(t, test.want[i], fmt.Sprint(s.fetch(0).Acquired), "%s: partition %d", name, i)
			}
		}
	})
}

func TestControllerReachesTheLeaders(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		ctx := t.Context()
		q.one.produce("a", "b", "c")
		q.one.acquires("[{{0 2} 1}]")
		require.NoError(t, q.one.ack(0, 0, window.Accept))
		require.Equal(t, "[0: 1+2][1: 0+0]", q.offsets())
		require.Equal(t, []share.Position{share.NoPosition(nil)}, q.controller.Positions(ctx, member.Group, backend.Partition{Topic: q.jobs[0].Topic, Index: 9}))

		require.NoError(t, q.controller.Reset(ctx, member.Group, q.topic("jobs"), map[int32]int64{0: 2, 1: -1}))
		require.Equal(t, "[0: 2+1]", q.offsets())
		q.one.acquires("[{{2 2} 1}]")
		require.NoError(t, q.controller.Reset(ctx, "other", q.topic("jobs"), map[int32]int64{1: 0}))

		existed, err := q.controller.Delete(ctx, member.Group)
		require.NoError(t, err)
		require.True(t, existed)
		time.Sleep(q.one.LockDuration(member.Group) + slack) // neither an expiry nor a release brings it back
		q.two.take(q.jobs[0])
		groups, err := q.controller.Groups(ctx)
		require.NoError(t, err)
		require.Equal(t, []string{"other"}, groups)
		existed, err = q.controller.DeleteTopic(ctx, member.Group, q.jobs[0].Topic)
		require.NoError(t, err)
		require.False(t, existed)
	})
}

func TestMissingLeaderIsARetriableError(t *testing.T) {
	simulateEach(t, map[string]func(*queue) (heal func()){
		"no leader": func(q *queue) func() { return q.withoutLeader(q.one.node, q.controller.node, q.jobs[0]) },
		"unreachable": func(q *queue) func() {
			return q.intercept(q.controller.node, "share.", func(_ context.Context, call *sim.Call) error {
				if call.Goes(q.one.Gateway) {
					return sim.ErrRefused
				}
				return nil
			})
		},
	}, func(t *testing.T, c *cluster, lose func(*queue) func()) {
		q, ctx := newQueue(c), t.Context()
		heal := lose(q)
		positions := q.controller.Positions(ctx, member.Group, q.jobs...)
		require.ErrorIs(t, positions[0].Err, backend.ErrUnavailable)
		require.NoError(t, positions[1].Err)
		require.Equal(t, []any{int64(0), int64(0), q.two.leader(q.jobs[1]).Epoch}, []any{positions[1].Start, positions[1].Lag, positions[1].LeaderEpoch})
		_, err := q.controller.Offsets(ctx, member.Group)
		require.ErrorIs(t, err, backend.ErrUnavailable)
		require.ErrorIs(t, q.controller.Reset(ctx, member.Group, q.topic("jobs"), map[int32]int64{0: 0}), backend.ErrUnavailable)
		_, err = q.controller.Delete(ctx, member.Group)
		require.ErrorIs(t, err, backend.ErrUnavailable)

		time.AfterFunc(100*time.Millisecond, heal) // a call waits for a partition that is moving
		existed, err := q.controller.Delete(ctx, member.Group)
		require.NoError(t, err)
		require.True(t, existed)
		require.Empty(t, q.entries())
	})
}

// survey is the longest time that a gateway takes to notice what others have stored.
const survey = 5*time.Second + slack

func TestStateLimitCountsAllGateways(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		q.controller.link.further.Store(&map[string][]byte{fmt.Sprintf("%s/0/large", q.jobs[0].Topic): make([]byte, 32<<20)})
		require.NoError(t, q.one.Reset(t.Context(), "changes the entries", q.topic("jobs"), map[int32]int64{0: 0}))
		time.Sleep(survey)
		other := q.controller.at(q.controller.create("other", 1)[0])
		other.take(other.partition)
		require.ErrorIs(t, other.fetch(0).Err, share.ErrStateLimit)
	})
}

func TestNextLeaderWritesDeadLettersWithoutARequest(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		letters := q.controller.create("dlq.jobs", 1, "errors.deadletterqueue.group.enable", "true")[0]
		q.controller.take(letters)
		q.one.configureGroup(member.Group, "errors.deadletterqueue.topic.name", "dlq.jobs")
		q.fail(q.one.node, "backend.Append", sim.ErrRefused)
		q.one.produce("a")
		q.one.acquires("[{{0 0} 1}]")
		require.NoError(t, q.one.ack(0, 0, window.Reject))
		q.two.take(q.jobs[0])
		require.Zero(t, q.controller.bounds(letters).End)
		q.AwaitWithin(survey, "the dead letter", func() bool { return q.controller.bounds(letters).End == 1 })
	})
}

func TestControllerListsAndRetriesTheFailedJobsOfAllLeaders(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		rejecting, releasing := q.one, q.two.at(q.jobs[1])
		rejecting.produce("a", "b")
		rejecting.acquires("[{{0 1} 1}]")
		require.NoError(t, rejecting.ack(1, 1, window.Accept))
		require.NoError(t, rejecting.ack(0, 0, window.Reject))
		releasing.produce("c")
		for count := 1; count <= 5; count++ {
			releasing.acquires(fmt.Sprintf("[{{0 0} %d}]", count))
			require.NoError(t, releasing.ack(0, 0, window.Release))
		}
		releasing.produce("d")
		q.AwaitWithin(survey, "the dead letter", func() bool { return q.offsets() == "[0: 2+0][1: 0+2]" })
		offsets, err := q.controller.Offsets(t.Context(), member.Group)
		require.NoError(t, err)
		require.Equal(t, []int64{1, 1, 1, 2}, []int64{offsets[0].OpenLetters, offsets[1].Kept, offsets[1].FirstWaiting, offsets[1].End})

		var listed []string
		for job, err := range failedjobs.List(t.Context(), q.controller.Service, member.Group, failedjobs.All("jobs")) {
			require.NoError(t, err)
			listed = append(listed, fmt.Sprint(job.ID, " ", job.State))
		}
		require.Equal(t, []string{"jobs:1:0 resting", "jobs:0:0 dead-letter"}, listed)
		for next := new(failedjobs.Cursor); next != nil; {
			step, err := q.controller.ChangeJobs(t.Context(), member.Group, q.topic("jobs"), failedjobs.Change{Action: failedjobs.Retry, Cursor: *next})
			require.NoError(t, err)
			next = step.Next
		}
		releasing.acquires("[{{0 0} 1} {{1 1} 1}]")
		q.two.take(q.jobs[0])
		q.two.acquires("[{{0 0} 1}]")
	})
}

func TestCorruptEntryStopsOnlyItsPartition(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		name := fmt.Sprintf("%s/0/%s", q.jobs[0].Topic, member.Group)
		version := q.entries()[name][:1]
		require.NoError(t, q.controller.store().ChangeEntries(t.Context(), format.KindSharePartition, map[string][]byte{name: version}))
		q.controller.take(q.jobs...)
		fetched := q.controller.fetchAll(0, q.jobs...)
		require.ErrorIs(t, fetched[0].Err, window.ErrCorrupt)
		require.NoError(t, fetched[1].Err)
	})
}

func TestControllerRemovesTheStateOfDeletedTopics(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		require.NoError(t, q.controller.store().DeleteTopic(t.Context(), q.jobs[0].Topic))
		require.Empty(t, q.offsets())
		q.controller.link.cut()
		time.Sleep(time.Minute)
		require.Len(t, q.entries(), 2, "the members leave it to the controller")
		q.controller.link.restore()
		time.Sleep(time.Minute)
		require.Empty(t, q.entries())
	})
}
