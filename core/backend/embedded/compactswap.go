package embedded

import (
	"bufio"
	"errors"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A segment that compaction writes gets a name of its own. Before there is a file, a
// note says that it is to be removed; the commit that puts it in the place of others
// takes that note away and writes theirs. So a start finds one or the other, whenever
// the last run ended, and removes what is not in use.

// segmentReplacer puts rewritten segments into a log, for compaction and for Repair.
type segmentReplacer struct {
	*logStorage
	topics *topicTable
}

// successor returns an empty segment that can take the place of a group.
func (r *segmentReplacer) successor(p *partition, group []*segment) *segment {
	first, last := group[0], group[len(group)-1]
	g := &segment{base: first.base, generation: first.generation + 1, next: first.base, maxTime: -1, shownTime: -1, created: last.created}
	g.name = r.fs.PathJoin(p.topic.dir, segmentFile(p.index, g.base, g.generation))
	return g
}

// syncStep is how much is written before the disk is asked to take it, so that no
// sync of a client waits for all of a segment.
const syncStep = 1 << 20

// rewrite lets fill write the file of a group's successor g, and puts g in the place of the
// group. After an error, also one of fill, it removes the file.
func (r *segmentReplacer) rewrite(p *partition, group []*segment, g *segment, fill func(io.Writer) error) error {
	if err := r.meta.raiseLayout(layoutCompacted); err != nil {
		return err
	}
	if err := r.change(p, func(b *batch) { b.set(droppedKey(p.topic.id, p.index, g.base, g.generation), nil) }); err != nil {
		return err
	}
	err := r.write(p, g, fill)
	if err == nil {
		err = r.replace(p, group, g)
	}
	if err != nil {
		r.remove(p, g)
	}
	return err
}

// write makes a segment's file and brings it to the disk.
func (r *segmentReplacer) write(p *partition, g *segment, fill func(io.Writer) error) error {
	file, err := r.fs.Create(g.name, vfs.WriteCategoryUnspecified)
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

// change commits to the disk what fn adds to a batch, unless the topic has been
// deleted.
func (r *segmentReplacer) change(p *partition, fn func(*batch)) error {
	r.topics.committing.RLock() // no key may outlive the topic
	defer r.topics.committing.RUnlock()
	if _, err := r.topics.get(p.topic.id); err != nil {
		return errGone
	}
	b := r.meta.batch()
	fn(b)
	return b.commit(durable)
}

// remove removes files of which there are notes that they are of no use.
func (r *segmentReplacer) remove(p *partition, old ...*segment) {
	notes := map[string][]byte{}
	for _, g := range old {
		notes[g.name] = droppedKey(p.topic.id, p.index, g.base, g.generation)
	}
	if err := r.remover.removeDropped(notes); err != nil {
		p.logger().Warn("cannot delete segment files replaced by compaction; will retry at the next start", cause(err))
	}
}

// replace puts a segment, which is on the disk, in the place of a group. Readers that
// have begun with the old files end with them. errGone when the group is no longer
// part of the log.
func (r *segmentReplacer) replace(p *partition, group []*segment, g *segment) error {
	r.checkpoints.saving.Lock() // nobody else takes segments away
	defer r.checkpoints.saving.Unlock()
	p.mu.Lock()
	at := p.position(group)
	p.mu.Unlock()
	if at < 0 {
		return errGone
	}
	if err := r.change(p, func(b *batch) { r.exchange(p, b, group, g) }); err != nil {
		return err
	}
	p.w.Lock() // for moments: writers look at the segments too
	p.mu.Lock()
	p.swap(p.position(group), group, g)
	p.mu.Unlock()
	p.w.Unlock()
	for _, old := range group {
		r.files.drop(&old.slot)
	}
	r.remove(p, group...)
	return nil
}

// position returns the index of the first segment of a group, or −1 when it is not
// whole; mu is held.
func (p *partition) position(group []*segment) int {
	at := slices.Index(p.segments, group[0])
	if p.usable() != nil || at < 0 || len(p.segments)-at <= len(group) || !slices.Equal(p.segments[at:at+len(group)], group) {
		return -1
	}
	return at
}

// exchange adds to a batch all that a start must know of the new segment, and nothing
// of the old ones but that their files are to be removed.
func (r *segmentReplacer) exchange(p *partition, b *batch, group []*segment, g *segment) {
	id, last := p.topic.id, group[len(group)-1]
	b.clear(numberKey(keyIndex, id, p.index, g.base), numberKey(keyIndex, id, p.index, last.next))
	for _, old := range group {
		b.delete(numberKey(keySegment, id, p.index, old.base))
		b.delete(numberKey(keyCompacted, id, p.index, old.base))
		b.set(droppedKey(id, p.index, old.base, old.generation), nil)
	}
	p.saveIndex(b, g)
	b.delete(droppedKey(id, p.index, g.base, g.generation))
	b.set(numberKey(keyCompacted, id, p.index, g.base), compactedValue{g.value(), g.generation}.encode())
}

// swap changes what readers find; w and mu are held.
func (p *partition) swap(at int, group []*segment, g *segment) {
	if at < 0 { // the topic has been deleted since
		p.files.drop(&g.slot)
		return
	}
	g.pending, g.sealed, g.stored = nil, true, true
	g.show(g.size, g.maxTime)
	last := group[len(group)-1]
	g.start = last.start + last.size - g.size
	for i, next := at-1, g; i >= 0; i-- {
		next, p.segments[i].start = p.segments[i], next.start-p.segments[i].size
	}
	p.segments = slices.Concat(p.segments[:at], []*segment{g}, p.segments[at+len(group):])
	p.cursors = nil // they hold on to segments
}
