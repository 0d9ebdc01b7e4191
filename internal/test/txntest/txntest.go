// Package txntest helps tests write transactions to a backend and read them back.
package txntest

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Of returns a backend's transactions, which it must have.
func Of(t testing.TB, b backend.Backend) backend.Transactions {
	t.Helper()
	require.True(t, b.Transactional(), "the backend has no transactions")
	return b
}

// Append guards a producer's batch and appends it as part of a transaction.
func Append(t testing.TB, b backend.Backend, p backend.Partition, batch recordtest.Batch) backend.Appended {
	t.Helper()
	guard, err := Of(t, b).GuardAppend(t.Context(), backend.TransactionalWrite{
		Partition: p, ProducerID: batch.ProducerID, ProducerEpoch: batch.ProducerEpoch, BaseSequence: batch.BaseSequence,
	})
	if err != nil {
		return backend.Appended{Err: err}
	}
	return b.Append(t.Context(), []backend.Append{{Partition: p, Batch: batch.Transactional().Batch(t), Guard: guard}})[0]
}

// End writes one marker.
func End(t testing.TB, b backend.Backend, m backend.Marker) error {
	t.Helper()
	errs := Of(t, b).WriteMarkers(t.Context(), []backend.Marker{m})
	require.Len(t, errs, 1)
	return errs[0]
}

// Stable returns the decided part of a partition.
func Stable(t testing.TB, b backend.Backend, p backend.Partition) backend.Stable {
	t.Helper()
	stable, err := Of(t, b).Stable(t.Context(), p)
	require.NoError(t, err)
	return stable
}

// Consume reads a partition from its start to its last stable offset, up to maxBytes at a
// time, and returns the values that a read_committed consumer gets.
func Consume(t testing.TB, b backend.Backend, p backend.Partition, maxBytes int) (values []string) {
	t.Helper()
	for offset := Stable(t, b, p).Start; ; {
		stable := Stable(t, b, p)
		if offset >= stable.LastStable {
			return values
		}
		read, _, err := b.Read(t.Context(), backend.Read{Partition: p, Offset: offset, MaxBytes: maxBytes, AtLeastOne: true})
		require.NoError(t, err)
		batches, aborted := stable.Committed(read)
		got, next := Filter(t, offset, batches, aborted)
		require.Greater(t, next, offset, "no progress below the last stable offset %d", stable.LastStable)
		values, offset = append(values, got...), next
	}
}

// Filter processes one fetch response as Kafka's consumers do. It returns the values from
// an offset on that are not aborted, and the next offset. Like a client, it does not use
// the marker offsets in aborted.
func Filter(t testing.TB, offset int64, batches []byte, aborted []backend.AbortedTransaction) (values []string, next int64) {
	t.Helper()
	skipping, pending := map[int64]bool{}, slices.Clone(aborted)
	for next = offset; len(batches) > 0; {
		b, rest, err := record.Parse(batches)
		require.NoError(t, err)
		batches, next = rest, b.LastOffset()+1
		pending = slices.DeleteFunc(pending, func(a backend.AbortedTransaction) bool {
			started := a.FirstOffset <= b.LastOffset()
			skipping[a.ProducerID] = skipping[a.ProducerID] || started
			return started
		})
		if m, ok := b.Marker(); ok && !m.Commit {
			delete(skipping, b.ProducerID)
		}
		if b.Control() || b.Transactional() && skipping[b.ProducerID] {
			continue
		}
		require.NoError(t, b.Read(t.Context(), math.MaxInt32, func(r *record.Record) error {
			if b.BaseOffset+int64(r.OffsetDelta) >= offset {
				values = append(values, string(r.Value))
			}
			return nil
		}))
	}
	return values, next
}

// Commands returns commands for scenario files. All act on partition 0.
//
//	transactional topic=a producer=7 [epoch=0] [sequence=0] [time=MS] values=(a,b)
//	commit topic=a producer=7 [epoch=0]
//	abort topic=a producer=7 [epoch=0]
//	stable topic=a
func Commands(b backend.Backend) map[string]func(*testing.T, *datadriven.TestData) string {
	partition := func(t *testing.T, d *datadriven.TestData) backend.Partition {
		var name string
		d.ScanArgs(t, "topic", &name)
		topic, err := b.Topic(t.Context(), name)
		require.NoError(t, err)
		return backend.Partition{Topic: topic.ID}
	}
	producer := func(t *testing.T, d *datadriven.TestData) (id int64, epoch int16) {
		d.ScanArgs(t, "producer", &id)
		d.MaybeScanArgs(t, "epoch", &epoch)
		return id, epoch
	}
	end := func(t *testing.T, d *datadriven.TestData) string {
		m := backend.Marker{Partition: partition(t, d), Commit: d.Cmd == "commit"}
		m.ProducerID, m.ProducerEpoch = producer(t, d)
		require.NoError(t, End(t, b, m))
		return "ok"
	}
	return map[string]func(*testing.T, *datadriven.TestData) string{
		"commit": end, "abort": end,
		"transactional": func(t *testing.T, d *datadriven.TestData) string {
			values, _ := d.Arg("values")
			batch, ms := recordtest.Values(values.Vals...), recordtest.Time
			batch.ProducerID, batch.ProducerEpoch = producer(t, d)
			batch.BaseSequence = 0
			d.MaybeScanArgs(t, "sequence", &batch.BaseSequence)
			d.MaybeScanArgs(t, "time", &ms)
			got := Append(t, b, partition(t, d), batch.At(ms))
			require.NoError(t, got.Err)
			return fmt.Sprint("offset ", got.BaseOffset)
		},
		"stable": func(t *testing.T, d *datadriven.TestData) string {
			p := partition(t, d)
			s := Stable(t, b, p)
			return fmt.Sprintf("last stable offset %d, end %d, committed %v", s.LastStable, s.End, Consume(t, b, p, 1<<20))
		},
	}
}
