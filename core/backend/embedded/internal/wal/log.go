package wal

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// Options are a log's limit and dependencies.
type Options struct {
	// MaxBytes limits the files together. They hold two rounds: the one that is trimmed, and the next.
	MaxBytes int64
	// Usable returns the disk space that records may still take. While that is little, the rounds are shorter. It is
	// called for each entry, and must not block.
	Usable func() int64
	// WitnessDir is an existing directory for the witnesses (witness.go).
	WitnessDir string
	// Run runs the I/O of each commit, and returns its error. It lets the caller notice a failure or a
	// hang before the appends do.
	Run func(commit func() error) error
}

// Log is a write-ahead log in a directory, which exists only while it is needed. It is safe for
// concurrent use. Its locks are taken in the order of their fields, and guard those that follow them.
type Log struct {
	fs       *volume.FS
	dir      string
	opts     Options
	throttle *throttle
	commits  sync.WaitGroup
	joined   chan struct{} // receives a value when a request begins to wait for a commit
	damaged  []string      // set by Load

	trimming iolock.Mutex
	// unsettled is set if a file may have been removed or replaced without a sync of the directory, so that a power
	// failure could bring it back.
	unsettled bool
	inherited []witness // those that Load has found, until they are removed

	writing  iolock.Mutex
	files    []*file     // oldest first
	out      volume.File // the last of them, if it takes more groups
	sequence uint64      // of the last file
	used     bool        // the directory may exist
	hasDir   bool        // the directory exists, and its name is synced

	preparer  preparer
	gathering gathering

	mu     sync.Mutex
	queue  []*Commit // not begun yet, oldest first; the last takes the next entry unless it is full
	spare  []byte    // the buffer of an earlier commit
	size   int64     // of the files and commits
	failed bool      // a commit has failed since the last Trim began
}

// maxGroup is the size from which a commit is full. It bounds the memory that reading a file takes, and
// how long a commit keeps the volume from other work.
const maxGroup = 4 << 20

// New returns a log that does nothing until Load.
func New(fs *volume.FS, dir string, opts Options) *Log {
	return &Log{fs: fs, dir: dir, opts: opts, throttle: newThrottle(opts.MaxBytes, opts.Usable), joined: make(chan struct{}, 1)}
}

// Load reads the files of earlier processes, for the first Trim, and changes nothing. It returns the
// paths of those that are damaged. Trim would replay their intact entries, and delete them.
func (l *Log) Load() (damaged []string, _ error) {
	witnesses, err := l.listWitnesses()
	if err != nil {
		return nil, err
	}
	l.inherited = witnesses
	names, err := l.fs.List(l.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	l.used, l.unsettled = true, true
	slices.Sort(names)
	for _, name := range names {
		id, ok := parseName(name)
		if !ok {
			continue
		}
		f := l.newFile(id)
		c, err := f.load()
		if err != nil {
			return nil, err
		}
		if c.damaged {
			l.damaged = append(l.damaged, f.path)
		}
		for segment, entries := range c.entries {
			f.from[segment] = entries[0].position
		}
		f.size = c.intact
		l.files = append(l.files, f)
		l.sequence = id.sequence
		l.size += f.size
	}
	return l.damaged, nil
}

// Commit is a group of entries that share one sync.
type Commit struct {
	log     *Log
	start   sync.Once
	done    chan struct{}
	group   []byte
	members []member
	cost    int64  // of the entries, for the throttle
	endWait func() // nil unless it is full

	requests atomic.Int64 // that have called Wait
}

type member struct {
	segment   Segment
	position  int64
	committed func()
}

// Append adds a copy of an entry to the next commit, and returns that. If the commit succeeds, it
// calls committed, in the order of the entries. The entries of a segment must be appended in the order
// of their positions.
//
// Append never waits, so callers normally use Admit first. It returns nil if the log has failed since the last Trim,
// or if it is full. Despite Admit, it can fill up with entries that skipped admission, or that cannot be trimmed.
func (l *Log) Append(e Entry, committed func()) *Commit {
	l.mu.Lock()
	defer l.mu.Unlock()
	size := int64(entryHeaderSize + len(e.Data))
	begins := len(l.queue) == 0 || l.queue[len(l.queue)-1].full()
	if begins {
		size += groupHeaderSize
	}
	if l.failed || l.size+size > l.opts.MaxBytes {
		return nil
	}
	if begins {
		l.queue = append(l.queue, &Commit{log: l, done: make(chan struct{}), group: beginGroup(l.spare)})
		l.spare = nil
	}
	c := l.queue[len(l.queue)-1]
	c.group = appendEntry(c.group, e)
	c.members = append(c.members, member{e.Segment, e.Position, committed})
	l.size += size
	cost := costOf(int64(len(e.Data)))
	c.cost += cost
	l.throttle.add(cost)
	if c.full() {
		c.endWait = l.fs.Saturation.Begin() // a queue of full commits is saturation, even if each sync is fast
		c.Start()
	}
	return c
}

func (c *Commit) full() bool { return len(c.group) >= maxGroup }

// Start lets the commit begin once those before it have ended. Until then, it takes more entries.
// The channel is closed when it has succeeded or failed.
func (c *Commit) Start() <-chan struct{} {
	c.start.Do(func() {
		c.log.commits.Go(func() {
			c.log.writing.Lock()
			defer c.log.writing.Unlock()
			c.log.commitThrough(c)
		})
	})
	return c.done
}

// commitAll writes and syncs all queued commits, and returns the size of the current round up to their entries;
// writing is held.
func (l *Log) commitAll() (round int64) {
	l.mu.Lock()
	queue := l.queue
	l.queue = nil
	round = l.throttle.size()
	l.mu.Unlock()
	for _, c := range queue {
		l.commit(c)
	}
	return round
}

// commitThrough writes and syncs the queued commits up to and including last, unless another call has done so;
// writing is held.
func (l *Log) commitThrough(last *Commit) {
	for {
		select {
		case <-last.done:
			return
		default:
		}
		l.gather()
		l.mu.Lock()
		c := l.queue[0]
		l.queue = slices.Delete(l.queue, 0, 1)
		l.mu.Unlock()
		l.commit(c)
	}
}

// commit writes and syncs a commit that has left the queue; writing is held.
func (l *Log) commit(c *Commit) {
	defer close(c.done)
	began := time.Now()
	err := l.opts.Run(func() error { return l.write(c) })
	if err == nil {
		for _, m := range c.members {
			m.committed()
		}
	} else {
		l.seal()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = l.failed || err != nil
	inFlight := c.requests.Load()
	for _, next := range l.queue {
		inFlight += next.requests.Load()
	}
	l.gathering.expect(inFlight, time.Since(began))
	l.spare = c.group
	c.group, c.members = nil, nil
	l.throttle.committed(c.cost)
	if c.endWait != nil {
		c.endWait()
	}
}

// write adds a commit to the last file, or to a new one; writing is held.
func (l *Log) write(c *Commit) error {
	if l.out == nil {
		l.sequence++
		l.files = append(l.files, l.newFile(fileID{l.sequence, rand.Uint64()})) // #nosec G404 -- ChaCha8, seeded by the system
	}
	f := l.files[len(l.files)-1]
	f.size += int64(len(c.group))
	if l.out == nil {
		if err := l.create(f); err != nil {
			return err
		}
	}
	// Even after a failure, the file may have these entries.
	for _, m := range c.members {
		if _, known := f.from[m.segment]; !known {
			f.from[m.segment] = m.position
		}
	}
	if err := l.writeGroup(f, sealGroup(c.group, f.salt)); err != nil {
		return err
	}
	f.synced = f.size
	l.advanceWitness(f)
	return nil
}

// create opens a new file as out, and makes its name durable; writing is held.
func (l *Log) create(f *file) (err error) {
	l.used = true
	if !l.hasDir {
		if err := l.fs.MkdirAll(l.dir, volume.DirMode); err != nil {
			return err
		}
		if err := l.fs.SyncDir(l.fs.PathDir(l.dir)); err != nil {
			return err
		}
		l.hasDir = true
	}
	out, err := l.fs.CreateFile(f.path)
	if err != nil {
		l.hasDir = false // it may have been deleted
		return err
	}
	l.out = out
	if err := l.fs.SyncDir(l.dir); err != nil {
		return err
	}
	l.createWitness(f)
	return nil
}

// seal makes the next commit begin a new file; writing is held.
func (l *Log) seal() {
	if l.out != nil {
		_ = l.out.Close() // every committed entry has been synced
		l.out = nil
	}
}

// Holds reports whether the log may have an entry of one of the segments.
func (l *Log) Holds(segments ...Segment) bool {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.commitAll()
	return slices.ContainsFunc(l.files, func(f *file) bool {
		return slices.ContainsFunc(segments, func(s Segment) bool { _, ok := f.from[s]; return ok })
	})
}

// Close ends the commits, and closes the file. No other call may run meanwhile.
func (l *Log) Close() {
	l.commits.Wait()
	l.commitAll()
	l.seal()
}

// RemoveIfEmpty reports whether the volume certainly has no entry, and then removes the directory.
// No other call may run meanwhile. The next Append creates the directory again.
func (l *Log) RemoveIfEmpty() bool {
	if l.unsettled || len(l.files) > 0 || len(l.queue) > 0 {
		return false
	}
	if l.used {
		_ = l.fs.Remove(l.dir) // an empty one does no harm
	}
	l.used, l.hasDir = false, false
	return true
}
