package partition

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/reclaim"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// compactHourly runs rounds of one cleaner on partition 0, each after an hour of virtual time.
func compactHourly(t *testing.T, f *txnFakes, rounds int) {
	c := cleaner.New(cleaner.Options{MaxKeys: 100, MaxStateBytes: 1 << 20, Now: time.Now, Log: f.Logger})
	for range rounds {
		time.Sleep(time.Hour)
		c.Round(t.Context(), []cleaner.Partition{{
			ID: f.id(0), Log: f.part(0).ForCleaner(), Settings: func() cleaner.Settings { return cleaner.Settings{Config: f.topic.Config} },
		}})
	}
}

func TestCompactionFiltersBatches(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		for _, keys := range []string{"ab", "acd", "be", "c"} {
			var b []recordtest.Record
			for _, key := range strings.Split(keys, "") {
				b = append(b, recordtest.Record{Key: []byte(key), Value: []byte(key)})
			}
			require.NoError(t, f.append(0, recordtest.New(b...).Compressed(record.LZ4)).Err)
			f.writes.write(0, natives("native"))
		}
		require.Len(t, f.consume(0, 0, manyBytes), 8)
		compactHourly(t, f, 1)
		f.requireLog("2=a 4=d 5=b 6=e 7=c")
		require.Equal(t, "4=d 5=b 6=e 7=c", f.consumed(3))
		found, err := f.FindTime(t.Context(), f.id(0), 0)
		require.NoError(t, err)
		require.EqualValues(t, 2, found.Offset)
		require.ErrorIs(t, f.part(0).segments.Delete(t.Context(), cleaner.Sample{Count: 1}, nil), reclaim.ErrNativeMessages)
	}, configured("cleanup.policy", "compact", "segment.ms", "1000"))
}

// librdkafka's position would otherwise never reach the end of a log whose last records are hidden.
func TestCompactedBatchEndsWithItsLastVisibleRecord(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		batch := recordtest.New(recordtest.Record{Key: []byte("a"), Value: []byte("a")}, recordtest.Record{Key: []byte("b")}, recordtest.Record{Key: []byte("c")})
		require.NoError(t, f.append(0, batch.Compressed(record.Gzip)).Err)
		compactHourly(t, f, 3) // tombstones are hidden after their retention
		f.requireLog("0=a")

		read := func(offset int64) []byte {
			batches, _, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), Offset: offset, MaxBytes: manyBytes})
			require.NoError(t, err)
			return batches
		}
		visible, rest, err := record.Parse(read(0))
		require.NoError(t, err)
		require.Empty(t, rest)
		require.True(t, visible.ValidCRC())
		require.Zero(t, visible.LastOffset())
		require.Equal(t, message.AppendGap(nil, 1, 2), read(1))
	}, configured("cleanup.policy", "compact", "segment.ms", "1000", "delete.retention.ms", "1000"))
}

func TestRetentionAndDeleteRecordsInBatches(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		for i := range 4 {
			require.NoError(t, f.append(0, recordtest.Values("x", "y").At(recordtest.Time+int64(i))).Err)
			time.Sleep(time.Minute)
		}
		start, err := f.DeleteRecords(t.Context(), f.id(0), 3)
		require.NoError(t, err)
		require.EqualValues(t, 3, start)
		f.requireLog("3=y 4=x 5=y 6=x 7=y")
		found, err := f.FindTime(t.Context(), f.id(0), recordtest.Time)
		require.NoError(t, err)
		require.Equal(t, backend.Found{Offset: 3, Timestamp: recordtest.Time + 1}, found)

		log := f.part(0).ForRetention()
		positions, err := log.Bounds(t.Context())
		require.NoError(t, err)
		require.Equal(t, backend.Bounds{Start: 1, End: 4}, positions)
		young, err := log.AppendedSince(t.Context(), time.Now().Add(-150*time.Second).UnixMilli())
		require.NoError(t, err)
		require.NoError(t, log.DeleteBefore(t.Context(), young))
		f.requireLog("4=x 5=y 6=x 7=y")

		f.records.change(0, func(l *fakeLog) { l.first = 3 }) // Iggy's cleaner
		f.part(0).cache.Clear()
		_, b, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), Offset: 4, MaxBytes: manyBytes})
		require.ErrorIs(t, err, backend.ErrOffsetOutOfRange)
		require.Equal(t, backend.Bounds{Start: 6, End: 8}, b)
		f.records.change(0, func(l *fakeLog) { l.first = 4 })
		f.again()
		require.Equal(t, backend.Bounds{Start: 8, End: 8}, f.bounds(0), "the checkpoint has the offset")
		require.EqualValues(t, 8, f.append(0, recordtest.Values("z")).BaseOffset)
	})
}

// Compaction does not hide the offsets of a gap, because they have no records.
func TestGapInACompactedLogTakesOneRead(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		put := func(key, value string) int64 {
			appended := f.append(0, recordtest.New(recordtest.Record{Key: []byte(key), Value: []byte(value)}))
			require.NoError(t, appended.Err)
			return appended.BaseOffset
		}
		put("a", "kept")
		put("b", "damaged")
		f.kill()
		f.damage(1)
		f.requireReadable(1, false)
		f.acceptLoss()
		for range 2 {
			put("c", "old")
			last := put("c", "new")
			compactHourly(t, f, 1)
			f.records.polls()
			batches, _, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), Offset: 1, MaxBytes: manyBytes})
			require.NoError(t, err)
			require.Less(t, len(f.records.polls()), 10)
			first, _, err := record.Parse(batches)
			require.NoError(t, err)
			require.Equal(t, last, first.BaseOffset)
			f.requireLog(fmt.Sprintf("0=kept %d=new", last))
		}
	}, withFences, configured("cleanup.policy", "compact", "segment.ms", "1000"))
}
