package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

func checkpointed(f *fakes) { f.opts.checkpointInterval = 5 * time.Second }

func (f *txnFakes) expireAll() { f.records.change(0, func(l *fakeLog) { l.first = l.last + 1 }) }

func (f *txnFakes) savedProducers() int { return f.Journal.Keys(metastore.ProducerPrefix(f.id(0))) }

func (f *txnFakes) requireDuplicate(offset int64, got backend.Appended) {
	f.Helper()
	require.NoError(f, got.Err)
	require.True(f, got.Duplicate)
	require.Equal(f, offset, got.BaseOffset)
}

func TestRetryAfterRetentionIsADuplicate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		configs []string
		leave   func(*txnFakes)
	}{
		"expired while stopped": {[]string{"retention.ms", "60000"}, (*txnFakes).again},
		"evicted while stopped": {[]string{"retention.bytes", "1000000"}, (*txnFakes).again},
		"expired after a kill":  {[]string{"retention.ms", "60000"}, func(f *txnFakes) { time.Sleep(20 * time.Second) }},
		"trimmed before a kill": {nil, func(f *txnFakes) {
			_, err := f.DeleteRecords(f.Context(), f.id(0), 4)
			require.NoError(f, err)
			time.Sleep(2 * time.Second)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			eachFormat(t, func(t *testing.T, f *txnFakes) {
				f.appendPairs(2)
				c.leave(f)
				f.expireAll()
				for range 2 {
					f.kill()
					f.requireDuplicate(0, f.append(0, pair(0)))
					f.requireDuplicate(2, f.append(0, pair(1)))
				}
				require.NoError(t, f.append(0, pair(7)).Err, "batches that were not saved may have expired too")
				require.ErrorIs(t, f.append(0, pair(9)).Err, backend.ErrOutOfOrderSequence)
				require.NoError(t, f.append(0, by(2, 5, "unknown")).Err)
				f.kill()
				f.requireDuplicate(2, f.append(0, pair(1)))

				f.ahead.Add(int64(25 * time.Hour))
				time.Sleep(2 * time.Second)
				require.Zero(t, f.savedProducers())
			}, checkpointed, configured(c.configs...))
		})
	}
}

func TestUsualProducersAreNotSaved(t *testing.T) {
	t.Parallel()
	for retention, pause := range map[string]time.Duration{"604800000": time.Minute, "60000": 10 * time.Second} {
		t.Run(retention, func(t *testing.T) {
			batchTest(t, func(t *testing.T, f *txnFakes) {
				for i := range 10 {
					require.NoError(t, f.append(0, pair(i)).Err)
					time.Sleep(pause)
				}
				require.Zero(t, f.savedProducers())
			}, checkpointed, configured("retention.ms", retention))
		})
	}
}

// storedProducer is version 1 of the format. It must stay readable.
const storedProducer = `{"id":1,"epoch":0,"seen":946684800000,"sent":[[0,1,0],[2,3,2]]}`

func TestLostBatchIsNoDuplicate(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		f.appendPairs(2)
		f.again()
		key := metastore.ProducerKey(f.id(0), 1)
		value, _ := f.Journal.Get(key)
		require.Equal(t, storedProducer, string(value))
		require.Error(t, metastore.CheckFormat(key, []byte("v2:"+storedProducer)))
		f.loseLast(1)
		f.acceptLoss()
		require.Zero(t, f.savedProducers())
		require.Equal(t, storedAt(2), f.append(0, pair(1)))
	}, configured("retention.ms", "60000"))
}

func TestLeavingSavesMoreProducersThanOneRoundHolds(t *testing.T) {
	t.Parallel()
	const partitions, producers = 3, maxProducerChanges/3 + 1
	f := newWriterFakes(t, partitions, configured("retention.bytes", "1000000000"))
	for id := range int64(producers) {
		var batches []backend.Append
		for index := range int32(partitions) {
			batches = append(batches, backend.Append{Partition: f.id(index), Batch: by(id, 0, "v").Batch(t)})
		}
		for _, appended := range f.Append(t.Context(), batches) {
			require.NoError(t, appended.Err)
		}
	}
	f.again()
	for index := range int32(partitions) {
		require.Equal(t, producers, f.Journal.Keys(metastore.ProducerPrefix(f.id(index))))
	}
}
