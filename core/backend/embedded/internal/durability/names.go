package durability

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/tasks"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// A new file survives a power failure only once its directory has been synced. If each partition did that before its
// first write, a request to 2,000 new partitions would wait for 2,000 syncs in sequence. So the sync runs in the
// background, and the files that are created meanwhile share the next one. Records are written to a new file at once,
// and may be committed to the shared log, but they stay hidden and unacknowledged until the file's name is durable.
// If a power failure loses the name, the replay drops those entries.

// names syncs the directories in which files and subdirectories have been created.
type names struct {
	dir   *volume.Dir
	tasks *tasks.Group
	slots volume.Slots // for the syncs that have not ended, each of which has its directory open

	mu sync.Mutex
	// latest has the last sync of each directory, until that has succeeded. A failed one stays until the store reopens,
	// and fails all later ones, because their success would prove nothing.
	latest map[string]*dirSync
}

func newNames(dir *volume.Dir, background *tasks.Group) *names {
	return &names{dir: dir, tasks: background, slots: make(volume.Slots, volume.ConcurrentDirSyncs), latest: map[string]*dirSync{}}
}

// created returns the sync that makes a name durable which has just been created in the directory at path. That sync
// ends only once the directory's own name is durable too.
func (n *names) created(path string) (*dirSync, error) {
	if s := n.notBegun(path); s != nil {
		return s, nil
	}
	// Open the directory now. A lack of file descriptors then refuses one batch, and cannot fail a sync for which
	// written batches wait.
	n.slots.Take()
	dir, err := n.dir.FS.OpenDir(path)
	if err != nil {
		n.slots.Release()
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	s := &dirSync{done: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	previous, parent := n.latest[path], n.latest[n.dir.FS.PathDir(path)]
	n.latest[path] = s
	n.tasks.Go(func() {
		defer n.slots.Release()
		defer dir.Close()
		err := previous.result()
		n.begin(s)
		if err == nil {
			err = n.sync(path, dir)
		}
		n.end(path, s, cmp.Or(err, parent.result()))
	})
	return s, nil
}

// notBegun returns the sync of a directory that still waits for the previous one, or nil.
func (n *names) notBegun(path string) *dirSync {
	n.mu.Lock()
	defer n.mu.Unlock()
	if s := n.latest[path]; s != nil && !s.begun {
		return s
	}
	return nil
}

func (n *names) begin(s *dirSync) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s.begun = true
}

// sync syncs a directory. A failure is recorded here, and not again by the syncs and partitions that it fails.
func (n *names) sync(path string, dir volume.File) error {
	err := n.dir.Health.Watch(dir.Sync)
	if err != nil {
		n.dir.Health.SyncFailed(fmt.Errorf("%s: %w", path, err))
	}
	return err
}

func (n *names) end(path string, s *dirSync, err error) {
	s.end(err)
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil && n.latest[path] == s {
		delete(n.latest, path)
	}
}

// dirSync is one sync of a directory. A nil one has succeeded.
type dirSync struct {
	begun bool // guarded by names.mu; a name that is created from then on needs the next sync

	mu    sync.Mutex
	after []func(error)
	err   error
	done  chan struct{} // closed once after has run
}

// ended reports whether the sync has succeeded or failed.
func (s *dirSync) ended() bool {
	if s == nil {
		return true
	}
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// wait waits until the sync has succeeded or failed. The error is the context's.
func (s *dirSync) wait(ctx context.Context) error {
	if s.ended() {
		return nil
	}
	select {
	case <-s.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// result waits for the sync, and returns its error.
func (s *dirSync) result() error {
	if s == nil {
		return nil
	}
	<-s.done
	return s.err
}

// then calls f with the sync's error once it has ended. Such functions run in the order of the calls of then.
func (s *dirSync) then(f func(error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended() {
		f(s.err)
		return
	}
	s.after = append(s.after, f)
}

func (s *dirSync) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	for _, f := range s.after {
		f(err)
	}
	s.after = nil
	close(s.done)
}
