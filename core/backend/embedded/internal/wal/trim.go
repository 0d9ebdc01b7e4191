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

// entries calls use for the entries that belong into a segment file of the given length.
//
// It skips an entry that begins beyond the file's end, and so would leave a hole. Such an entry follows a large
// append that was lost, and so was never acknowledged. Or the store is a copy, in which the segment was copied before
// the log. Only if the log is damaged can acknowledged entries lie behind a hole, so those are then kept.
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
// Normally it calls pace and store in turn, for one segment at a time. While that is too slow to keep up with the
// appends, or if pace is nil, up to volume.ConcurrentSyncs more goroutines call store.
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
		// The sync of the directory makes the removals and rewrites durable. A rewrite that failed or was interrupted
		// may also have left its temporary file.
		err := errors.Join(l.remove(l.fs.PathJoin(l.dir, rewriteName)), l.fs.SyncDir(l.dir))
		errs = append(errs, err)
		l.unsettled = err != nil
	}
	return errors.Join(errs...)
}

// pacedHelpers returns how many segments a trim that lags stores at a time. Every commit waits behind their syncs in
// the volume's queue. So together, those segments should have only as many bytes as it takes to keep the volume busy.
//
// Say that the volume syncs a page in 2 ms, so that 2 MiB keep it busy. If a round of 200 MiB has 1,000 segments, ten
// average ones have that many bytes. The result is one more than that.
func pacedHelpers(round int64, segments int, pageSync time.Duration) int {
	busyBytes := trimBytesPerMs * max(pageSync.Milliseconds(), 2)
	busySegments := busyBytes * int64(segments) / max(round, 1)
	return int(min(1+busySegments, volume.ConcurrentSyncs))
}

// inStep calls store with the index of each of the trim's segments. The calling goroutine does so at the rate of
// pace, and the helper goroutines join in whenever the throttle finds that the trim lags.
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
	more := pace != nil && segments > 0 // without a pace, the helpers store all segments
	for more {
		pace(ctx)
		more = storeNext(false)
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

// reduce removes from a file the entries of all segments but those in kept. It deletes the file if none are kept, and
// otherwise rewrites it if necessary; trimming is held.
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
	// End with an empty group. An invalid group counts as damage only if another follows it, and no group of this
	// file can be an interrupted write.
	data := append(sealGroup(group, f.salt), sealGroup(beginGroup(nil), f.salt)...)
	return size + int64(len(data)), writeAndSync(out, data)
}
