package embedded

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
)

// recoverAll brings every partition up to date and writes down what was found.
func (l *loader) recoverAll(ctx context.Context, all map[backend.Partition]*found, last run) error {
	sameBoot := last.inBoot(l.bootID())
	var work errgroup.Group
	work.SetLimit(max(2, runtime.NumCPU()))
	var changed []*partition
	for _, f := range all {
		r := &recovery{found: f, clean: last.Clean, sameBoot: sameBoot}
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
	for _, f := range all {
		// The next start must still suspect what this one could not read.
		l.unrecovered = l.unrecovered || f.p.fault != nil && !sameBoot
		if f.p.dirty {
			changed = append(changed, f.p)
		}
	}
	return l.checkpoints.save(changed, false)
}

// recovery brings one partition up to date.
type recovery struct {
	*found
	// clean: the last owner left the store in order.
	clean bool
	// sameBoot: the operating system has not stopped since, so that all that
	// was written to a file is in it.
	sameBoot bool

	from  int64 // segments before this base offset are good as the metadata has them
	pos   int64 // in that segment, what comes before is good
	known bool  // the state tells about segment from
	read  bool  // something was found out that the metadata does not know
}

// run recovers the partition. A file that cannot be read takes the partition
// offline and is no error.
func (r *recovery) run() error {
	p := r.p
	if r.state == nil {
		if len(r.files) == 0 && r.start == 0 {
			return nil
		}
		first := r.start
		if len(r.files) > 0 {
			first = r.files[0]
		}
		r.state = &partitionState{start: first, next: first, active: -1}
		r.read = true
	}
	st := r.state
	p.next, p.durable = st.next, st.durable
	if r.clean || st.synced {
		p.durable = st.next
	}
	r.from = st.durable
	if st.active >= 0 {
		r.from = min(r.from, st.active)
	}
	if trusted := r.clean || r.sameBoot || st.synced; trusted {
		r.from, r.pos, r.known = st.active, st.size, true
		if st.active < 0 {
			r.from = st.next
		}
	}
	err := r.segments()
	if err == nil {
		err = r.finish()
	}
	if err == nil && p.end < r.start {
		err = r.skip()
	}
	if err == nil {
		err = r.sync()
	}
	if err == nil {
		return nil
	}
	p.logger().Error("partition cannot be read and is offline: "+remedy(err), cause(err))
	p.fail(err)
	return nil
}

// segments goes through the files in order.
func (r *recovery) segments() error {
	p := r.p
	lengths := make([]int64, len(r.files))
	for i, base := range r.files {
		info, err := r.p.fs.Stat(r.path(base))
		if err != nil {
			return err
		}
		lengths[i] = info.Size()
	}
	for i, base := range r.files {
		g := &segment{base: base, generation: r.compacted[base], name: r.path(base), next: base, maxTime: -1, shownTime: -1, created: p.clock.ms()}
		prev := p.last()
		overlaps := prev != nil && base < prev.next
		if overlaps && prev.generation > 0 {
			r.p.dir.stray(g.name, "ignoring a segment file that compaction has replaced")
			continue
		}
		// An empty file does not end the segment before it: a failed roll can have left it.
		following := int64(math.MaxInt64)
		if k := slices.IndexFunc(lengths[i+1:], func(n int64) bool { return n > 0 }); k >= 0 {
			following = r.files[i+1+k]
		}
		if err := r.segment(g, lengths[i], following); err != nil {
			return err
		}
		if g.size == 0 && (g.sealed || overlaps || i+1 < len(r.files)) {
			if err := r.discard(g, lengths[i]); err != nil {
				return err
			}
			continue
		}
		if prev != nil {
			g.start, prev.sealed = prev.start+prev.size, true
			if prev.next < base && !(r.clean && prev.stored) {
				r.hole(prev.next, base)
			}
		}
		p.segments = append(p.segments, g)
		g.inherited = g.size
		g.show(g.size, g.maxTime)
	}
	for _, base := range r.named() {
		if base == r.state.active && !r.known || slices.Contains(r.files, base) {
			continue
		}
		r.read = true
		if len(p.segments) == 0 || !p.segments[p.find(base)].holds(base) {
			r.missing(base)
		}
	}
	return nil
}

// segment finds out what is in a file. following is the base offset of the next
// one, or math.MaxInt64.
func (r *recovery) segment(g *segment, length, following int64) error {
	st := r.state
	v, sealed := r.sealed[g.base]
	switch named := !r.substitute[g.base]; {
	case named && sealed && (g.base < r.from || g.generation > 0): // what compaction wrote had reached the disk
		g.size, g.next, g.maxTime, g.created = v.size, v.next, v.maxTime, v.created
		g.stored = true
	case named && r.known && g.base == st.active:
		g.size, g.next, g.maxTime, g.created = st.size, st.next, st.maxTime, st.created
	default:
		r.read = true
	}
	g.indexed, g.sealed = g.size, g.stored || g.generation > 0
	if length < g.size {
		r.short(g, length)
		g.size, g.next, g.maxTime, g.indexed, g.stored = 0, g.base, -1, 0, false
	}
	if length > g.size && (!g.stored || g.next < following) {
		return r.scan(g, length, following)
	}
	return nil
}

// discard takes a file without records out of the log. The next segment may get
// its name, so bytes that it has are kept under another.
func (r *recovery) discard(g *segment, length int64) (err error) {
	p := r.p
	r.read = true
	switch {
	case p.meta.failure() != nil: // nothing is written
		return nil
	case length == 0:
		err = p.fs.Remove(g.name)
	default:
		err = p.fs.Rename(g.name, unusedName(p.fs, g.name+".torn"))
	}
	return errors.Join(err, syncDir(p.fs, p.topic.dir))
}

// sync takes over the segments that the last run may not have brought to the disk.
func (r *recovery) sync() error {
	p := r.p
	p.unsynced = r.read || !r.clean && !r.state.synced
	if !p.unsynced || len(p.segments) == 0 || p.meta.failure() != nil {
		return nil
	}
	unsynced := slices.DeleteFunc(slices.Clone(p.segments), func(g *segment) bool { return g.next <= p.durable && g.stored })
	if p.syncWrites { // readers see only what is on the disk
		return p.syncFiles(unsynced...)
	}
	for _, g := range unsynced {
		if g.sealed {
			p.checkpoints.sealed(p, g)
		}
	}
	return nil
}

// finish brings pebble in line with what was read.
func (r *recovery) finish() error {
	p := r.p
	if g := p.last(); g != nil {
		// Where the file of the last records is missing, their offsets are not used again.
		gone := r.known && (g.base < r.state.active || r.state.active < 0) && g.size > 0
		if !gone || g.next > p.next {
			p.next = g.next
		}
		g.sealed = g.sealed || p.next != g.next
		p.torn = g.sealed
	}
	p.durable = min(p.durable, p.next)
	p.end, p.start = p.next, p.next
	if len(p.segments) > 0 {
		p.start = p.segments[0].base
	}
	p.start = max(p.start, min(r.start, p.next))
	replayed, err := r.transactions()
	if err != nil {
		return err
	}
	// After a power failure, producers and index entries may be ahead of the state.
	whole := r.clean || r.sameBoot
	if whole && !r.read && !replayed && p.next == r.state.next && p.start == r.state.start {
		return nil
	}
	p.dirty = true
	if err := p.loadProducers(); err != nil {
		return err
	}
	p.producers.Cut(p.next)
	// Entries behind what was known good may be of records that got lost.
	b := p.meta.batch()
	from := r.state.next
	if !r.known {
		from = r.from
	}
	b.clear(numberKey(keyIndex, p.topic.id, p.index, min(from, p.next)), prefixEnd(partitionKey(keyIndex, p.topic.id, p.index)))
	if err := r.describeSegments(b); err != nil {
		return err
	}
	p.saveTransactions(b, false)
	return b.commit(behind)
}

// describeSegments adds to a batch the changes for segments that are not as the
// metadata has them. The next checkpoint adds their index entries.
func (r *recovery) describeSegments(b *batch) (err error) {
	p := r.p
	key := func(kind byte, offset int64) []byte { return numberKey(kind, p.topic.id, p.index, offset) }
	for base := range r.sealed {
		if !slices.ContainsFunc(p.segments, func(g *segment) bool { return g.base == base && g.stored }) {
			b.delete(key(keySegment, base))
			b.delete(key(keyCompacted, base))
		}
	}
	for _, g := range p.segments {
		if r.substitute[g.base] {
			p.clean = 0
			p.setClean(b, 0)
			b.delete(droppedKey(p.topic.id, p.index, g.base, g.generation))
			b.clear(key(keyIndex, g.base), key(keyIndex, g.next))
		}
		if g.generation > 0 && !g.stored {
			err = errors.Join(err, p.meta.raiseLayout(layoutCompacted))
			b.set(key(keyCompacted, g.base), compactedValue{g.value(), g.generation}.encode())
		}
	}
	return err
}

// skip goes on at the log start, where the records that were deleted have got lost
// with those before them: offsets are not given a second time.
func (r *recovery) skip() error {
	p := r.p
	p.next, p.end, p.start = r.start, r.start, r.start
	p.dirty = true
	old := p.cutFront(len(p.segments))
	if len(old) == 0 {
		return nil
	}
	if err := p.dropSegments(old); r.p.meta.failure() == nil {
		return err
	}
	return nil // nothing is written, and the next start drops them
}

func (r *recovery) missing(base int64) {
	r.p.dir.report(r.p.problem(r.path(base), "the file is missing", "go on without its records"))
	r.p.logger().Warn("segment file is missing and its records are unavailable; restore the file and restart the gateway to recover them",
		zap.String("file", r.path(base)))
}

func (r *recovery) hole(from, to int64) {
	r.p.logger().Warn("records are missing between two segments", zap.Int64("from", from), zap.Int64("to", to))
}

// short notes that a file has lost its end, as in a copy taken while it was written to.
func (r *recovery) short(g *segment, length int64) {
	r.read = true
	r.p.dir.report(r.p.problem(g.name, fmt.Sprintf("the file has %d bytes instead of %d", length, g.size), "go on with the records that it has"))
	r.p.logger().Warn("segment file is shorter than recorded: serving the records that it has",
		zap.String("file", g.name), zap.Int64("bytes", length), zap.Int64("expected_bytes", g.size))
}
