package share

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// storeWithFormats pretends to be Iggy, with all topics in one format.
type storeWithFormats struct {
	backend.Backend
	backend.TopicFormats
	batchFormat bool
}

func (s storeWithFormats) TopicByID(ctx context.Context, id uuid.UUID) (backend.Topic, error) {
	topic, err := s.Backend.TopicByID(ctx, id)
	topic.Config.BatchFormat = s.batchFormat
	return topic, err
}

func TestRebuiltBatchesKeepToALowLimit(t *testing.T) {
	const batchSize = 600
	for _, c := range []struct {
		format         string
		limit, records int64
	}{
		{"record", 1, 1}, {"record", 499, 499}, {"record", 500, batchSize}, {"batch", 1, batchSize}, {"", 1, batchSize},
	} {
		f := newFixture(t, nil)
		if c.format != "" {
			f.deps.Store = storeWithFormats{Backend: f.store, batchFormat: c.format == "batch"}
			f.restart()
		}
		f.produce(make([]string, batchSize)...)
		fetched, err := f.Fetch(t.Context(), handler.Call{}, FetchRequest{Member: member, Partitions: []backend.Partition{f.jobs}, MaxBytes: 1 << 20, MaxRecords: c.limit})
		require.NoError(t, err)
		require.Equal(t, []window.Delivered{{Range: window.Range{Last: c.records - 1}, Count: 1}}, fetched[0].Acquired, "%+v", c)
		require.Equal(t, c.records, record.Count(fetched[0].Records), "%+v", c)
	}
}

func TestTrimKeepsExactlyTheAcquiredRecords(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var (
			data     []byte
			acquired []window.Delivered
			offset   int64
		)
		for range 1 + random.IntN(3) {
			records := make([]recordtest.Record, 20)
			for i := range records {
				value := fmt.Append(nil, random.Uint64(), random.Uint64())
				records[i] = recordtest.Record{Key: value[:3], Value: value, Headers: []kmsg.Header{{Key: "h", Value: value[:5]}}}
			}
			built := recordtest.New(records...).Compressed(record.Codec(random.IntN(5))).From(7, 1, 100).At(1000)
			if random.IntN(2) == 0 {
				built = built.Transactional()
			}
			b := built.Batch(t)
			b.SetBaseOffset(offset)
			b.SetLeaderEpoch(3)
			if random.IntN(2) == 0 {
				b.SetLogAppendTime(5000)
			}
			for _, half := range []int64{offset, offset + 10} {
				first := half + random.Int64N(7)
				acquired = append(acquired, window.Delivered{Range: window.Range{First: first, Last: first + random.Int64N(4)}})
			}
			data = append(data, b.Bytes...)
			offset += int64(len(records))
		}
		want := slices.DeleteFunc(backendtest.Records(t, slices.Clone(data)), func(r backendtest.Record) bool {
			return !slices.ContainsFunc(acquired, func(d window.Delivered) bool { return d.Contains(r.Offset) })
		})
		trimmer := trimmer{memory: workMemory{budget: handler.Call{}.ElasticMemory()}}
		trimmed := trimmer.trim(t.Context(), slices.Clone(data), acquired)
		require.Equal(t, want, backendtest.Records(t, trimmed), "seed %d", seed)

		before, _, _ := record.Parse(data)
		after, _, _ := record.Parse(trimmed)
		require.True(t, after.ValidCRC())
		identity := func(b record.Batch) string {
			return fmt.Sprint(b.LeaderEpoch, b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional(), b.LogAppendTime())
		}
		require.Equal(t, identity(before), identity(after))
	}
}

type exhaustedMemory struct{ handler.ElasticMemory }

func (exhaustedMemory) TryReserve(context.Context, int64) (bool, error) { return false, nil }

func TestBatchThatCannotBeTrimmedIsSentWhole(t *testing.T) {
	intact := recordtest.Values("a", "b", "c").Bytes()
	damaged := slices.Clone(intact)
	damaged[len(damaged)-2]++
	second := []window.Delivered{{Range: window.Range{First: 1, Last: 1}}}
	for name, c := range map[string]struct {
		batch  []byte
		memory handler.ElasticMemory
	}{
		"no memory":      {intact, exhaustedMemory{}},
		"wrong checksum": {damaged, handler.Call{}.ElasticMemory()},
	} {
		trimmer := trimmer{memory: workMemory{budget: c.memory}}
		require.Equal(t, c.batch, trimmer.trim(t.Context(), slices.Clone(c.batch), second), name)
	}
}
