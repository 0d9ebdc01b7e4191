package wal

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

const (
	// rewriteName is the name of a file's replacement until that is complete.
	rewriteName = "rewrite.tmp"
	// maxWrite is the size from which adjacent entries no longer share a write.
	maxWrite = 256 << 10
	// trimBytesPerMs is how much a trim syncs at a time, for each millisecond of the volume's latency.
	trimBytesPerMs = 1 << 20
)

// Backlog is the entries of one segment.
type Backlog struct {
	Segment
	// From is the position of the first.
	From int64

	files   []*file
	damaged bool
}

// backlogs groups the entries of files by segment.
func (l *Log) backlogs(files []*file) map[Segment]*Backlog {
	all := map[Segment]*Backlog{}
	for _, f := range files {
		for segment, from := range f.from {
			if all[segment] == nil {
				all[segment] = &Backlog{Segment: segment, From: from, damaged: len(l.damaged) > 0}
			}
			all[segment].files = append(all[segment].files, f)
		}
	}
	return all
}

// entries reads those that belong into a segment file of a length. An entry beyond its end follows
// a large append that was lost, and so was never acknowledged. Or the segment was copied before the
// log, in a backup. Only damage to the log can leave acknowledged entries behind a hole.
func (b *Backlog) entries(length int64, use func(Entry) error) error {
	for _, f := range b.files {
		err := f.each(b.Segment, func(e Entry) error {
			if len(e.Data) == 0 { // a mark
				return nil
			}
			if e.Position <= length || b.damaged {
				length = max(length, e.end())
				return use(e)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Restore writes the entries to their segment's file, which has the given length.
func (b *Backlog) Restore(segment io.WriterAt, length int64) error {
	var run Entry // adjacent entries
	flush := func() (err error) {
		if len(run.Data) > 0 {
			_, err = segment.WriteAt(run.Data, run.Position)
		}
		return err
	}
	err := b.entries(length, func(e Entry) (err error) {
		if e.Position != run.end() || len(run.Data) >= maxWrite {
			err = flush()
			run = Entry{Position: e.Position, Data: run.Data[:0]}
		}
		run.Data = append(run.Data, e.Data...)
		return err
	})
	if err != nil {
		return err
	}
	return flush()
}

// Pace waits until a trim that has time may store another segment, or until the context ends.
type Pace func(context.Context)

// Trim calls store once for each segment that has entries. It then durably drops the entries of those for
// which store has returned true, and keeps the others. Appends go on meanwhile, and are left to the next Trim.
//
// It makes one call at a time, each after pace. While that is too slow for the appends, or if pace is
// nil, it makes up to volume.ConcurrentSyncs more.
func (l *Log) Trim(ctx context.Context, pace Pace, store func(*Backlog) bool) error {
	l.trimming.Lock()
	defer l.trimming.Unlock()
	files, round := l.sealAll()
	backlogs := slices.Collect(maps.Values(l.backlogs(files)))
	l.throttle.beginTrim(round, len(backlogs), pace == nil)
	helpers := volume.ConcurrentSyncs
	if pace != nil {
		helpers = pacedHelpers(round, len(backlogs), l.fs.Saturation.PageSyncs().Fastest)
	}
	var stored sync.Map
	l.inStep(ctx, len(backlogs), helpers, pace, func(i int64) {
		if ctx.Err() == nil && store(backlogs[i]) {
			stored.Store(backlogs[i].Segment, true)
		}
	})
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := l.dismissWitnesses(files); err != nil {
		return err
	}
	var errs []error
	for _, f := range files {
		kept := maps.Clone(f.from)
		maps.DeleteFunc(kept, func(s Segment, _ int64) bool { _, ok := stored.Load(s); return ok })
		errs = append(errs, l.reduce(f, kept))
		f.forget()
	}
	if l.unsettled {
		// A rewrite that failed or was interrupted has left a file.
		err := errors.Join(l.remove(l.fs.PathJoin(l.dir, rewriteName)), l.fs.SyncDir(l.dir))
		errs = append(errs, err)
		l.unsettled = err != nil
	}
	return errors.Join(errs...)
}

// pacedHelpers returns how many segments a trim that lags stores at a time. Every commit waits behind those in
// the volume's queue, so together they have no more bytes than keep a volume busy.
func pacedHelpers(round int64, segments int, pageSync time.Duration) int {
	inFlight := trimBytesPerMs * max(pageSync.Milliseconds(), 2)
	return int(min(1+inFlight*int64(segments)/max(round, 1), volume.ConcurrentSyncs))
}

// inStep calls store with the index of each of the trim's segments, as fast as the throttle requires.
func (l *Log) inStep(ctx context.Context, segments, helpers int, pace Pace, store func(int64)) {
	ctx, endPace := context.WithCancel(ctx)
	defer endPace()
	storeNext := func(onlyIfLagging bool) bool {
		i, ok := l.throttle.next(onlyIfLagging)
		if !ok {
			endPace()
			return false
		}
		store(i)
		l.throttle.finish()
		return true
	}
	var workers sync.WaitGroup
	for range min(helpers, segments) {
		workers.Go(func() {
			for storeNext(true) {
			}
		})
	}
	for more := pace != nil && segments > 0; more; more = storeNext(false) {
		pace(ctx)
	}
	workers.Wait()
}

// sealAll returns files that have all entries so far, and get no more. It also returns the size of
// the round that they end.
func (l *Log) sealAll() (_ []*file, round int64) {
	l.writing.Lock()
	defer l.writing.Unlock()
	round = l.commitAll()
	l.seal()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = false
	l.spare = nil // it may be far larger than the load now needs
	return slices.Clone(l.files), round
}

// reduce leaves a file only the entries of some segments; trimming is held.
func (l *Log) reduce(f *file, kept map[Segment]int64) (err error) {
	var size int64
	switch len(kept) {
	case 0:
		err = l.remove(f.path)
	case len(f.from):
		return nil
	default:
		size, err = l.rewrite(f, kept)
	}
	if err != nil {
		return err
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if len(kept) == 0 {
		l.files = slices.DeleteFunc(l.files, func(other *file) bool { return other == f })
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.size += size - f.size
	f.from = kept
	f.size, f.synced = size, size
	return nil
}

// remove deletes a file, if it exists; trimming is held.
func (l *Log) remove(path string) error {
	err := l.fs.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	l.unsettled = true
	return err
}

// rewrite replaces a file with one that has the entries of some segments; trimming is held.
func (l *Log) rewrite(f *file, kept map[Segment]int64) (size int64, _ error) {
	path := l.fs.PathJoin(l.dir, rewriteName)
	out, err := l.fs.CreateFile(path)
	if err != nil {
		return 0, err
	}
	l.unsettled = true
	size, err = copyEntries(out, f, kept)
	if err = errors.Join(err, out.Close()); err == nil {
		err = l.fs.Rename(path, f.path)
	}
	return size, err
}

// copyEntries writes the entries of some segments to a new file, and syncs that.
func copyEntries(out volume.File, f *file, segments map[Segment]int64) (size int64, _ error) {
	group := beginGroup(nil)
	for segment := range segments {
		err := f.each(segment, func(e Entry) error {
			group = appendEntry(group, e)
			if len(group) < maxGroup {
				return nil
			}
			size += int64(len(group))
			_, err := out.Write(sealGroup(group, f.salt))
			group = beginGroup(group)
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	// The empty group shows that the others were synced.
	data := append(sealGroup(group, f.salt), sealGroup(beginGroup(nil), f.salt)...)
	return size + int64(len(data)), writeAndSync(out, data)
}
