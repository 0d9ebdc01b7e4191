package embedded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"runtime"
	"slices"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
)

// Recovery
//
// Records are in segment files. Their metadata is in Pebble, a key-value store:
// sizes, the sparse index, producer state and transaction state. A checkpoint
// saves this metadata for one partition. Records and metadata are not
// written atomically. An append writes only its segment, and a checkpoint
// follows within checkpointInterval or checkpointBytes. After a crash, the files
// are therefore ahead of the metadata. After a power failure, or in a copy of a
// running store, either can be ahead. Recovery makes them agree. It runs at every
// start, and when a running store reopens after a write error.
//
// # Invariants
//
//   - The segments are the source of truth for records. A checkpoint only saves
//     work: losing one makes recovery read more, and loses no record.
//   - A checkpoint has a "durable offset". The records below it were synced before
//     the checkpoint was written, so invalid bytes there are damage, never a lost
//     write.
//   - Being readable does not prove that bytes are stored. Where a sync may have
//     failed, recovery writes the batches above the durable offset again
//     (writeback.go), before any sync can vouch for them.
//   - A file that holds records is never truncated, and overwritten only with the
//     same bytes. After a torn write, the segment ends at its last valid batch and
//     appends go to a new file, so leftover bytes cannot turn into records later.
//   - A file that holds records is deleted only after a deletion marker for it
//     is durable in Pebble. The marker is deleted only after the file's removal is
//     durable. So a deleted segment cannot come back, and a lost one is noticed.
//   - Before recovery cuts intact batches off a segment, it saves a copy of the
//     file in the directory quarantine/.
//   - Recovery itself can be interrupted at any point and repeated. If the
//     metadata cannot be written, it runs in memory, and the store serves reads.
//
// # Outline
//
//  1. metaOpener inspects Pebble's files before opening them, because Pebble
//     would silently drop whatever follows a damaged byte in its log.
//  2. loader reads the topics, and replays the shared write-ahead log (sharedlog.go),
//     after which the segments have all that was synced. It reads the checkpoints,
//     lists the segment files, chooses the current version of each (chooseFiles),
//     and deletes the files that have a deletion marker.
//  3. recovery.run decides how much of a partition's checkpoint to trust. After a
//     clean shutdown, if the log was synced up to the checkpoint, or if the page
//     cache is trusted, it trusts all of it and scans only what the files have
//     beyond it. Otherwise it rescans what was not known to be synced. The cache is
//     trusted only in the same boot, if no sync has failed and the partition
//     promises none: a volume can be taken away and return within one boot.
//  4. recovery.scan checks the CRC and offsets of each batch, and applies it to
//     the index and the producer state. Invalid bytes end the segment if nothing
//     intact follows, or if they look like pages lost in a power failure: zeroed
//     sectors above the durable offset. Any others are damage. They stay in the
//     segment, and only reads of their offsets fail.
//  5. recovery.finish sets the log's bounds, reconciles the transaction index
//     (txncheckpoint.go), and drops producer state and index entries that refer to
//     lost records, so that a producer can resend those records.
//  6. loader checkpoints the partitions that changed, begins a new leader epoch so
//     that consumers can detect a lost tail (epochs.go), and records this start (run.go).
//
// # Why not truncate at the first invalid batch?
//
// That is simpler, and is what a Kafka broker does. But a broker can fetch the
// truncated records from a replica, and this store has the only copy. One flipped
// bit would discard every acknowledged record after it, and their offsets would
// be given to new records. The cost of keeping them is the case analysis in
// steps 3 and 4, which tells a lost write from damage.

// recoverAll recovers the partitions concurrently, and checkpoints those that
// changed. last is what the previous process recorded about its boot and shutdown.
func (l *loader) recoverAll(ctx context.Context, all map[backend.Partition]*storedPartition, last processRecord) error {
	sameBoot, syncFailed := last.inBoot(l.bootID()), l.dir.volume.cacheDistrusted()
	var work errgroup.Group
	work.SetLimit(max(2, runtime.NumCPU()))
	var changed []*partition
	for _, stored := range all {
		// A process can die before it records a failed sync, so assume one wherever syncs are promised.
		suspect := syncFailed || !last.Clean && (l.syncWrites || stored.p.topic.flushConfig().Flushes())
		r := &recovery{
			storedPartition: stored, cleanShutdown: last.Clean, cacheTrusted: sameBoot && !suspect,
			// Without storage.sync, a failed store relies on no sync, and changes nothing on disk.
			writesBack: suspect && (l.syncWrites || l.meta.failure() == nil),
		}
		work.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return r.run()
		})
	}
	if err := work.Wait(); err != nil {
		return err
	}
	for _, stored := range all {
		if err := stored.p.failure; err != nil {
			l.unrecovered = l.unrecovered || !sameBoot || syncFailed
			l.worthRereading = l.worthRereading || !errors.Is(err, fs.ErrPermission) && !errors.Is(err, fs.ErrNotExist)
		}
		if stored.p.dirty { // it differs from its last checkpoint
			changed = append(changed, stored.p)
		}
	}
	return l.checkpoints.save(changed, false) // false: the logs may have unsynced writes
}

// recovery reconciles one partition's metadata with its segment files.
//
// A segment is "sealed" once it takes no more appends. Its "generation" counts how often compaction
// has rewritten it. The input is the embedded storedPartition, whose main fields are:
//
//   - p: the partition that recovery fills in.
//   - state: the last checkpoint, or nil. In it, next is the log end offset, and active is the base
//     offset of the active segment, or −1. The records below durable are known to be synced.
//   - sealed: the metadata of the sealed segments, by base offset.
//   - chosenBases: the base offsets of the files to use, in order.
//   - substitute: true for a fallback file, used because the file that the metadata names is missing.
type recovery struct {
	*storedPartition
	// cleanShutdown is set if the previous process shut down cleanly.
	cleanShutdown bool
	// cacheTrusted is set if every write of the previous process is still in its file, synced or not.
	cacheTrusted bool
	// writesBack is set if the unsynced batches must be written again.
	writesBack bool

	trustedBelow  int64 // sealed segments and index entries below this offset are trusted
	activeSize    int64 // the checkpointed size of the active segment, if activeTrusted is set
	activeTrusted bool  // the checkpoint of the active segment is trusted
	changed       bool  // the files were rescanned or differ from the metadata
}

// run recovers the partition. A file that cannot be read takes the partition offline, but is not an
// error.
func (r *recovery) run() error {
	p := r.p
	if p.failure != nil { // its files lack what the shared log could not replay
		return nil
	}
	// Without a checkpoint, start from an empty one, so that all files are scanned.
	if r.state == nil {
		if len(r.chosenBases) == 0 && r.start == 0 {
			return nil
		}
		first := r.start
		if len(r.chosenBases) > 0 {
			first = r.chosenBases[0]
		}
		r.state = &partitionState{start: first, next: first, active: -1}
		r.changed = true
	}
	st := r.state
	p.next, p.syncedBelow = st.next, st.durable
	if r.cleanShutdown || st.synced {
		p.syncedBelow = st.next
	}
	// Decide how much of the checkpoint to trust: step 3 of the outline above.
	r.trustedBelow = st.durable
	if st.active >= 0 {
		r.trustedBelow = min(r.trustedBelow, st.active)
	}
	if trusted := r.cleanShutdown || r.cacheTrusted || st.synced; trusted {
		r.trustedBelow, r.activeSize, r.activeTrusted = st.active, st.size, true
		if st.active < 0 {
			r.trustedBelow = st.next
		}
	}
	err := r.buildSegments()
	if err == nil {
		err = r.finish()
	}
	// r.start is the log start offset that DeleteRecords has set.
	if err == nil && p.highWatermark < r.start {
		err = r.skipToStart()
	}
	if err == nil {
		err = r.sync()
	}
	if err != nil {
		p.failRecovery(err)
	}
	return nil
}

// failRecovery takes a partition offline. A failed sync makes the store reopen, and so try again.
func (p *partition) failRecovery(err error) {
	if _ = p.checkSync(err); p.checkUsable() != nil {
		return
	}
	p.logger().Error("partition cannot be read and is offline: "+adviceFor(err), errorField(err))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fail(err)
}

// buildSegments builds the partition's segment list from its files, and reports
// missing files.
func (r *recovery) buildSegments() error {
	p := r.p
	lengths := make([]int64, len(r.chosenBases))
	for i, base := range r.chosenBases {
		info, err := r.p.fs.Stat(r.path(base))
		if err != nil {
			return err
		}
		lengths[i] = info.Size()
	}
	for i, base := range r.chosenBases {
		g := &segment{base: base, generation: r.generations[base], name: r.path(base), next: base, maxTime: -1, visibleMaxTime: -1, created: p.clock.ms()}
		prev := p.last()
		// Compaction can merge several segments into one. A file that begins inside the previous,
		// compacted segment is left over from such a merge.
		overlaps := prev != nil && base < prev.next
		if overlaps && prev.generation > 0 {
			r.p.dir.reportStray(g.name, "ignoring a segment file that compaction has replaced")
			continue
		}
		// The base offset of the next non-empty file bounds this segment's offsets. Empty files are
		// skipped, because a failed roll can leave one behind.
		nextBase := int64(math.MaxInt64)
		if k := slices.IndexFunc(lengths[i+1:], func(n int64) bool { return n > 0 }); k >= 0 {
			nextBase = r.chosenBases[i+1+k]
		}
		if err := r.loadSegment(g, lengths[i], nextBase); err != nil {
			return err
		}
		if g.size == 0 && (g.sealed || overlaps || i+1 < len(r.chosenBases)) {
			if err := r.discard(g, lengths[i]); err != nil {
				return err
			}
			continue
		}
		if prev != nil {
			g.logPosition, prev.sealed = prev.logPosition+prev.size, true
			if prev.next < base && !(r.cleanShutdown && prev.inMetadata) {
				r.reportGap(prev.next, base)
			}
		}
		p.segments = append(p.segments, g)
		g.sizeAtOpen = g.size
		g.makeVisible(g.size, g.maxTime)
	}
	// Look for segments that the metadata lists but that have no file. Report each one, unless
	// another segment covers its base offset.
	for _, base := range r.recordedBases() {
		if base == r.state.active && !r.activeTrusted || slices.Contains(r.chosenBases, base) {
			continue
		}
		r.changed = true
		if len(p.segments) == 0 || !p.segments[p.segmentIndexFor(base)].holds(base) {
			r.reportMissing(base)
		}
	}
	return nil
}

// loadSegment fills in g from the metadata, where that is trusted, and scans the
// rest of the file. nextBase is the base offset of the next segment, or
// math.MaxInt64.
func (r *recovery) loadSegment(g *segment, length, nextBase int64) error {
	st := r.state
	v, sealed := r.sealed[g.base]
	switch matchesMetadata := !r.substitute[g.base]; {
	case matchesMetadata && sealed && (g.base < r.trustedBelow || g.generation > 0): // compaction syncs its output before installing it
		g.size, g.next, g.maxTime, g.created = v.size, v.next, v.maxTime, v.created
		g.inMetadata = true
	case matchesMetadata && r.activeTrusted && g.base == st.active:
		g.size, g.next, g.maxTime, g.created = st.size, st.next, st.maxTime, st.created
	case matchesMetadata && g.base == st.active && g.base < st.durable:
		// The segment's beginning was synced, so the scan can start at the last index entry in it.
		e, err := r.p.storedIndexEntry(g.id(), st.durable)
		if err != nil {
			return err
		}
		if r.changed = true; e.pos > 0 {
			g.size, g.next, g.maxTime, g.created = e.pos, e.offset, e.maxTime, st.created
			r.trustedBelow = e.offset + 1
		}
	default:
		r.changed = true
	}
	g.lastIndexedPos, g.sealed = g.size, g.inMetadata || g.generation > 0
	if length < g.size {
		r.reportTruncated(g, length)
		g.size, g.next, g.maxTime, g.lastIndexedPos, g.inMetadata = 0, g.base, -1, 0, false
	}
	// Scan the bytes beyond the known size. inMetadata means that the metadata describes the whole
	// sealed segment, so its extra bytes matter only if offsets are missing before the next one.
	if length > g.size && (!g.inMetadata || g.next < nextBase) {
		return r.scan(g, length, nextBase)
	}
	return nil
}

// discard removes a file without records from the log. An empty file is deleted. Any other file is
// kept, but renamed, because the next segment may need its name.
func (r *recovery) discard(g *segment, length int64) (err error) {
	p := r.p
	r.changed = true
	switch {
	case p.meta.failure() != nil: // a failed store changes nothing on disk
		return nil
	case length == 0:
		err = p.fs.Remove(g.name)
	default:
		err = p.fs.Rename(g.name, unusedName(p.fs, g.name+".torn"))
	}
	return errors.Join(err, syncDir(p.fs, p.topic.dir))
}

// sync handles the segments that the previous process may not have synced. With
// storage.sync, it syncs them now. Otherwise it queues the sealed ones for the
// checkpointer.
func (r *recovery) sync() error {
	p := r.p
	p.unsynced = r.changed || !r.cleanShutdown && !r.state.synced
	if !p.unsynced || len(p.segments) == 0 {
		return nil
	}
	unsynced := slices.DeleteFunc(slices.Clone(p.segments), func(g *segment) bool { return g.next <= p.syncedBelow && g.inMetadata })
	if p.syncWrites { // readers may see only synced records
		return p.syncFiles(unsynced...)
	}
	for _, g := range unsynced {
		if g.sealed && p.meta.failure() == nil {
			p.checkpoints.queueSync(p, g)
		}
	}
	return nil
}

// finish sets the partition's offsets from the recovered segments, and corrects
// the transactions, producers and index in the metadata.
func (r *recovery) finish() error {
	p := r.p
	if g := p.last(); g != nil {
		// If the file with the last records is missing, keep the checkpoint's end offset, so that
		// their offsets are not reused.
		tailMissing := r.activeTrusted && (g.base < r.state.active || r.state.active < 0) && g.size > 0
		if !tailMissing || g.next > p.next {
			p.next = g.next
		}
		g.sealed = g.sealed || p.next != g.next
		p.mustRoll = g.sealed
	}
	p.syncedBelow = min(p.syncedBelow, p.next)
	p.highWatermark, p.start = p.next, p.next
	if len(p.segments) > 0 {
		p.start = p.segments[0].base
	}
	p.start = max(p.start, min(r.start, p.next))
	txnsChanged, err := r.recoverTransactions()
	if err != nil {
		return err
	}
	// Nothing needs correcting if the log matches its checkpoint. After a power failure that is not
	// enough, because the stored producers and index entries may be ahead of the checkpoint.
	noPowerLoss := r.cleanShutdown || r.cacheTrusted
	if noPowerLoss && !r.changed && !txnsChanged && p.next == r.state.next && p.start == r.state.start {
		return nil
	}
	p.dirty = true
	if err := p.loadProducers(); err != nil {
		return err
	}
	// Forget the producers' batches that the log has lost, so that they can be sent again.
	p.producers.Cut(p.next)
	// Delete the index entries beyond the trusted position, which may point to lost records.
	b := p.meta.batch()
	from := r.state.next
	if !r.activeTrusted {
		from = r.trustedBelow
	}
	b.clear(numberKey(keyIndex, p.topic.id, p.index, min(from, p.next)), prefixEnd(partitionKey(keyIndex, p.topic.id, p.index)))
	if err := r.correctSegmentMetadata(b); err != nil {
		return err
	}
	p.saveTransactions(b, false) // false: the log may have unsynced writes
	// The commit need not be synced, because recovery can be repeated.
	return b.commit(buffered)
}

// correctSegmentMetadata adds to a batch the corrections for segments that differ
// from their metadata. The next checkpoint adds their index entries.
func (r *recovery) correctSegmentMetadata(b *batch) (err error) {
	p := r.p
	key := func(kind byte, offset int64) []byte { return numberKey(kind, p.topic.id, p.index, offset) }
	// Delete the metadata of sealed segments that are gone or were rescanned.
	for base := range r.sealed {
		if !slices.ContainsFunc(p.segments, func(g *segment) bool { return g.base == base && g.inMetadata }) {
			b.delete(key(keySegment, base))
			b.delete(key(keyCompacted, base))
		}
	}
	for _, g := range p.segments {
		// A substitute file may be less compacted than the missing one, so compaction starts over
		// at offset 0. Also delete the file's deletion marker, and the missing file's index
		// entries.
		if r.substitute[g.base] {
			p.compactedBelow = 0
			p.storeCompactedBelow(b, 0)
			b.delete(droppedKey(p.topic.id, p.index, g.base, g.generation))
			b.clear(key(keyIndex, g.base), key(keyIndex, g.next))
		}
		// Record a compacted segment that the metadata does not describe. raiseLayout first raises
		// the store's format version to one that allows compacted segments.
		if g.generation > 0 && !g.inMetadata {
			err = errors.Join(err, p.meta.raiseLayout(layoutCompacted))
			b.set(key(keyCompacted, g.base), compactedValue{g.value(), g.generation}.encode())
		}
	}
	return err
}

// skipToStart handles a log that has lost so much of its tail that it ends
// below the start offset set by DeleteRecords. It drops all segments and
// continues, empty, at that offset, so that the deleted offsets are not reused.
func (r *recovery) skipToStart() error {
	p := r.p
	p.next, p.highWatermark, p.start = r.start, r.start, r.start
	p.dirty = true
	old := p.removeOldest(len(p.segments))
	if len(old) == 0 {
		return nil
	}
	if err := p.dropSegments(old); r.p.meta.failure() == nil {
		return err
	}
	return nil // the store has failed; the next recovery drops them
}

func (r *recovery) reportMissing(base int64) {
	r.p.dir.report(r.p.newProblem(r.path(base), "the file is missing", "go on without its records"))
	r.p.logger().Warn("segment file is missing and its records are unavailable; restore the file and restart the gateway to recover them",
		zap.String("file", r.path(base)))
}

func (r *recovery) reportGap(from, to int64) {
	r.p.logger().Warn("records are missing between two segments", zap.Int64("from", from), zap.Int64("to", to))
}

// reportTruncated reports a file that is shorter than its metadata says, as in
// a copy taken while it was being written.
func (r *recovery) reportTruncated(g *segment, length int64) {
	r.changed = true
	r.p.dir.report(r.p.newProblem(g.name, fmt.Sprintf("the file has %d bytes instead of %d", length, g.size), "go on with the records that it has"))
	r.p.logger().Warn("segment file is shorter than recorded: serving the records that it has",
		zap.String("file", g.name), zap.Int64("bytes", length), zap.Int64("expected_bytes", g.size))
}
