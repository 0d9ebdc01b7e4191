package embedded_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// mirrorStride is the distance between the records of copyUpTo.
const mirrorStride = 10

// copyUpTo continues a copy from the log end, as a run does. Each record's value starts with its offset.
func (b *box) copyUpTo(p backend.Partition, end int64) {
	for at := b.end(p); at < end; {
		offset := (at + mirrorStride - 1) / mirrorStride * mirrorStride
		raw, next := mirror.AppendGap(nil, at, offset), offset
		if offset == at {
			one := recordtest.Values(fmt.Sprintf("%-30000d", offset))
			one.BaseOffset = offset
			raw, next = mirror.AppendGap(one.Bytes(), offset+1, offset+mirrorStride), offset+mirrorStride
		}
		in := backend.Import{Partition: p, Source: "s", ExpectedEnd: at}
		for batch, rest, err := record.Parse(raw); err == nil; batch, rest, err = record.Parse(rest) {
			in.Batches = append(in.Batches, batch)
		}
		require.Equal(b, backend.Imported{Bounds: backend.Bounds{End: next}}, b.store.Import(b.Context(), []backend.Import{in})[0])
		at = next
	}
}

// A gateway on Iggy serves the messages of native clients, which have no key, in a compacted topic too.
func TestCompactedMirrorKeepsRecordsWithoutKeys(t *testing.T) {
	t.Parallel()
	b, at, p := newCompactBox(t, withoutSync(), mirror.SourceConfig, "s")
	copyNext := func(batch recordtest.Batch) {
		batch.BaseOffset = b.end(p)
		in := backend.Import{Partition: p, Source: "s", ExpectedEnd: batch.BaseOffset, Batches: []record.Batch{batch.Batch(t)}}
		require.NoError(t, b.store.Import(t.Context(), []backend.Import{in})[0].Err)
	}
	alter := func(overrides map[string]string) {
		require.NoError(t, b.store.AlterTopic(t.Context(), p.Topic, func(map[string]string) (map[string]string, error) { return overrides, nil }))
	}
	kept := func() (offsets []string) {
		b.store.Compact()
		for _, text := range left(t, b.store, p) {
			offsets = append(offsets, strings.Fields(text)[0])
		}
		return offsets
	}
	copyNext(recordtest.Values("native").At(at.ms()))
	copyNext(pairs(at.ms(), "a=1", "a=2"))
	roll(at)
	copyNext(recordtest.Values("native").At(at.ms()))
	require.Equal(t, []string{"0", "2", "3"}, kept())

	alter(map[string]string{"cleanup.policy": "compact"}) // the promotion
	alter(map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1000"})
	b.close()
	b.open()
	put(b, p, pairs(at.ms(), "a=3"))
	roll(at)
	put(b, p, pairs(at.ms(), "b=1"))
	require.Equal(t, []string{"0", "3", "4", "5"}, kept())
}

// A power failure may shorten a mirror, and the copy continues from its end. A promoted topic
// cannot be copied again, so it must lose nothing.
func TestMirrorAfterPowerFailures(t *testing.T) {
	t.Parallel()
	const end = 100 * mirrorStride
	for _, sync := range []bool{false, true} {
		cfg := withoutSync()
		cfg.Sync = sync
		b := newBox(t, nil, cfg)
		topic, err := b.store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1, Overrides: map[string]string{
			mirror.SourceConfig: "s", "segment.bytes": "1048576",
		}})
		require.NoError(t, err)
		p := backend.Partition{Topic: topic.ID}
		powerFailure := func(percent int) {
			b.opts.BootID = func() string { return fmt.Sprint("boot ", percent) }
			b.lose(percent)
		}
		for i, percent := range []int{1, 50, 90} {
			b.copyUpTo(p, int64(i+1)*end/4)
			powerFailure(percent)
		}
		b.copyUpTo(p, end)
		require.NoError(t, b.store.AlterTopic(t.Context(), topic.ID, func(map[string]string) (map[string]string, error) { return nil, nil }))
		powerFailure(0)

		require.EqualValues(t, end, b.end(p))
		for offset := int64(0); offset < end; offset += mirrorStride {
			read, _, err := b.store.Read(t.Context(), backend.Read{Partition: p, Offset: offset, AtLeastOne: true})
			require.NoError(t, err)
			records := backendtest.Records(t, read)
			require.Len(t, records, 1)
			require.Equal(t, fmt.Sprintf("%-30000d", offset), string(records[0].Value))
		}
		require.ErrorIs(t, b.store.Import(t.Context(), []backend.Import{{Partition: p, Source: "s", ExpectedEnd: end}})[0].Err, backend.ErrNotMirror)
	}
}

// A mirror has no retention, so only its source's log start offset can free a full disk.
func TestMirrorOnFullDiskFollowsTheLogStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := boxOn(t, newSmallDisk(40<<20))
		topic, err := b.store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1, Overrides: map[string]string{mirror.SourceConfig: "s"}})
		require.NoError(t, err)
		p, large := backend.Partition{Topic: topic.ID}, recordtest.Values(strings.Repeat("x", 1<<20))
		importNext := func(logStart int64) error {
			large.BaseOffset = b.end(p)
			in := backend.Import{Partition: p, Source: "s", ExpectedEnd: large.BaseOffset, LogStart: logStart, Batches: []record.Batch{large.Batch(t)}}
			return b.store.Import(t.Context(), []backend.Import{in})[0].Err
		}
		for importNext(0) == nil {
		}
		require.ErrorIs(t, importNext(b.end(p)), backend.ErrStorage)
		time.Sleep(time.Minute)
		require.NoError(t, importNext(0))
	})
}
