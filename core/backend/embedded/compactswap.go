package embedded

import (
	"bufio"
	"errors"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// This file replaces a run of adjacent segments, called a "group", with one rewritten segment.
// The new segment has a higher generation (its count of rewrites), and so a new file name.
//
// The replacement is crash-safe because of deletion markers: keys in the metadata store (keyDropped)
// that tell recovery to delete a file. The steps are:
//
//  1. Commit a marker for the new file.
//  2. Write and sync the new file.
//  3. In one commit, install the new segment, remove its marker, and add markers for the old files.
//  4. Delete the old files.
//
// After a crash, recovery therefore keeps either the old segments or the new one.
//
// A partition has two locks: w is the write lock, which appends hold, and mu guards the in-memory
// state. The type batch is a set of metadata changes that commit atomically, not a record batch.

// segmentReplacer installs rewritten segments in a log, for compaction and for Repair.
type segmentReplacer struct {
	*logStorage
	topics *topicTable
}

// newReplacement returns an empty segment that will replace a group of adjacent segments. It has the
// base offset of the first one, and the next generation number.
func (r *segmentReplacer) newReplacement(p *partition, group []*segment) *segment {
	first, last := group[0], group[len(group)-1]
	newSeg := &segment{base: first.base, generation: first.generation + 1, next: first.base, maxTime: -1, visibleMaxTime: -1, created: last.created}
	newSeg.name = r.fs.PathJoin(p.topic.dir, segmentFile(p.index, newSeg.base, newSeg.generation))
	return newSeg
}

// syncStep is the number of bytes after which writeback of a new file is
// started, so that a client's fsync never waits behind a whole segment.
const syncStep = 1 << 20

// rewrite calls fill to write the file of newSeg, and then replaces the
// group with newSeg. After any error, including one from fill, it deletes the new file.
func (r *segmentReplacer) rewrite(p *partition, group []*segment, newSeg *segment, fill func(io.Writer) error) error {
	// Raise the store's format version, so that releases without compaction refuse to open it.
	if err := r.meta.raiseLayout(layoutCompacted); err != nil {
		return err
	}
	if err := r.commitChange(p, func(b *batch) { b.set(droppedKey(p.topic.id, p.index, newSeg.base, newSeg.generation), nil) }); err != nil {
		return err
	}
	err := r.write(p, newSeg, fill)
	if err == nil {
		err = r.replace(p, group, newSeg)
	}
	if err != nil {
		r.remove(p, newSeg)
	}
	return err
}

// write creates, fills and syncs a segment's file.
func (r *segmentReplacer) write(p *partition, newSeg *segment, fill func(io.Writer) error) error {
	file, err := r.fs.Create(newSeg.name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: syncStep})
	w := bufio.NewWriterSize(file, 256<<10)
	if err := fill(w); err != nil {
		return errors.Join(err, file.Close())
	}
	return errors.Join(w.Flush(), file.Sync(), file.Close(), syncTopicDir(r.fs, p.topic.dir))
}

// commitChange durably commits what fn adds to a batch. It returns errSegmentDeleted if the
// topic has been deleted.
func (r *segmentReplacer) commitChange(p *partition, fn func(*batch)) error {
	r.topics.committing.RLock() // so that no metadata is written for a deleted topic
	defer r.topics.committing.RUnlock()
	if _, err := r.topics.get(p.topic.id); err != nil {
		return errSegmentDeleted
	}
	b := r.meta.batch()
	fn(b)
	return b.commit(durable)
}

// remove deletes the files of segments that are marked for deletion.
func (r *segmentReplacer) remove(p *partition, old ...*segment) {
	markers := map[string][]byte{}
	for _, seg := range old {
		markers[seg.name] = droppedKey(p.topic.id, p.index, seg.base, seg.generation)
	}
	if err := r.remover.removeDropped(markers); err != nil {
		p.logger().Warn("cannot delete segment files replaced by compaction; will retry at the next start", errorField(err))
	}
}

// replace swaps a group for newSeg, whose file has been synced. Reads in progress
// finish on the old files. It returns errSegmentDeleted if the group is no longer part of
// the log.
func (r *segmentReplacer) replace(p *partition, group []*segment, newSeg *segment) error {
	r.checkpoints.saving.Lock() // keeps retention and topic deletion from removing segments
	defer r.checkpoints.saving.Unlock()
	p.mu.Lock()
	at := p.indexOfGroup(group)
	p.mu.Unlock()
	if at < 0 {
		return errSegmentDeleted
	}
	if err := r.commitChange(p, func(b *batch) { r.swapMetadata(p, b, group, newSeg) }); err != nil {
		return err
	}
	p.w.Lock() // appends read the segment list too
	p.mu.Lock()
	p.swap(p.indexOfGroup(group), group, newSeg)
	p.mu.Unlock()
	p.w.Unlock()
	for _, old := range group {
		r.files.drop(&old.slot) // releases the segment's open file
	}
	r.remove(p, group...)
	return nil
}

// indexOfGroup returns the index of a group's first segment; mu is held. It returns
// −1 if the partition is unusable, if part of the group is no longer in the log,
// or if the group includes the log's last segment.
func (p *partition) indexOfGroup(group []*segment) int {
	at := slices.Index(p.segments, group[0])
	if p.checkUsableLocked() != nil || at < 0 || len(p.segments)-at <= len(group) || !slices.Equal(p.segments[at:at+len(group)], group) {
		return -1
	}
	return at
}

// swapMetadata adds the metadata of the new segment to a batch, deletes that of the
// old segments, and marks their files for deletion.
func (r *segmentReplacer) swapMetadata(p *partition, b *batch, group []*segment, newSeg *segment) {
	id, last := p.topic.id, group[len(group)-1]
	// Delete the offset index entries of the whole group. A segment's own metadata is under
	// keySegment, or under keyCompacted if it has been rewritten.
	b.clear(numberKey(keyIndex, id, p.index, newSeg.base), numberKey(keyIndex, id, p.index, last.next))
	for _, old := range group {
		b.delete(numberKey(keySegment, id, p.index, old.base))
		b.delete(numberKey(keyCompacted, id, p.index, old.base))
		b.set(droppedKey(id, p.index, old.base, old.generation), nil)
	}
	p.saveIndex(b, newSeg)
	b.delete(droppedKey(id, p.index, newSeg.base, newSeg.generation))
	b.set(numberKey(keyCompacted, id, p.index, newSeg.base), compactedValue{newSeg.value(), newSeg.generation}.encode())
}

// swap replaces the group in the in-memory segment list; w and mu are held.
func (p *partition) swap(at int, group []*segment, newSeg *segment) {
	if at < 0 { // the topic has been deleted since
		p.files.drop(&newSeg.slot)
		return
	}
	// The new segment gets no appends (sealed), and swapMetadata has already saved it and its index.
	newSeg.unsavedIndex, newSeg.sealed, newSeg.inMetadata = nil, true, true
	newSeg.makeVisible(newSeg.size, newSeg.maxTime)
	last := group[len(group)-1]
	// The new segment may be smaller than the group. Keep the byte positions in the log contiguous
	// by moving the position of this segment and of all earlier ones.
	newSeg.logPosition = last.logPosition + last.size - newSeg.size
	for i, next := at-1, newSeg; i >= 0; i-- {
		next, p.segments[i].logPosition = p.segments[i], next.logPosition-p.segments[i].size
	}
	p.segments = slices.Concat(p.segments[:at], []*segment{newSeg}, p.segments[at+len(group):])
	p.cursors = nil // these cached read positions may point to the old segments
}
