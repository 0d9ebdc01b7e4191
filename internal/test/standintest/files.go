package standintest

import (
	"bytes"
	"slices"
)

// This file imitates how server 0.9 can leave the files of deleted partitions behind. That server removes a deleted
// partition's directory only after it has responded, or before it builds another partition there. If it stops first,
// it forgets the removal. The next partition with the same IDs then uses the directory, with the old files in it. At
// the following start, the old and new segments do not fit together, and the server quarantines them all. A purge, in
// contrast, is completed after a restart.

// directory identifies a partition's directory, by IDs.
type directory struct{ stream, topic, partition uint32 }

// files tracks the files on the disk that belong to no partition's log.
type files struct {
	stalled bool // set by StallRemovals
	// doomed has the deleted partitions whose files the running server has yet to remove. A restart turns them into
	// orphans, which the server has forgotten.
	doomed, orphans map[directory]*partition
	purges          []*topic // topics whose purge has not been executed yet
	quarantined     [][]byte // the messages of quarantined segments
	// position is that of the metadata log, which survives a restart. Only logins and changes of partitions count here.
	position uint64
}

// nextSession returns the number of a new session of server 0.9, which is the position of its login.
func (f *files) nextSession() uint64 {
	f.position++
	return f.position
}

// StallRemovals keeps server 0.9 from removing the files of whatever is deleted or purged from now on, until the
// server stops. It widens the short delay that a real server always has.
func (d *disk) StallRemovals() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files.stalled = d.options.Build.is09() && !d.options.Build.is010()
}

// ShrinkSegments makes every send to a stream of server 0.9 fill a segment, so that small topics can stand for large ones.
func (d *disk) ShrinkSegments(stream string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if st := d.streamNamed(stream); st != nil {
		st.tinySegments = true
	}
}

// vacate records that the partitions of a topic from the index from on are about to be deleted.
func (d *disk) vacate(st *stream, t *topic, from int) {
	d.files.position++
	for i := from; i < len(t.partitions) && d.files.stalled; i++ {
		if d.files.doomed == nil {
			d.files.doomed = map[directory]*partition{}
		}
		d.files.doomed[directory{st.id, t.id, uint32(i)}] = t.partitions[i]
	}
}

// occupy moves the new partitions of a topic, from the index from on, into their directories. A partition inherits
// the files of an orphan, except for a segment that begins at offset 0, which it overwrites.
func (d *disk) occupy(st *stream, t *topic, from int) {
	d.files.position += 2 // the stream counts too
	for i := from; i < len(t.partitions); i++ {
		at, p := directory{st.id, t.id, uint32(i)}, t.partitions[i]
		if old := d.files.orphans[at]; old != nil {
			p.foreign = slices.Concat(old.foreign, old.messages)
			if first := old.segments[0]; first.start == 0 {
				p.foreign = slices.Concat(old.foreign, old.messages[first.entries:])
			}
			for c := range old.offsets {
				p.offsets[c] = 0
			}
		}
		delete(d.files.orphans, at)
		delete(d.files.doomed, at)
	}
}

func (d *disk) purge(t *topic) {
	if d.files.stalled {
		d.files.purges = append(d.files.purges, t)
	} else {
		t.purge()
	}
}

// reopen applies a start of the server to the files. It quarantines the logs that have inherited segments.
func (d *disk) reopen() {
	f := &d.files
	for at, p := range f.doomed {
		if f.orphans == nil {
			f.orphans = map[directory]*partition{}
		}
		f.orphans[at] = p
	}
	for p := range d.partitions {
		if d.options.Build.is010() {
			p.resume()
		}
		if len(p.foreign) > 0 {
			f.quarantined = slices.Concat(f.quarantined, p.foreign, p.messages)
			*p = partition{created: p.created, segments: make([]segment, 1), offsets: p.offsets, torn: p.torn}
		}
	}
	for _, t := range f.purges {
		if slices.ContainsFunc(d.streams.all(), func(st *stream) bool { return st.topics.get(t.id) == t }) {
			t.purge()
		}
	}
	f.stalled, f.doomed, f.purges = false, nil, nil
}

// messagesInFiles yields the messages of every file, also of those that no log has.
func (d *disk) messagesInFiles(yield func([]byte) bool) {
	all := [][][]byte{d.files.quarantined}
	for p := range d.partitions {
		all = append(all, p.messages, p.foreign)
	}
	for _, left := range []map[directory]*partition{d.files.doomed, d.files.orphans} {
		for _, p := range left {
			all = append(all, p.messages, p.foreign)
		}
	}
	for _, messages := range all {
		for _, m := range messages {
			if !yield(m) {
				return
			}
		}
	}
}

// Contains reports whether any message on the disk contains the text, including those in leftover files.
func (d *disk) Contains(text string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	wanted := []byte(text)
	for m := range d.messagesInFiles {
		if bytes.Contains(m, wanted) {
			return true
		}
	}
	return false
}

// used returns the bytes of all files.
func (d *disk) used() (size uint64) {
	for m := range d.messagesInFiles {
		size += uint64(len(m))
	}
	return size
}

// LimitDisk gives server 0.9 a disk of size bytes, of which free bytes are still available. A send that does not fit
// fills the disk, as FillDisk does. FreeDisk undoes both.
func (d *disk) LimitDisk(size, free uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.size, d.room = size, d.used()+free
}

// Full reports whether the disk has been filled.
func (d *disk) Full() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.full
}

// space returns the free bytes of the disk, and its size.
func (d *disk) space() (free, size uint64) {
	if d.size == 0 {
		return freeDisk, diskSize
	}
	return d.room - min(d.used(), d.room), d.size
}
