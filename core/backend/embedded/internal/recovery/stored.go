package recovery

import (
	"cmp"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
)

// storedPartition collects what the metadata store and the directory listing say about one
// partition. It is the input of that partition's recovery.
type storedPartition struct {
	p      *partition.Log
	dir    *volume.Dir
	state  *schema.Checkpoint
	sealed map[int64]schema.Extent // by base offset
	// generations has, by base offset, the generation (the number of rewrites) of each segment that
	// compaction wrote. These segments are also in the field sealed, which describes all segments
	// that are no longer written to.
	generations map[int64]uint32
	start       int64                 // log start that DeleteRecords has set
	lostStart   schema.LostStart      // as an earlier recovery has found it
	txns        *schema.TxnCheckpoint // nil if the log has never had a transactional batch

	present  []schema.SegmentID        // the files in the directory
	torn     []string                  // the paths of its torn files there
	obsolete map[schema.SegmentID]bool // files that are marked for deletion
	// chosenBases has the base offsets of the files that chooseFiles has selected, in order.
	// substitute is true for a base offset whose file is a fallback, because the file that the
	// metadata names is missing.
	chosenBases []int64
	substitute  map[int64]bool
}

// loadedKeys lists the kinds of per-partition metadata keys that are read at startup, with the
// length of each kind in bytes. The order matters: decodeKey adds each schema.KeyAborted entry to the
// checkpoint that schema.KeyTransactions has created.
var loadedKeys = []struct {
	kind byte
	size int
}{
	{schema.KeyState, schema.PartitionKeySize}, {schema.KeyStart, schema.PartitionKeySize}, {schema.KeySegment, schema.NumberKeySize}, {schema.KeyCompacted, schema.NumberKeySize},
	{schema.KeyCompactedBelow, schema.PartitionKeySize}, {schema.KeyTransactions, schema.PartitionKeySize}, {schema.KeyAborted, schema.NumberKeySize}, {schema.KeyDropped, schema.NumberKeySize},
	{schema.KeyLostStart, schema.PartitionKeySize},
}

// decodeKey decodes a key of one of the kinds in loadedKeys, and its value, into f.
func (f *storedPartition) decodeKey(key, value []byte) (err error) {
	switch key[0] {
	case schema.KeyState:
		f.state = new(schema.Checkpoint)
		*f.state, err = schema.DecodeCheckpoint(value)
	case schema.KeyStart:
		f.start, err = schema.DecodeStart(value)
	case schema.KeyLostStart:
		f.lostStart, err = schema.DecodeLostStart(value)
	case schema.KeySegment:
		f.sealed[schema.LastNumber(key)], err = schema.DecodeExtent(value)
	case schema.KeyCompacted:
		var v schema.Compacted
		v, err = schema.DecodeCompacted(value)
		f.sealed[schema.LastNumber(key)], f.generations[schema.LastNumber(key)] = v.Extent, v.Generation
	case schema.KeyCompactedBelow:
		f.p.Compaction.Below, err = schema.DecodeCompactedBelow(value)
		f.p.Compaction.Examined.Store(f.p.Compaction.Below)
	case schema.KeyTransactions:
		f.txns, err = schema.DecodeTxnCheckpoint(value)
		f.txns.Producers = txnindex.WithoutFinished(f.txns.Producers) // those are read when they are needed
	case schema.KeyAborted:
		a := backend.AbortedTransaction{FirstOffset: schema.LastNumber(key)}
		err = schema.DecodeNumbers(value, &a.ProducerID, &a.MarkerOffset)
		if f.txns != nil {
			f.txns.Aborted = append(f.txns.Aborted, a)
		}
	case schema.KeyDropped:
		f.obsolete[schema.DroppedSegment(key)] = true
	}
	return err
}

// chooseFiles decides, during recovery, which of the files in the directory make up a partition's
// log, and stores their base offsets in f.chosenBases.
//
// Several files can have the same base offset, because each rewrite by compaction creates a file
// with a higher generation number. The metadata store names the current generation of each segment,
// and normally that file is chosen.
//
// In a backup of a running store, however, compaction may have replaced segments between the
// copying of the metadata and of the files. If the named file is missing, another generation is
// used as a substitute, even one that is marked for deletion. The oldest is preferred, because it
// is certain to be complete.
func (f *storedPartition) chooseFiles() {
	// f.present lists the files in the directory. f.generations has the metadata's generations.
	slices.SortFunc(f.present, func(a, b schema.SegmentID) int {
		return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(a.Generation, b.Generation))
	})
	// hasFile says, by base offset, whether there is a file to use for the segment.
	hasFile := map[int64]bool{}
	for _, id := range f.present {
		hasFile[id.Base] = hasFile[id.Base] || id.Generation == f.generations[id.Base] && !f.obsolete[id]
	}
	// missing holds the base offsets of the segments in the metadata that have no such file.
	missing := slices.DeleteFunc(f.recordedBases(), func(base int64) bool { return hasFile[base] })
	// needed reports whether a file begins within the offsets of a missing segment. f.sealed has the
	// end offset (next) of each segment other than the active one.
	needed := func(id schema.SegmentID) bool {
		return slices.ContainsFunc(missing, func(base int64) bool {
			return id.Base == base || base < id.Base && id.Base < f.sealed[base].Next
		})
	}
	for _, id := range f.present {
		switch {
		case f.obsolete[id] && (hasFile[id.Base] || !needed(id)): // obsolete: marked for deletion
			continue
		case !hasFile[id.Base]: // use this file as a substitute
			hasFile[id.Base] = true
			f.substitute[id.Base] = true
			f.generations[id.Base] = id.Generation
			delete(f.obsolete, id)
		case id.Generation != f.generations[id.Base]:
			f.dir.ReportStray(f.file(id), "ignoring a segment file whose compaction generation does not match the metadata")
			continue
		}
		f.chosenBases = append(f.chosenBases, id.Base)
	}
}

// recordedBases returns the base offsets of the segments in the metadata, in order.
func (f *storedPartition) recordedBases() []int64 {
	bases := slices.Collect(maps.Keys(f.sealed))
	if f.state != nil && f.state.Active >= 0 {
		bases = append(bases, f.state.Active)
	}
	slices.Sort(bases)
	return slices.Compact(bases)
}

func (f *storedPartition) file(id schema.SegmentID) string {
	return segment.Path(f.dir, f.p.ID().Partition, id)
}

// path returns the path of the chosen file for the segment with the given base offset.
func (f *storedPartition) path(base int64) string {
	return f.file(schema.SegmentID{Base: base, Generation: f.generations[base]})
}
