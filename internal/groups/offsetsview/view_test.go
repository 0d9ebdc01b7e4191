package offsetsview

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicname"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var ctx = context.Background()

// counting counts the reads of committed offsets.
type counting struct {
	backend.Backend
	fetches int
}

func (c *counting) FetchOffsets(ctx context.Context, group string, ps []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	c.fetches++
	return c.Backend.FetchOffsets(ctx, group, ps)
}

func newView(t *testing.T) *View { return New(embeddedtest.Open(t), zap.NewNop(), time.Now) }

func create(t require.TestingT, b backend.Backend, name string, partitions int32) backend.Topic {
	created, err := b.CreateTopic(ctx, backend.NewTopic{Name: name, Partitions: partitions})
	require.NoError(t, err)
	return created
}

func commit(t require.TestingT, b backend.Backend, group string, of backend.Topic, index int32, offset int64, metadata string) {
	require.NoError(t, b.CommitOffsets(ctx, group, []backend.Commit{{
		Partition:       backend.Partition{Topic: of.ID, Index: index},
		CommittedOffset: backend.CommittedOffset{Offset: offset, Metadata: metadata, CommitTime: time.UnixMilli(1000 + offset)},
	}}))
}

// monitor reads the view as a lag monitor does.
type monitor struct {
	position  int64
	offsets   map[string]int64
	seen      []string
	forgotten []string // the groups that got a tombstone
}

// poll reads one batch and consumes at most limit records. It reports whether any are left.
func (m *monitor) poll(t require.TestingT, v *View, limit int) bool {
	available, _, err := v.Available(ctx, partition, m.position, 1<<30)
	require.NoError(t, err)
	data, bounds, err := v.Read(ctx, backend.Read{Partition: partition, Offset: m.position, AtLeastOne: true})
	require.NoError(t, err)
	require.LessOrEqual(t, int64(len(data)), available)
	if len(data) == 0 {
		require.Equal(t, bounds.End, max(m.position, bounds.Start))
		return false
	}
	b, _, err := record.Parse(data)
	require.NoError(t, err)
	require.True(t, b.ValidCRC())
	require.NoError(t, b.Read(ctx, 0, func(r *record.Record) error {
		if at := b.BaseOffset + int64(r.OffsetDelta); at >= m.position && limit > 0 {
			m.position, limit = at+1, limit-1
			m.apply(t, r)
		}
		return nil
	}))
	if limit > 0 {
		m.position = b.LastOffset() + 1
	}
	return true
}

func (m *monitor) apply(t require.TestingT, r *record.Record) {
	if group := new(kmsg.GroupMetadataKey); group.ReadFrom(r.Key) == nil && group.Version == 2 {
		require.Nil(t, r.Value)
		m.forgotten = append(m.forgotten, group.Group)
		return
	}
	var k kmsg.OffsetCommitKey
	require.NoError(t, k.ReadFrom(r.Key))
	name, value := fmt.Sprintf("%s/%s/%d", k.Group, k.Topic, k.Partition), kmsg.OffsetCommitValue{Offset: -1}
	if m.offsets == nil {
		m.offsets = map[string]int64{}
	}
	delete(m.offsets, name)
	if r.Value != nil {
		require.NoError(t, value.ReadFrom(r.Value))
		require.Equal(t, 1000+value.Offset, value.CommitTimestamp)
		m.offsets[name] = value.Offset
	}
	m.seen = append(m.seen, fmt.Sprint(name, "=", value.Offset))
}

// drain returns the records up to the end of the log.
func (m *monitor) drain(t require.TestingT, v *View) []string {
	m.seen = nil
	for m.poll(t, v, 1<<30) {
	}
	return m.seen
}

func TestCommitsAndDeletionsAppear(t *testing.T) {
	v := newView(t)
	orders, other := create(t, v, "orders", 2), create(t, v, "other", 1)
	commit(t, v, "a", orders, 0, 1, "")
	commit(t, v, "a", orders, 0, 2, "")
	commit(t, v, "b", orders, 1, 3, "")
	var m monitor
	require.Equal(t, []string{"a/orders/0=2", "b/orders/1=3"}, m.drain(t, v))

	grown, stop := v.Watch([]backend.Partition{partition})
	defer stop()
	commit(t, v, "a", orders, 0, 4, "")
	<-grown
	commit(t, v, "a", orders, 0, 5, "")
	commit(t, v, "c", other, 0, 6, "")
	commit(t, v, "d", other, 0, 7, "")
	require.Equal(t, []string{"a/orders/0=4", "a/orders/0=5", "c/other/0=6", "d/other/0=7"}, m.drain(t, v))

	found, err := v.FindTime(ctx, partition, 1006)
	require.NoError(t, err)
	require.Equal(t, backend.Found{Offset: m.position - 2, Timestamp: 1006}, found)
	found, err = v.FindMaxTime(ctx, partition)
	require.NoError(t, err)
	require.Equal(t, backend.Found{Offset: m.position - 1, Timestamp: 1007}, found)

	commit(t, v, "a", orders, 0, -1, "")
	require.NoError(t, v.DeleteOffsets(ctx, "b"))
	_, err = v.ExpireOffsets(ctx, "c", time.Now(), nil)
	require.NoError(t, err)
	require.NoError(t, v.DeleteTopic(ctx, other.ID))
	require.Equal(t, []string{"a/orders/0=-1", "b/orders/1=-1", "c/other/0=-1", "d/other/0=-1"}, m.drain(t, v))
	require.Equal(t, []string{"a", "b", "c", "d"}, m.forgotten)

	commit(t, v, "e", orders, 0, 8, "")
	commit(t, v, "e", orders, 1, 9, "")
	commit(t, v, "e", orders, 0, -1, "")
	require.Len(t, m.drain(t, v), 3)
	require.NotContains(t, m.forgotten, "e", "it has another offset")

	_, _, err = v.Read(ctx, backend.Read{Partition: partition, Offset: m.position + 1})
	require.ErrorIs(t, err, backend.ErrOffsetOutOfRange)
}

// A reader that keeps up sees each commit once. One that lags, stops inside batches or starts
// late still ends with every stored offset. The buffer stays within its limit.
func TestReadersConverge(t *testing.T) {
	store, run := embeddedtest.Open(t), 0
	rapid.Check(t, func(t *rapid.T) {
		run++
		v := New(store, zap.NewNop(), time.Now)
		v.log.segmentBytes = 30_000
		name := fmt.Sprint("t", run)
		created := create(t, v, name, 8)
		defer func() { require.NoError(t, store.DeleteTopic(ctx, created.ID)) }()
		padding, want := string(make([]byte, 15_000)), map[string]int64{}
		change := func(offset int64) string {
			group, index := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "group"), rapid.Int32Range(0, 7).Draw(t, "index")
			commit(t, v, group, created, index, offset, padding)
			key := fmt.Sprintf("%s/%s/%d", group, name, index)
			if want[key] = offset; offset < 0 {
				delete(want, key)
			}
			return fmt.Sprint(key, "=", offset)
		}
		for i := range int64(16) {
			change(i)
		}
		var fast, slow, late monitor
		fast.drain(t, v)
		for i := range int64(30) {
			if rapid.IntRange(0, 5).Draw(t, "delete") == 0 {
				i = -1
			}
			changed := change(i)
			require.Equal(t, []string{changed}, fast.drain(t, v))
			if limit := rapid.IntRange(0, 3).Draw(t, "limit"); limit > 0 {
				slow.poll(t, v, limit)
			}
			require.LessOrEqual(t, len(v.log.segments), maxSegments)
		}
		for _, m := range []*monitor{&fast, &slow, &late} {
			m.drain(t, v)
			for key, offset := range want {
				require.Equal(t, offset, m.offsets[key], key)
			}
		}
		require.True(t, maps.Equal(want, fast.offsets) && maps.Equal(want, late.offsets))
	})
}

func TestRacingCommitsEndWithTheStoredOffset(t *testing.T) {
	v := newView(t)
	orders := create(t, v, "orders", 1)
	var m monitor
	m.drain(t, v)
	var members sync.WaitGroup
	for offset := range int64(50) {
		members.Go(func() { commit(t, v, "a", orders, 0, offset, "") })
	}
	members.Wait()
	m.drain(t, v)
	stored, err := v.FetchOffsets(ctx, "a", nil)
	require.NoError(t, err)
	require.Equal(t, stored[backend.Partition{Topic: orders.ID}].Offset, m.offsets["a/orders/0"])
}

func TestCommitsAreNotFollowedWithoutReaders(t *testing.T) {
	now, store := time.Now(), &counting{Backend: embeddedtest.Open(t)}
	v := New(store, zap.NewNop(), func() time.Time { return now })
	orders := create(t, v, "orders", 1)
	commit(t, v, "a", orders, 0, 1, "")
	require.Zero(t, store.fetches)

	var m monitor
	m.drain(t, v)
	now, store.fetches = now.Add(idleTimeout+time.Second), 0
	commit(t, v, "a", orders, 0, 2, "")
	require.Zero(t, store.fetches)
	require.Empty(t, v.log.segments)
	require.Equal(t, []string{"a/orders/0=2"}, m.drain(t, v))

	restarted := New(store, zap.NewNop(), func() time.Time { return now })
	require.Equal(t, []string{"a/orders/0=2"}, m.drain(t, restarted), "a reader continues after a restart")
}

func TestPositionsInTheViewAreKeptAndBounded(t *testing.T) {
	v := newView(t)
	for i := range int64(maxPositions + 1) {
		commit(t, v, fmt.Sprint("g", i), topic, 0, i, "")
	}
	for group, want := range map[string]int{"g0": 0, "g1": 1} {
		offsets, err := v.FetchOffsets(ctx, group, nil)
		require.NoError(t, err)
		require.Len(t, offsets, want, group)
	}
	require.Empty(t, new(monitor).drain(t, v), "a reader's own commits would keep it busy forever")
}

func TestStoredTopicsKeepReservedNames(t *testing.T) {
	store := embeddedtest.Open(t)
	stored := create(t, store, topicname.ConsumerOffsets, 3)
	core, logs := observer.New(zap.WarnLevel)
	v := New(store, zap.New(core), time.Now)
	v.Start(ctx)
	require.Equal(t, 1, logs.Len())
	commit(t, v, "a", stored, 0, 1, "")
	all, err := v.AllTopics(ctx)
	require.NoError(t, err)
	require.Equal(t, []backend.Topic{stored}, all)
	got, err := v.Topic(ctx, stored.Name)
	require.NoError(t, err)
	require.Equal(t, stored, got)
	require.Equal(t, 1, logs.Len())
	_, err = v.TopicByID(ctx, topicID)
	require.ErrorIs(t, err, backend.ErrUnknownTopic, "the stored topic's ACLs must not open the view")

	require.NoError(t, v.DeleteTopic(ctx, stored.ID))
	got, err = v.Topic(ctx, stored.Name)
	require.NoError(t, err)
	require.True(t, got.Internal)
}

func TestCapabilitiesFollowTheInnerBackend(t *testing.T) {
	store := embeddedtest.Open(t)
	require.True(t, New(store, zap.NewNop(), time.Now).Transactional())
	require.False(t, New(backend.Complete(struct{ backend.Basic }{store}), zap.NewNop(), time.Now).Transactional())
}
