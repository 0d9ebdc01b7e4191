package share

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// flakyStore can fail to store entries, and can pretend that its logs lost their tail.
// beforeRead can act on a read, or fail it.
type flakyStore struct {
	backend.Backend
	down       atomic.Bool
	lostAt     atomic.Int64
	beforeRead func() error
}

func (s *flakyStore) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	if s.beforeRead != nil {
		if err := s.beforeRead(); err != nil {
			return nil, backend.Bounds{}, err
		}
	}
	return s.Backend.Read(ctx, r)
}

func (s *flakyStore) ChangeEntries(ctx context.Context, kind string, changes map[string][]byte) error {
	if s.down.Load() {
		return backend.ErrUnavailable
	}
	return s.Backend.ChangeEntries(ctx, kind, changes)
}

func (s *flakyStore) LeaderEpoch(uuid.UUID) int32 { return int32(min(s.lostAt.Load(), 1)) }

func (s *flakyStore) EpochEnd(context.Context, backend.Partition, int32) (backend.EpochEnd, error) {
	return backend.EpochEnd{Offset: s.lostAt.Load()}, nil
}

type fixture struct {
	*Service
	t     *testing.T
	store *flakyStore
	deps  Deps
	jobs  backend.Partition
}

var member = Member{"g", "m"}

func newFixture(t *testing.T, configs groupconfig.Values, filters ...Filter) *fixture {
	f := &fixture{t: t, store: &flakyStore{Backend: embeddedtest.Open(t)}}
	f.deps = Deps{Store: f.store, Log: zap.NewNop(), Filters: filters, Config: func(string) Config { return ConfigOf(configs) }}
	f.jobs = f.createTopic("jobs", nil)
	f.restart()
	require.Empty(t, f.fetch(0).Acquired) // the group starts here
	return f
}

func (f *fixture) createTopic(name string, configs map[string]string) backend.Partition {
	topic, err := f.store.CreateTopic(f.t.Context(), backend.NewTopic{Name: name, Partitions: 1, Overrides: configs})
	require.NoError(f.t, err)
	return backend.Partition{Topic: topic.ID}
}

func (f *fixture) restart() {
	if f.Service != nil {
		f.Stop()
	}
	f.Service = New(f.deps)
	require.NoError(f.t, f.Start(f.t.Context()))
	f.t.Cleanup(f.Stop)
}

func (f *fixture) produce(values ...string) {
	require.NoError(f.t, f.store.Append(f.t.Context(), []backend.Append{{Partition: f.jobs, Batch: recordtest.Values(values...).Batch(f.t)}})[0].Err)
}

func (f *fixture) fetch(wait time.Duration) Fetched {
	fetched, err := f.Fetch(f.t.Context(), handler.Call{}, FetchRequest{
		Member: member, Partitions: []backend.Partition{f.jobs}, MaxBytes: 1 << 20, MaxRecords: 100, MaxWait: wait,
	})
	require.NoError(f.t, err)
	return fetched[0]
}

// acquires waits for records, and compares their ranges and delivery counts.
func (f *fixture) acquires(want string) {
	f.t.Helper()
	require.Equal(f.t, want, fmt.Sprint(f.fetch(time.Minute).Acquired))
}

func (f *fixture) ack(first, last int64, kind window.AckType) error {
	commit, err := f.Acknowledge(member, f.jobs, []window.Ack{{Range: window.Range{First: first, Last: last}, Type: kind}})
	require.NoError(f.t, err)
	return commit.Wait(f.t.Context())
}

func TestRestartKeepsStartAndAcknowledgements(t *testing.T) {
	f := newFixture(t, nil)
	f.produce("a", "b", "c")
	f.restart()
	f.acquires("[{{0 2} 1}]")
	require.NoError(t, f.ack(1, 1, window.Accept))
	require.NoError(t, f.ack(2, 2, window.Release))
	f.restart()
	f.acquires("[{{0 0} 1} {{2 2} 2}]")
}

func TestNothingIsConfirmedOrBegunWhileTheStoreIsDown(t *testing.T) {
	f := newFixture(t, nil)
	f.produce("a", "b")
	f.acquires("[{{0 1} 1}]")
	f.store.down.Store(true)
	require.ErrorIs(t, f.ack(0, 0, window.Accept), backend.ErrUnavailable)
	require.ErrorIs(t, f.ack(0, 0, window.Accept), backend.ErrUnavailable, "a retry")
	f.jobs = f.createTopic("other", nil)
	require.ErrorIs(t, f.fetch(0).Err, backend.ErrUnavailable)
}

func TestLocksEndByTimeoutAndWithTheConnection(t *testing.T) {
	f := newFixture(t, groupconfig.Values{"share.record.lock.duration.ms": "1000"})
	f.produce("a")
	f.acquires("[{{0 0} 1}]")
	f.acquires("[{{0 0} 2}]")

	f = newFixture(t, groupconfig.Values{"share.record.lock.duration.ms": "3600000"})
	conn, disconnect := context.WithCancel(t.Context())
	_, err := f.Sessions.Open(conn, context.Background(), member, nil)
	require.NoError(t, err)
	f.produce("a")
	f.acquires("[{{0 0} 1}]")
	disconnect()
	acquired := f.fetch(time.Minute).Acquired
	if len(acquired) == 0 { // that fetch began before the session had ended
		acquired = f.fetch(time.Minute).Acquired
	}
	require.Equal(t, "[{{0 0} 2}]", fmt.Sprint(acquired))
	_, err = f.Sessions.Continue(member, 1, nil, nil)
	require.ErrorIs(t, err, kerr.ShareSessionNotFound)
}

func TestALockMayLastAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, groupconfig.Values{"share.record.lock.duration.ms": "3600000"})
		f.produce("a", "b")
		f.acquires("[{{0 1} 1}]")
		time.Sleep(time.Hour - time.Second)
		require.Empty(t, f.fetch(0).Acquired)
		require.NoError(t, f.ack(0, 0, window.Accept))
		f.acquires("[{{1 1} 2}]")
	})
}

func TestFollowsTheLog(t *testing.T) {
	f := newFixture(t, nil)
	f.produce("a", "b", "c", "d")
	_, err := f.store.DeleteRecords(t.Context(), f.jobs, 2)
	require.NoError(t, err)
	f.acquires("[{{2 3} 1}]")
	require.NoError(t, f.ack(2, 3, window.Accept))
	f.store.lostAt.Store(3)
	f.acquires("[{{3 3} 1}]")

	require.NoError(t, f.store.GrowTopic(t.Context(), f.jobs.Topic, 2))
	f.jobs.Index = 1
	f.produce("before the first fetch")
	f.acquires("[{{0 0} 1}]")

	require.NoError(t, f.store.DeleteTopic(t.Context(), f.jobs.Topic))
	require.ErrorIs(t, f.fetch(time.Hour).Err, backend.ErrUnknownTopic)
	f.dropDeletedTopics(t.Context())
	require.NoError(t, f.saver.save().Wait(t.Context()))
	stored, err := f.store.Entries(t.Context(), format.KindSharePartition)
	require.NoError(t, err)
	require.Empty(t, stored)
}

func TestNothingIsAcquiredUnderAnOldEpoch(t *testing.T) {
	f := newFixture(t, nil)
	f.produce("a")
	f.acquires("[{{0 0} 1}]")
	f.produce("b")
	f.store.beforeRead = func() error {
		f.store.lostAt.Store(1)
		return nil
	}
	require.Empty(t, f.fetch(0).Acquired)
	f.acquires("[{{1 1} 1}]")
	require.NoError(t, f.ack(1, 1, window.Accept))
	require.Empty(t, f.fetch(0).Acquired)
}

func TestDeletionFailsUntilItIsStored(t *testing.T) {
	f := newFixture(t, nil)
	f.store.down.Store(true)
	for range 2 {
		_, err := f.Delete(t.Context(), member.Group)
		require.ErrorIs(t, err, backend.ErrUnavailable)
	}
}

func TestOneConnectionCannotTakeAllSessions(t *testing.T) {
	sessions := newFixture(t, nil).Sessions
	for i := range 100 {
		_, err := sessions.Open(t.Context(), context.Background(), Member{"g", fmt.Sprint(i)}, nil)
		require.NoError(t, err)
	}
	_, err := sessions.Open(t.Context(), context.Background(), member, nil)
	require.ErrorIs(t, err, kerr.ShareSessionLimitReached)
	sessions.Close(Member{"g", "0"})
	_, err = sessions.Open(t.Context(), context.Background(), member, nil)
	require.NoError(t, err)

	other, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	_, err = sessions.Open(other, context.Background(), Member{strings.Repeat("g", 4<<20), "m"}, nil)
	require.ErrorIs(t, err, kerr.ShareSessionLimitReached)
	large := Member{strings.Repeat("g", 4<<20-1), "m"}
	_, err = sessions.Open(other, context.Background(), large, nil)
	require.NoError(t, err)
	_, err = sessions.Continue(large, 1, []backend.Partition{{}}, nil)
	require.ErrorIs(t, err, kerr.ShareSessionLimitReached)
}

func TestDescribeFindsCompactedOffsets(t *testing.T) {
	var b record.Builder
	b.Begin(nil, record.Start{BaseOffset: 10})
	b.Add(&record.Record{OffsetDelta: 2})
	b.Add(&record.Record{OffsetDelta: 5})
	batches, err := describe(t.Context(), b.Finish(1000), 4, backend.Stable{LastStable: 2000}, handler.Call{}.ElasticMemory())
	require.NoError(t, err)
	require.Equal(t, "{{4 1010} [{12 12} {15 15}]}", fmt.Sprint(batches[0].Batch))
}

func TestStateLimit(t *testing.T) {
	f := newFixture(t, nil)
	f.saver.limit = 0
	f.produce("a")
	f.acquires("[{{0 0} 1}]")
	f.produce("b")
	require.Empty(t, f.fetch(0).Acquired)
	require.NoError(t, f.ack(0, 0, window.Accept))
	f.acquires("[{{1 1} 1}]")
	require.NoError(t, f.ack(1, 1, window.Accept))
	f.produce(make([]string, 50)...)
	f.acquires("[{{2 17} 1}]")
	f.jobs = f.createTopic("other", nil)
	require.ErrorIs(t, f.fetch(0).Err, ErrStateLimit)
}

func TestAKeptRecordBlocksNoOthersAtTheStateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		f.saver.limit = 0
		f.produce("bad")
		for count := 1; count <= 5; count++ {
			f.acquires(fmt.Sprintf("[{{0 0} %d}]", count))
			require.NoError(t, f.ack(0, 0, window.Release))
		}
		f.produce(make([]string, 50)...)
		f.acquires("[{{1 15} 1}]")
		require.NoError(t, f.ack(1, 14, window.Accept))
		require.Empty(t, f.fetch(0).Acquired)
		require.NoError(t, f.ack(15, 15, window.Accept))
		f.acquires("[{{16 30} 1}]")
	})
}

func TestDeadLetters(t *testing.T) {
	const headers = " topic=jobs partition=0 offset=%d group=g delivery.count=1 message=Offset rejected by client. timestamp=5"
	large := []byte(strings.Repeat("b", 1000))
	trace := kmsg.Header{Key: "trace", Value: []byte("1")}
	originals := recordtest.New(
		recordtest.Record{Timestamp: 5, Value: []byte("a"), Headers: []kmsg.Header{trace, {Key: "__dlq.errors.topic", Value: []byte("earlier")}, trace}},
		recordtest.Record{Timestamp: 5, Value: large, Headers: []kmsg.Header{trace}},
		recordtest.Record{Timestamp: 5, Value: []byte("c"), Headers: []kmsg.Header{{Key: "large", Value: large}}},
	)
	written := []string{"a trace=1 trace=1" + fmt.Sprintf(headers, 0), fmt.Sprintf(headers, 1), "c" + fmt.Sprintf(headers, 2)}
	for name, test := range map[string]struct {
		enable string
		filter Filter
		want   []string
	}{
		"filter on both":   {"true", func(string) bool { return true }, written},
		"filter on source": {"true", func(topic string) bool { return topic == "jobs" }, nil},
		"not enabled":      {"false", func(string) bool { return false }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, groupconfig.Values{"errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true"}, test.filter)
			logs := f.observeLog()
			letters := f.createTopic("dlq.jobs", map[string]string{deadLetterEnable: test.enable, "max.message.bytes": "1000"})
			require.NoError(t, f.store.Append(t.Context(), []backend.Append{{Partition: f.jobs, Batch: originals.Batch(t)}})[0].Err)
			f.acquires("[{{0 2} 1}]")
			require.NoError(t, f.ack(0, 2, window.Reject))
			require.Eventually(t, func() bool {
				position := f.Positions(t.Context(), member.Group, f.jobs)[0]
				return position.Start == 3 || test.want == nil && logs.Len() > 0 && position.Kept == 3
			}, time.Minute, time.Millisecond)

			data, _, err := f.store.Read(t.Context(), backend.Read{Partition: letters, MaxBytes: 1 << 20})
			require.NoError(t, err)
			var got []string
			for len(data) > 0 {
				var b record.Batch
				b, data, err = record.Parse(data)
				require.NoError(t, err)
				require.NoError(t, b.Read(t.Context(), 1<<20, func(r *record.Record) error {
					text := string(r.Value)
					for h := r.Headers; h.Next(); {
						text += fmt.Sprintf(" %s=%s", strings.TrimPrefix(string(h.Name), "__dlq.errors."), h.Value)
					}
					got = append(got, text)
					return nil
				}))
			}
			require.Equal(t, test.want, got)
		})
	}
}

func TestUnreadableOriginalDoesNotStallDeadLetters(t *testing.T) {
	f := newFixture(t, groupconfig.Values{"errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true"})
	letters := f.createTopic("dlq.jobs", map[string]string{deadLetterEnable: "true"})
	f.produce("a")
	f.acquires("[{{0 0} 1}]")
	var reads atomic.Int32
	f.letters.readTimeout, f.store.beforeRead = 0, func() error {
		reads.Add(1)
		return backend.ErrUnreadable
	}
	require.NoError(t, f.ack(0, 0, window.Reject))
	require.Eventually(t, func() bool {
		bounds, _ := f.store.Bounds(t.Context(), letters)
		return bounds.End == 1
	}, time.Minute, time.Millisecond)
	require.EqualValues(t, 2, reads.Load(), "the first failure is retried")
}

// stuckStore never completes an append to one topic.
type stuckStore struct {
	backend.Backend
	topic   uuid.UUID
	waiting atomic.Int32
}

func (s *stuckStore) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	if batches[0].Partition.Topic != s.topic {
		return s.Backend.Append(ctx, batches)
	}
	s.waiting.Add(1)
	<-ctx.Done()
	return []backend.Appended{{Err: ctx.Err()}}
}

func TestStuckDeadLetterPartitionDelaysNoOther(t *testing.T) {
	f := newFixture(t, nil)
	enabled := map[string]string{deadLetterEnable: "true"}
	store, healthy := &stuckStore{Backend: f.store, topic: f.createTopic("dlq.stuck", enabled).Topic}, f.createTopic("dlq.healthy", enabled)
	f.deps.Store, f.deps.Config = store, func(group string) Config {
		return ConfigOf(groupconfig.Values{"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq." + strings.TrimRight(group, "0123456789")})
	}
	f.restart()
	f.produce("a")
	reject := func(group string) {
		m := Member{group, "m"}
		_, err := f.Fetch(t.Context(), handler.Call{}, FetchRequest{Member: m, Partitions: []backend.Partition{f.jobs}, MaxBytes: 1 << 20, MaxRecords: 1})
		require.NoError(t, err)
		_, err = f.Acknowledge(m, f.jobs, []window.Ack{{Type: window.Reject}})
		require.NoError(t, err)
	}
	for i := range 20 { // more than write at a time
		reject(fmt.Sprint("stuck", i))
	}
	require.Eventually(t, func() bool { return store.waiting.Load() > 0 }, time.Minute, time.Millisecond)
	reject("healthy")
	require.Eventually(t, func() bool {
		bounds, _ := f.store.Bounds(t.Context(), healthy)
		return bounds.End == 1
	}, time.Minute, time.Millisecond)
	require.Zero(t, f.Positions(t.Context(), "stuck0", f.jobs)[0].Start, "a record is not done before its dead letter")
}

// The fixture is the name and the value of an entry in format 1. It must never change.
func TestStoredFormat(t *testing.T) {
	text, err := os.ReadFile("testdata/v1.txt")
	require.NoError(t, err)
	fields := strings.Fields(string(text))
	value, err := hex.DecodeString(fields[1])
	require.NoError(t, err)
	p, err := decode(fields[0], value)
	require.NoError(t, err)
	require.Equal(t, []any{"a/b", int32(2), int32(3), int32(7)}, []any{p.group, p.Index, p.topicSize, p.leaderEpoch})
	require.Equal(t, "100 4 [{{{105 105} 1} true} {{{106 106} 5} false}]", fmt.Sprint(p.window.Start(), p.window.InFlight(), p.window.DeadLetters()))
	require.Equal(t, []any{fields[0], value}, []any{p.name(), p.encode()})

	_, err = decode(fields[0], value[:len(value)-1])
	require.ErrorIs(t, err, window.ErrCorrupt)
	value[0]++
	require.ErrorIs(t, format.CheckEntry(format.KindSharePartition, fields[0], value), format.ErrNewer)
}
