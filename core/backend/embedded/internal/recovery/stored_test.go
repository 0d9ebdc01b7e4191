package recovery

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/durability"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/producers"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newStored() *storedPartition {
	dir := volume.New(disktest.New(), "/data", zap.NewNop(), time.Time{})
	dir.CollectProblems()
	deps := &partition.Deps{Dir: dir, Mode: &durability.Synced{}, Producers: &producers.Deps{}}
	return &storedPartition{
		p: partition.NewTopic(deps, &backend.Topic{Partitions: 1}).Logs()[0], dir: dir,
		sealed: map[int64]schema.Extent{}, generations: map[int64]uint32{},
		obsolete: map[schema.SegmentID]bool{}, substitute: map[int64]bool{},
	}
}

func file(base int64, generation uint32) schema.SegmentID {
	return schema.SegmentID{Base: base, Generation: generation}
}

// The metadata has one segment, of generation 1 and with the offsets from 10 to 19.
func TestChoiceOfFiles(t *testing.T) {
	type files = []schema.SegmentID
	for name, c := range map[string]struct {
		present, marked         files
		chosen, deleted, strays files
		substituted             bool
	}{
		"the named file, and those that it has replaced": {
			present: files{file(15, 0), file(10, 1), file(10, 0)}, marked: files{file(10, 0), file(15, 0)},
			chosen: files{file(10, 1)}, deleted: files{file(10, 0), file(15, 0)},
		},
		"the named file, and other generations without a marker": {
			present: files{file(10, 2), file(10, 1), file(10, 0)},
			chosen:  files{file(10, 1)}, strays: files{file(10, 0), file(10, 2)},
		},
		"only the replaced files, among others with a marker": {
			present: files{file(20, 0), file(15, 0), file(10, 0), file(5, 0)}, marked: files{file(5, 0), file(10, 0), file(15, 0), file(20, 0)},
			chosen: files{file(10, 0), file(15, 0)}, deleted: files{file(5, 0), file(20, 0)}, substituted: true,
		},
		"an earlier and a later generation": {
			present: files{file(10, 2), file(10, 0)}, marked: files{file(10, 0), file(10, 2)},
			chosen: files{file(10, 0)}, deleted: files{file(10, 2)}, substituted: true,
		},
		"the named file with a marker": {
			present: files{file(10, 1)}, marked: files{file(10, 1)},
			chosen: files{file(10, 1)}, substituted: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newStored()
			f.sealed[10] = schema.Extent{Next: 20}
			f.generations[10] = 1
			f.present = c.present
			for _, id := range c.marked {
				f.obsolete[id] = true
			}
			f.chooseFiles()

			var chosen files
			for _, base := range f.chosenBases {
				chosen = append(chosen, file(base, f.generations[base]))
			}
			require.Equal(t, c.chosen, chosen)
			require.ElementsMatch(t, c.deleted, slices.Collect(maps.Keys(f.obsolete)))
			require.Equal(t, c.substituted, f.substitute[10])
			problems := f.dir.Problems()
			require.Len(t, problems, len(c.strays))
			for i, id := range c.strays {
				require.Equal(t, f.file(id), problems[i].Path)
			}
		})
	}
}

func TestRecordedSegmentsIncludeTheActiveOneOnce(t *testing.T) {
	for active, want := range map[int64][]int64{-1: {3, 6}, 0: {0, 3, 6}, 3: {3, 6}} {
		f := newStored()
		f.sealed = map[int64]schema.Extent{3: {}, 6: {}}
		f.state = &schema.Checkpoint{Active: active}
		require.Equal(t, want, f.recordedBases())
	}
}

func TestMalformedValuesAreErrors(t *testing.T) {
	for _, k := range loadedKeys {
		f := newStored()
		err := f.decodeKey(f.p.ID().NumberKey(k.kind, 0)[:k.size], []byte{1, 0xff})
		if k.kind != schema.KeyDropped { // it has no value
			require.ErrorIs(t, err, schema.ErrBadValue, "kind %c", k.kind)
		}
	}
}

func TestAbortedTransactionWithoutAnIndexIsIgnored(t *testing.T) {
	f := newStored()
	require.NoError(t, f.decodeKey(f.p.ID().NumberKey(schema.KeyAborted, 0), schema.AppendNumbers(nil, 7, 1)))
	require.Nil(t, f.txns)
}

func TestCompactionResumesWhereItHasEnded(t *testing.T) {
	f := newStored()
	require.NoError(t, f.decodeKey(f.p.ID().Key(schema.KeyCompactedBelow), schema.EncodeCompactedBelow(6)))
	require.EqualValues(t, 6, f.p.Compaction.Below)
}

// A clean shutdown of 1.0.0-rc.8 has listed them, but each has a key of its own.
func TestFinishedProducersAreNotLoaded(t *testing.T) {
	var index txnindex.Index
	index.Apply(new(record.Marker{ProducerID: 7}.Batch(0)), 0)
	saved := schema.TxnCheckpoint{Producers: index.AppendProducers(nil)}
	require.NotEmpty(t, saved.Producers)
	f := newStored()
	require.NoError(t, f.decodeKey(f.p.ID().Key(schema.KeyTransactions), saved.Encode()))
	require.Empty(t, f.txns.Producers)
}
