package embedded_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// consume reads a log like a consumer that seeks past each unreadable offset.
func consume(b *box, p backend.Partition) (records []backendtest.Record, unreadable []int64) {
	bounds, err := b.store.Bounds(b.Context(), p)
	require.NoError(b, err)
	for at := bounds.Start; at < bounds.End; {
		data, _, err := b.store.Read(b.Context(), backend.Read{Partition: p, Offset: at, MaxBytes: 100_000, AtLeastOne: true})
		if err != nil {
			require.ErrorIs(b, err, backend.ErrStorage)
			unreadable, at = append(unreadable, at), at+1
			continue
		}
		batches := split(b, data)
		require.NotEmpty(b, batches, "offset %d of %v", at, bounds)
		for _, batch := range batches {
			require.True(b, batch.ValidCRC())
			require.GreaterOrEqual(b, batch.LastOffset(), at)
			if at = batch.LastOffset() + 1; batch.Count > 0 {
				records = append(records, backendtest.Records(b, batch.Bytes)...)
			}
		}
	}
	return records, unreadable
}

// repair checks that Verify changes nothing and predicts what Repair does, and
// that Repair leaves no problem.
func repair(b *box) embedded.Report {
	b.close()
	b.opts.FS = b.fs
	before := contents(b, b.fs, "/data")
	plan, err := embedded.Verify(b.Context(), b.cfg, b.opts)
	require.NoError(b, err)
	after := contents(b, b.fs, "/data")
	delete(before, "/data/LOCK")
	delete(after, "/data/LOCK")
	require.Equal(b, before, after)

	done, err := embedded.Repair(b.Context(), b.cfg, b.opts)
	require.NoError(b, err)
	plan.Quarantine = done.Quarantine
	require.Equal(b, plan, done)

	left, err := embedded.Verify(b.Context(), b.cfg, b.opts)
	require.NoError(b, err)
	require.Empty(b, left.Problems)
	require.Equal(b, done.Records, left.Records)
	b.open()
	return done
}

// numbered is a value that names its offset, in a batch of 1,000 bytes.
func numbered(offset int64) string { return fmt.Sprintf("%0930d", offset) }

func TestDamageInsideSegment(t *testing.T) {
	t.Parallel()
	const size, count = 1000, 100
	require.Len(t, recordtest.Values(numbered(0)).Bytes(), size)
	flip := func(pos int, mask byte) func([]byte) { return func(b []byte) { b[pos] ^= mask } }
	for name, c := range map[string]struct {
		change func([]byte)
		lost   []int64
	}{
		"zeroed block":       {func(b []byte) { clear(b[40960:][:4096]) }, []int64{40, 41, 42, 43, 44, 45}},
		"zeroed first block": {func(b []byte) { clear(b[:4096]) }, []int64{0, 1, 2, 3, 4}},
		"record":             {flip(50*size+500, 1), []int64{50}},
		"higher base offset": {flip(50*size+7, 1), []int64{50}},
		"lower base offset":  {flip(50*size+7, 2), []int64{50}},
		"length":             {flip(50*size+11, 1), []int64{50}},
		"length beyond file": {flip(50*size+8, 1), []int64{50}},
		"last offset":        {flip(50*size+26, 4), []int64{50}},
		"indexed batch":      {flip(66*size+16, 1), []int64{66}},
		"two places":         {func(b []byte) { b[10*size+99]++; b[90*size+99]++ }, []int64{10, 90}},
		"last batch":         {flip(count*size-1, 1), []int64{99}},
	} {
		for _, killed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/killed=%v", name, killed), func(t *testing.T) {
				t.Parallel()
				b := newBox(t, nil, withoutSync())
				p := newTopic(b, "t")
				for i := range int64(count) {
					require.NoError(t, appendOne(b.store, p, recordtest.Values(numbered(i))).Err)
				}
				if killed {
					b.fs = crashed(b.fs.(*vfs.MemFS), 100, 1)
				}
				b.close()
				file := segmentPath(b, p, "0")
				edit(t, b.fs, file, func(data []byte) []byte { c.change(data); return data })
				damaged := contents(t, b.fs, "/data")[file]
				logs := watchLog(b)
				b.open()
				check := func(wantUnreadable []int64) {
					records, unreadable := consume(b, p)
					require.Equal(t, wantUnreadable, unreadable)
					require.Len(t, records, count-len(c.lost))
					for _, r := range records {
						require.Equal(t, numbered(r.Offset), string(r.Value))
					}
				}
				if killed && name == "last batch" { // the log ends before it
					check(nil)
					require.Equal(t, 1, logs.FilterMessageSnippet("end of a segment file is damaged").Len())
					require.Len(t, contents(t, b.fs, "/data/quarantine"), 1)
					require.Empty(t, repair(b).Problems)
					return
				}
				check(c.lost)
				require.Equal(t, 1, logs.FilterMessageSnippet("storage repair").Len())

				report := repair(b)
				require.Contains(t, report.Problems[0].Description, fmt.Sprintf("(offsets %d to ", c.lost[0]))
				require.Equal(t, map[string][]byte{report.Quarantine + strings.TrimPrefix(file, "/data"): damaged}, contents(t, b.fs, report.Quarantine))
				check(nil)
				require.EqualValues(t, count, appendOne(b.store, p, recordtest.Values("x")).BaseOffset)
			})
		}
	}
}

// A record can contain a whole batch. After a torn write, recovery must not
// mistake it for a real one.
func TestBatchInsideTornBatch(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := fill(b)
	inner := recordtest.Values("forged").Bytes()
	binary.BigEndian.PutUint64(inner, 21)
	require.NoError(t, appendOne(b.store, p, recordtest.Values(string(inner)+"padding")).Err)
	crashWith(b, segmentPath(b, p, "0"), func(data []byte) []byte { return data[:len(data)-3] })
	records, unreadable := consume(b, p)
	require.Len(t, records, 20)
	require.Empty(t, unreadable)
	require.Empty(t, repair(b).Problems)
}

func TestRepairMetadata(t *testing.T) {
	t.Parallel()
	eachMetadataDamage(t, func(t *testing.T, b *box, wantNamed int) {
		damaged := contents(t, b.fs, "/data/meta")
		report := repair(b)
		for name, data := range contents(t, b.fs, report.Quarantine) {
			require.True(t, bytes.Equal(damaged["/data"+strings.TrimPrefix(name, report.Quarantine)], data), name)
		}
		require.Len(t, contents(t, b.fs, report.Quarantine), len(damaged))
		require.Equal(t, strings.Contains(t.Name(), "a_bit"), strings.Contains(report.Problems[0].Action, "loses nothing"))

		topics, err := b.store.AllTopics(t.Context())
		require.NoError(t, err)
		require.Len(t, topics, 10)
		named := 0
		for _, topic := range topics {
			require.Len(t, readLog(t, b.store, backend.Partition{Topic: topic.ID}), 1)
			if topic.Name != "recovered-"+topic.ID.String() {
				named++
			}
		}
		require.Equal(t, wantNamed, named)
	})
}

func TestRepairWithoutMetadata(t *testing.T) {
	t.Parallel()
	b := tenTopics(t, false)
	require.NoError(t, b.fs.RemoveAll("/data/meta"))
	require.EqualValues(t, 10, repair(b).Records)
	id, err := b.store.NewProducerID(t.Context())
	require.NoError(t, err)
	require.Greater(t, id, int64(1<<32), "producers may still use the lost IDs")
}

func TestRepairSetsOrphansAside(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := fill(b)
	_, err := embedded.Verify(t.Context(), b.cfg, b.opts)
	require.ErrorContains(t, err, "in use by another gateway")
	orphan := "/topics/" + uuid.NewString() + "/0-00000000000000000000.log"
	require.NoError(t, b.fs.MkdirAll(b.fs.PathDir("/data"+orphan), 0o700))
	require.NoError(t, vfs.Copy(b.fs, segmentPath(b, p, "0"), "/data"+orphan))
	report := repair(b)
	require.Len(t, report.Problems, 1)
	require.Contains(t, contents(t, b.fs, report.Quarantine), report.Quarantine+orphan)
	require.Len(t, readLog(t, b.store, p), 20)
}

// Consumers learn from the leader epoch where a restored or repaired log diverges.
func TestEpochAfterLoss(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		harm func(*box, backend.Partition)
		end  int64 // of the last epoch before the loss
	}{
		"lost tail": {func(b *box, p backend.Partition) {
			edit(b, b.fs, segmentPath(b, p, "2"), func(data []byte) []byte { return data[:0] })
			b.open()
		}, 2},
		"repaired segment": {func(b *box, p backend.Partition) {
			edit(b, b.fs, segmentPath(b, p, "1"), func(data []byte) []byte { clear(data); return data })
			repair(b)
		}, 3},
		"rebuilt metadata": {func(b *box, _ backend.Partition) {
			require.NoError(b, b.fs.Remove(metaFile(b, "MANIFEST")))
			repair(b)
		}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBox(t, nil, withoutSync())
			p, big := newTopic(b, "t", "segment.bytes", "1048576"), recordtest.Values(strings.Repeat("x", 600_000))
			require.NoError(t, appendOne(b.store, p, big).Err)
			b.reopen()
			epoch := b.store.LeaderEpoch(p.Topic)
			for range 2 {
				require.NoError(t, appendOne(b.store, p, big).Err)
			}
			b.close()
			c.harm(b, p)
			require.Greater(t, b.store.LeaderEpoch(p.Topic), epoch)
			require.NoError(t, appendOne(b.store, p, big).Err)
			for asked, want := range map[int32]int64{0: 1, epoch: c.end} {
				end, err := b.store.EpochEnd(t.Context(), p, asked)
				require.NoError(t, err)
				require.Equal(t, backend.EpochEnd{Epoch: asked, Offset: want}, end)
			}
		})
	}
}
