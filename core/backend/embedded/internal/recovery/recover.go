package recovery

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/producers"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
)

// recovery reconciles one partition's metadata with its segment files. Its input is the storedPartition, of which this
// file uses above all:
//
//   - state, the checkpoint. Its Active is the base offset of the segment that was getting appends, or -1.
//   - start, the log start offset that DeleteRecords has set.
//   - chosenBases, the base offsets of the files to load. A file is a substitute if the one that the metadata names is
//     missing, and another version of that segment was chosen. The metadata then does not describe it.
type recovery struct {
	*Deps
	*storedPartition

	// How the previous process ended, and how this one stores. These do not change.

	// visibleIsDurable is set with storage.sync, where consumers see only synced records; see durability.Mode.
	visibleIsDurable bool
	// cleanShutdown is set if the previous process shut down cleanly.
	cleanShutdown bool
	// cacheTrusted is set if every write of the previous process is still in its file, synced or not.
	cacheTrusted bool
	// writesBack is set if the unsynced batches must be written again.
	writesBack bool

	expected int64 // the log start offset according to the metadata

	// What trustCheckpoint concludes. Metadata is trusted if recovery takes it without scanning the bytes that it describes.

	// activeTrusted is set if the whole checkpoint is trusted, including the size of the active segment.
	activeTrusted bool
	// trustedBelow is the offset below which sealed segments and index entries are trusted. It starts no higher than the
	// active segment's base. If only the synced beginning of that segment is trusted, loadSegment raises it to cover that.
	trustedBelow int64

	// changed is set by any step that rescans a file, or finds that the files differ from the metadata. finish then
	// corrects the metadata, and restore has the partition sync.
	changed bool

	// The result, which the partition gets.
	offsets   segment.Offsets
	segments  []segment.Segment
	producers *producers.State
	dirty     bool // it needs a new checkpoint
}

// run recovers the partition. A file that cannot be read takes the partition offline.
func (r *recovery) run() {
	if r.p.Err() != nil { // its files lack what the shared log could not replay
		return
	}
	r.expected = r.expectedStart()
	// Without a checkpoint, start from an empty one, so that all files are scanned.
	if r.state == nil {
		if len(r.chosenBases) == 0 && r.start == 0 && !r.lostStart.Any() {
			return
		}
		first := max(r.start, r.lostStart.To)
		if len(r.chosenBases) > 0 {
			first = r.chosenBases[0]
		}
		r.state = &schema.Checkpoint{Start: first, Next: first, Active: -1}
		r.changed = true
	}
	r.producers = producers.New(r.p.ID(), r.Producers)
	r.trustCheckpoint()
	if err := r.restore(); err != nil {
		r.Syncer.FailRecovery(r.p, err)
	}
}

// trustCheckpoint decides how much of the checkpoint to trust: step 3 of the package's outline. It trusts all of it if
// no write that it describes can have been lost, and otherwise only what is below its durable offset.
func (r *recovery) trustCheckpoint() {
	st := r.state
	r.offsets.Next, r.offsets.SyncedBelow = st.Next, st.Durable
	if r.cleanShutdown || st.Synced {
		r.offsets.SyncedBelow = st.Next
	}
	r.trustedBelow = st.Durable
	if st.Active >= 0 {
		r.trustedBelow = min(r.trustedBelow, st.Active)
	}
	if trusted := r.cleanShutdown || r.cacheTrusted || st.Synced; trusted {
		r.activeTrusted = true
		r.trustedBelow = st.Active
		if st.Active < 0 {
			r.trustedBelow = st.Next
		}
	}
}

// restore builds the log, and hands it to the partition.
func (r *recovery) restore() error {
	err := r.buildSegments()
	if err == nil {
		err = r.finish()
	}
	// A log can lose so much of its tail that it ends below the start offset that DeleteRecords has set.
	// It then continues, empty, at that offset, so that the deleted offsets are not reused.
	skipsToStart := err == nil && r.offsets.Next < r.start
	if skipsToStart {
		r.offsets = segment.Offsets{Start: r.start, HighWatermark: r.start, Next: r.start, SyncedBelow: r.offsets.SyncedBelow}
		r.dirty = true
	}
	// Even after an error, the partition gets what was found, and so reports its size.
	r.p.Restore(partition.Recovered{List: segment.NewList(r.offsets, r.segments), Producers: r.producers, LostStart: r.lostStart, Dirty: r.dirty})
	if skipsToStart {
		err = r.dropAll()
	}
	if unsynced := r.changed || !r.cleanShutdown && !r.state.Synced; err == nil && unsynced {
		return r.p.SyncRecovered()
	}
	return err
}

// dropAll deletes all segments of the restored partition.
func (r *recovery) dropAll() error {
	err := r.p.DropOldest(func(log segment.Snapshot) int { return len(log.Segments) })
	if r.Meta.Failure() != nil {
		return nil // the next recovery drops them
	}
	return err
}

// last returns the last segment so far, or nil.
func (r *recovery) last() *segment.Segment {
	if len(r.segments) == 0 {
		return nil
	}
	return &r.segments[len(r.segments)-1]
}

// buildSegments builds the partition's segment list from its files, and reports
// missing files.
func (r *recovery) buildSegments() error {
	lengths := make([]int64, len(r.chosenBases))
	modified := make([]int64, len(r.chosenBases))
	for i, base := range r.chosenBases {
		info, err := r.Dir.FS.Stat(r.path(base))
		if err != nil {
			return err
		}
		lengths[i] = info.Size()
		modified[i] = info.ModTime().UnixMilli()
	}
	for i, base := range r.chosenBases {
		g := segment.New(r.path(base), schema.SegmentID{Base: base, Generation: r.generations[base]}, r.Now().UnixMilli())
		g.Written = modified[i]
		prev := r.last()
		// Compaction can merge several segments into one. A file that begins inside the previous,
		// compacted segment is left over from such a merge. A rewritten file inside any segment is
		// a piece of it, which the size limit was writing while a backup was taken.
		overlaps := prev != nil && base < prev.Next
		if overlaps && (prev.Generation > 0 || g.Generation > 0) {
			r.Dir.ReportStray(g.Name, "ignoring a segment file that compaction has replaced")
			continue
		}
		if err := r.loadSegment(&g, lengths[i], r.nextBase(i, lengths)); err != nil {
			return err
		}
		// A file without records is of use only as the last one, and only if it can take appends.
		if g.Size == 0 && (g.Sealed || overlaps || i+1 < len(r.chosenBases)) {
			if err := r.discard(&g, lengths[i]); err != nil {
				return err
			}
			continue
		}
		if prev != nil {
			prev.Sealed = true
			// A gap behind a segment that a clean shutdown has recorded is not new, so it is not reported.
			if prev.Next < base && !(r.cleanShutdown && prev.InMetadata) {
				r.reportGap(prev.Next, base)
			}
		}
		r.segments = append(r.segments, g)
	}
	// Look for segments that the metadata lists but that have no file. Report each one, unless
	// another segment covers its base offset.
	for _, base := range r.recordedBases() {
		if _, chosen := slices.BinarySearch(r.chosenBases, base); chosen || base == r.state.Active && !r.activeTrusted {
			continue
		}
		r.changed = true
		if r.wasSetAside(base) {
			continue
		}
		if len(r.segments) == 0 || !r.segments[segment.IndexFor(r.segments, base)].Holds(base) {
			r.reportMissing(base)
		}
	}
	return nil
}

// nextBase returns the base offset of the file that bounds the offsets of the chosen file i, or math.MaxInt64. Empty
// files are skipped, because a failed roll can leave one behind. So are the pieces into which the size limit was
// splitting the segment. The later pieces may not have been written yet, so ending the segment at the first piece
// would lose records.
func (r *recovery) nextBase(i int, lengths []int64) int64 {
	for k := i + 1; k < len(lengths); k++ {
		if lengths[k] > 0 && !r.mayBePiece(r.chosenBases[k], r.chosenBases[i]) {
			return r.chosenBases[k]
		}
	}
	return math.MaxInt64
}

// mayBePiece reports whether the file at the offset base may be a piece that the size limit has copied out of the
// file at the offset of. A piece has the next generation, and a base offset that the metadata does not know. If the
// metadata names no active segment, the result is false, because such a file could as well be a repaired segment.
func (r *recovery) mayBePiece(base, of int64) bool {
	_, sealed := r.sealed[base]
	unknown := r.state.Active >= 0 && base != r.state.Active && !sealed
	return unknown && r.generations[base] == r.generations[of]+1
}

// loadSegment fills in g from the metadata, where that is trusted, and scans the
// rest of the file. nextBase is the base offset of the next segment, or
// math.MaxInt64.
func (r *recovery) loadSegment(g *segment.Segment, length, nextBase int64) error {
	st := r.state
	v, sealed := r.sealed[g.Base]
	switch matchesMetadata := !r.substitute[g.Base]; {
	case matchesMetadata && sealed && (g.Base < r.trustedBelow || g.Generation > 0): // compaction syncs its output before installing it
		g.Resume(v)
		g.InMetadata = true
	case matchesMetadata && r.activeTrusted && g.Base == st.Active:
		g.Resume(schema.Extent{Size: st.Size, Next: st.Next, MaxTime: st.MaxTime, Created: st.Created})
	case matchesMetadata && g.Base == st.Active && g.Base < st.Durable:
		// The segment's beginning was synced, so the scan can start at the last index entry in it.
		e, err := r.p.Reader().StoredIndexEntry(g.SegmentID, st.Durable)
		if err != nil {
			return err
		}
		r.changed = true
		if e.Pos > 0 {
			g.Resume(schema.Extent{Size: e.Pos, Next: e.Offset, MaxTime: e.MaxTime, Created: st.Created})
			r.trustedBelow = e.Offset + 1 // so that finish keeps the index entries up to e
		}
	default:
		r.changed = true
	}
	g.Sealed = g.InMetadata || g.Generation > 0
	if length < g.Size {
		r.reportTruncated(g, length)
		g.Resume(schema.Extent{Next: g.Base, MaxTime: -1, Created: g.Created})
		g.InMetadata = false
	}
	// Scan the bytes beyond the known size. InMetadata means that the metadata describes the whole
	// sealed segment, so its extra bytes matter only if offsets are missing before the next one.
	if length > g.Size && (!g.InMetadata || g.Next < nextBase) {
		return r.scan(g, length, nextBase)
	}
	return nil
}

// discard removes a file without records from the log. An empty file is deleted. Any other file is
// kept, but renamed (torn.go).
func (r *recovery) discard(g *segment.Segment, length int64) (err error) {
	r.changed = true
	switch {
	case r.Meta.Failure() != nil: // a failed store changes nothing on disk
		return nil
	case length == 0:
		err = r.Dir.FS.Remove(g.Name)
	default:
		name := r.Dir.FS.UnusedName(g.Name + tornSuffix)
		r.torn = append(r.torn, name)
		err = r.Dir.FS.Rename(g.Name, name)
	}
	return errors.Join(err, r.Dir.FS.SyncDir(r.p.Topic.Dir))
}

// finish sets the partition's offsets from the recovered segments, and corrects
// the transactions, producers and index in the metadata.
func (r *recovery) finish() error {
	if g := r.last(); g != nil {
		// If the file with the last records is missing, keep the checkpoint's end offset, so that
		// their offsets are not reused.
		tailMissing := r.activeTrusted && (g.Base < r.state.Active || r.state.Active < 0) && g.Size > 0
		if !tailMissing || g.Next > r.offsets.Next {
			r.offsets.Next = g.Next
		}
		g.Sealed = g.Sealed || r.offsets.Next != g.Next
	}
	r.offsets.SyncedBelow = min(r.offsets.SyncedBelow, r.offsets.Next)
	r.offsets.HighWatermark, r.offsets.Start = r.offsets.Next, r.offsets.Next
	if len(r.segments) > 0 {
		r.offsets.Start = r.segments[0].Base
	}
	// DeleteRecords may have moved the start into a segment. restore handles a start beyond the log's end.
	r.offsets.Start = max(r.offsets.Start, min(r.start, r.offsets.Next))
	r.judgeStart()
	txnsChanged, err := r.recoverTransactions()
	if err != nil {
		return err
	}
	// Nothing needs correcting if the log matches its checkpoint. After a power failure that is not
	// enough, because the stored producers and index entries may be ahead of the checkpoint.
	noPowerLoss := r.cleanShutdown || r.cacheTrusted
	if noPowerLoss && !r.changed && !txnsChanged && r.offsets.Next == r.state.Next && r.offsets.Start == r.state.Start {
		return nil
	}
	r.dirty = true
	// Forget the producers' batches that the log has lost, so that they can be sent again.
	if err := r.producers.Cut(r.offsets.Next); err != nil {
		return err
	}
	// Delete the index entries beyond the trusted position, which may point to lost records.
	b := r.Meta.Batch()
	from := r.state.Next
	if !r.activeTrusted {
		from = r.trustedBelow
	}
	b.Clear(r.p.ID().NumberKey(schema.KeyIndex, min(from, r.offsets.Next)), schema.PrefixEnd(r.p.ID().Key(schema.KeyIndex)))
	r.correctSegmentMetadata(b)
	// Store the loss of the log's first records in this batch. It erases the last trace of a missing segment, so
	// after a crash the next recovery could not find that loss again.
	b.Change(r.p.ID().Key(schema.KeyLostStart), r.lostStart.Encode())
	if r.offsets.Start < min(r.state.Start, r.p.Compaction.Below) { // restored files are back; later records may supersede theirs
		r.restartCompaction(b)
	}
	status := segment.Status{Offsets: r.offsets}
	if g := r.last(); g != nil {
		status.Last = *g
	}
	r.producers.SaveTransactions(b, status, r.visibleIsDurable)
	// The commit need not be synced, because recovery can be repeated.
	return b.Commit(kv.Buffered)
}

// correctSegmentMetadata adds to a batch the corrections for segments that differ
// from their metadata. The next checkpoint adds their index entries.
func (r *recovery) correctSegmentMetadata(b *kv.Batch) {
	key := r.p.ID().NumberKey
	// Delete the metadata of sealed segments that are gone or were rescanned.
	described := map[int64]bool{}
	for _, g := range r.segments {
		described[g.Base] = g.InMetadata
	}
	for base := range r.sealed {
		if !described[base] {
			b.Delete(key(schema.KeySegment, base))
			b.Delete(key(schema.KeyCompacted, base))
		}
	}
	for _, g := range r.segments {
		// A substitute file may be less compacted than the missing one, so compaction starts over
		// at offset 0. Also delete the file's deletion marker, and the missing file's index
		// entries.
		if r.substitute[g.Base] {
			r.restartCompaction(b)
			b.Delete(r.p.ID().DroppedKey(g.SegmentID))
			b.Clear(key(schema.KeyIndex, g.Base), key(schema.KeyIndex, g.Next))
		}
		// Record a compacted segment that the metadata does not describe.
		if g.Generation > 0 && !g.InMetadata {
			b.Set(key(schema.KeyCompacted, g.Base), schema.Compacted{Extent: g.Extent, Generation: g.Generation}.Encode())
		}
	}
}

// restartCompaction makes the whole log count as dirty.
func (r *recovery) restartCompaction(b *kv.Batch) {
	r.p.Compaction.Below = 0
	r.p.Compaction.Examined.Store(0)
	b.Set(r.p.ID().Key(schema.KeyCompactedBelow), schema.EncodeCompactedBelow(0))
}

func (r *recovery) reportMissing(base int64) {
	r.Dir.ReportSegment(r.p.ID(), r.path(base), "the file is missing", "go on without its records")
	r.logger().Warn("segment file is missing and its records are unavailable; restore the file and restart the gateway to recover them",
		zap.String("file", r.path(base)))
}

func (r *recovery) reportGap(from, to int64) {
	r.logger().Warn("records are missing between two segments", zap.Int64("from", from), zap.Int64("to", to))
}

// reportTruncated reports a file that is shorter than its metadata says, as in
// a copy taken while it was being written.
func (r *recovery) reportTruncated(g *segment.Segment, length int64) {
	r.changed = true
	r.Dir.ReportSegment(r.p.ID(), g.Name, fmt.Sprintf("the file has %d bytes instead of %d", length, g.Size), "go on with the records that it has")
	r.logger().Warn("segment file is shorter than recorded: serving the records that it has",
		zap.String("file", g.Name), zap.Int64("bytes", length), zap.Int64("expected_bytes", g.Size))
}

func (r *recovery) logger() *zap.Logger { return r.p.ID().Logger(r.Dir.Log) }
