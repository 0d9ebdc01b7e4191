package durability

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/disk"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/tasks"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
)

// Synced is the Mode of storage.sync: a batch is shown to consumers and acknowledged only after an fsync.
//
// For a small append, that is the fsync of the shared write-ahead log. A large append syncs its own segment, and so
// does any append that the shared log cannot take or fails to commit. Both ways end in Log.Show, and an
// acknowledgement waits until its bytes are visible. A partition runs one fsync at a time, and the appends that
// arrive meanwhile share the next.
type Synced struct {
	syncer Syncer
	shared *SharedLog
	guard  *disk.Guard
	tasks  *tasks.Group
	slots  volume.Slots // for the syncs of segments
	names  *names
}

// NewSynced returns the mode. The syncs of segments run in background.
func NewSynced(syncer Syncer, shared *SharedLog, guard *disk.Guard, background *tasks.Group) *Synced {
	return &Synced{
		syncer: syncer, shared: shared, guard: guard, tasks: background,
		slots: make(volume.Slots, volume.ConcurrentSyncs), names: newNames(syncer.Dir, background),
	}
}

// Admit implements Mode.
func (m *Synced) Admit(ctx context.Context, n int, size func(int) int64) (wal.Permit, int, error) {
	return m.shared.log.Admit(ctx, n, size)
}

// Track implements Mode.
func (m *Synced) Track(p Log, _ Topic) Tracker { return &syncTracker{mode: m, log: p} }

// VisibleIsDurable implements Mode.
func (*Synced) VisibleIsDurable() bool { return true }

// CreatedDir implements Mode. The syncs for the directory's files wait for this one.
func (m *Synced) CreatedDir(parent string) error {
	_, err := m.names.created(parent)
	return err
}

// SyncQueued implements Mode. The shared log has its own background work, and there is no other.
func (*Synced) SyncQueued() {}

// SyncAtShutdown implements Mode. Bytes that are still hidden mean that a sync could not open their file.
func (m *Synced) SyncAtShutdown(logs []Log) error {
	var work errgroup.Group
	work.SetLimit(ConcurrentFlushes)
	for _, p := range logs {
		if status, err := p.Status(); err == nil && status.Last.VisibleSize < status.Last.Size {
			work.Go(func() error { return m.syncer.syncFile(p, status.Last.File) })
		}
	}
	return work.Wait()
}

// syncTracker is the Tracker of Synced.
type syncTracker struct {
	mode *Synced
	log  Log
	// lastCommit is the commit of the shared log that contains the partition's last batch. It is nil if that batch
	// did not go to the shared log.
	lastCommit *wal.Commit
	// sharedBytes counts what has gone from the last segment to the shared log since its last early sync.
	sharedBytes int64
	// unsharedEnd is the position in the active segment where the latest batch ends that did not go to the shared
	// log. It is reset to 0 once that batch is known to be durable. Until then, each entry needs a mark before it
	// (wal/marks.go).
	unsharedEnd int64
	// name is the sync that makes the name of the last segment's file durable. It is nil for a recovered file.
	name atomic.Pointer[dirSync]

	mu      sync.Mutex
	running *runningSync // the fsync in flight, or nil
	// markedEnd is not 0 while the shared log has a mark which says that the bytes up to this position are not all
	// synced. showSynced must then correct that mark.
	markedEnd int64
}

// runningSync is an fsync in flight. done is closed when it ends.
type runningSync struct {
	done chan struct{}
	// openErr is why the file could not be opened. It is valid once done is closed.
	openErr error
}

func (t *syncTracker) CreatedFile(dir string) error {
	name, err := t.mode.names.created(dir)
	if err != nil {
		return err
	}
	name.then(func(err error) {
		if err != nil && t.log.Err() == nil {
			t.mode.syncer.takeOffline(t.log, err)
		}
	})
	t.name.Store(name)
	return nil
}

func (t *syncTracker) AwaitName() { _ = t.name.Load().result() } // a failure has taken the partition offline

func (t *syncTracker) Wrote(w Write) {
	if w.position() == 0 {
		t.sharedBytes, t.unsharedEnd = 0, 0
	}
	t.lastCommit = t.share(w)
	if t.lastCommit == nil {
		t.unsharedEnd = w.Extent.Size
	}
}

// share adds a batch to the shared log, whose commit will show it. It returns that commit, or nil if
// the batch needs a sync of its own segment.
func (t *syncTracker) share(w Write) *wal.Commit {
	shared := t.mode.shared
	if !shared.takes(w.AppendSize) {
		return nil
	}
	t.sharedBytes += int64(len(w.Batch))
	if shared.syncEarly(t.log, w.File, t.sharedBytes) {
		t.sharedBytes = 0
	}
	if !t.markUnshared(w.File) {
		return nil
	}
	entry := wal.Entry{Segment: inSharedLog(t.log, w.File), Position: w.position(), Data: w.Batch}
	return shared.log.Append(entry, func() { t.showCommitted(w) })
}

// showCommitted makes a batch visible that the shared log has committed, but not before its file's name is durable.
// It must not wait for that, because it holds up the next commit. An offline partition shows nothing.
func (t *syncTracker) showCommitted(w Write) {
	if name := t.name.Load(); !name.ended() {
		name.then(func(error) { t.log.Show(w.File, w.position(), w.Extent) })
		return
	}
	t.log.Show(w.File, w.position(), w.Extent)
}

// markUnshared writes a mark, which tells the shared log how much of the segment is durable, if the next entry
// follows a batch that bypassed the log. It returns false if the log refuses the mark.
func (t *syncTracker) markUnshared(f *segment.File) bool {
	if t.unsharedEnd == 0 {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	status, _ := t.log.Status() // the waiter reports a failure
	if t.mode.shared.log.Mark(inSharedLog(t.log, f), status.Last.VisibleSize) == nil {
		return false
	}
	if status.Last.VisibleSize < t.unsharedEnd {
		t.markedEnd = t.unsharedEnd
	} else {
		t.unsharedEnd = 0
	}
	return true
}

// showSynced makes a synced extent visible, and corrects the marks that call it unsynced. Otherwise a replay
// would take damage to it for an interrupted write, and silently drop the acknowledged batches behind it.
//
// No append waits for the commit of the new mark, because that would cost it another sync.
func (t *syncTracker) showSynced(f *segment.File, synced schema.Extent) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.log.Show(f, 0, synced)
	if t.markedEnd == 0 {
		return
	}
	if commit := t.mode.shared.log.Mark(inSharedLog(t.log, f), synced.Size); commit != nil {
		commit.Start()
	}
	if synced.Size >= t.markedEnd {
		t.markedEnd = 0
	}
}

func (t *syncTracker) Pending() Waiter {
	status, _ := t.log.Status() // the waiter reports a failure
	if status.Last.File == nil {
		return nil
	}
	return &pendingSync{tracker: t, file: status.Last.File, size: status.Last.Size, commit: t.lastCommit}
}

// BeforeRoll keeps a later record from becoming visible or durable before an earlier one.
func (t *syncTracker) BeforeRoll() error { return t.SyncAll() }

func (t *syncTracker) Rolled(_ segment.Segment, next int64) { t.log.MarkSynced(0, next) }

// Recovered syncs at once, because consumers may see only synced records.
func (t *syncTracker) Recovered(unsynced []segment.Segment) error {
	return t.mode.syncer.SyncFiles(t.log, unsynced...)
}

// SyncWithin has nothing to do, because every write has started its sync.
func (*syncTracker) SyncWithin(int64) {}

func (t *syncTracker) SyncAll() error {
	status, _ := t.log.Status() // syncTo reports a failure
	return t.syncTo(context.Background(), status.Last.File, status.Last.Size)
}

// syncTo waits until the first size bytes of a segment are durable.
func (t *syncTracker) syncTo(ctx context.Context, f *segment.File, size int64) error {
	for {
		running, err := t.startSync(f, size)
		if err != nil {
			return outcomeUnknown(err)
		}
		if running == nil {
			return nil
		}
		select {
		case <-running.done:
			if running.openErr != nil {
				return outcomeUnknown(running.openErr)
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// startSync returns the running sync, and starts one if there is none. It returns nil if the first size
// bytes of the segment are durable, and an error if the partition is offline or was deleted before that.
func (t *syncTracker) startSync(f *segment.File, size int64) (*runningSync, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	status, err := t.log.Status()
	durable := status.Last.File != f || status.Last.VisibleSize >= size // earlier segments are wholly visible
	if durable && errors.Is(err, backend.ErrUnknownTopic) {
		return nil, nil
	}
	if durable || err != nil {
		return nil, err
	}
	if t.running == nil {
		run := &runningSync{done: make(chan struct{})}
		t.running = run
		t.mode.tasks.Go(func() { t.runSync(f, run) })
	}
	return t.running, nil
}

// runSync syncs a segment, and makes the synced records visible to consumers.
func (t *syncTracker) runSync(f *segment.File, run *runningSync) {
	syncer := t.mode.syncer
	end := syncer.Dir.FS.Saturation.Begin()
	defer end()
	t.mode.slots.Take()
	defer t.mode.slots.Release()

	// The sync covers what has been written by now. A segment that is no longer the last needs none.
	if status, _ := t.log.Status(); status.Last.File == f {
		err := syncer.Dir.Health.Watch(func() error { return syncer.syncFile(t.log, f) })
		if err == nil {
			t.AwaitName()
			t.showSynced(f, status.Last.Extent)
		} else if t.log.Err() == nil { // a failed fsync would have taken the partition offline
			run.openErr = t.mode.guard.WriteError(fmt.Errorf("sync %s: %w", t.log.ID(), err))
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running = nil
	close(run.done)
}

// pendingSync is the Waiter of Synced.
type pendingSync struct {
	tracker *syncTracker
	file    *segment.File
	size    int64       // the number of bytes of the segment that must be durable
	commit  *wal.Commit // the shared log's commit that has the last of those bytes, or nil
}

// start starts the commit, or else the segment's own sync if that is needed.
func (s *pendingSync) start() {
	if s.commit != nil {
		s.commit.Start()
		return
	}
	_, _ = s.tracker.startSync(s.file, s.size) // awaitSegment asks again
}

func (s *pendingSync) awaitSharedLog(ctx context.Context) error {
	if s.commit == nil {
		return nil
	}
	if err := s.commit.Wait(ctx); err != nil {
		return err
	}
	// If the sync of the file's name fails, the partition is offline, which awaitSegment reports.
	if err := s.tracker.name.Load().wait(ctx); err != nil {
		return err
	}
	// The batch is now visible, unless the commit has failed or an earlier append is not synced.
	s.commit = nil
	s.start()
	return nil
}

func (s *pendingSync) awaitSegment(ctx context.Context) error {
	return s.tracker.syncTo(ctx, s.file, s.size)
}
