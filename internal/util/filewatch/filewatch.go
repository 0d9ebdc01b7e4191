// Package filewatch tells when files may have changed, so that they are read again
// without a restart.
//
// It watches the folders of the files and of their link targets, and not the files themselves. That is because a file
// is usually changed by replacing it, or by replacing a link, as Kubernetes does to update all files of a secret at
// once. Some file systems never report a change, and links above a folder are not watched, so the package also polls
// every [PollEvery].
//
// A look is one call of the function that the owner of the files passes to [Watch.Start]. It does not prove a change:
// it may be due to another file in the same folder, or to a poll. The owner has to find out whether anything is new.
package filewatch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fsnotify/fsnotify"
	"go.uber.org/zap"
)

const (
	// PollEvery is the time between the looks that happen without a reported change.
	PollEvery = time.Minute
	// longest limits how long a look waits for the folders to become quiet, because other files in them may change all
	// the time.
	longest = 2 * time.Second
	// maxLinks bounds a chain of links, as systems do.
	maxLinks = 40
)

// started has a key for each *Watch between its Start and Stop. It belongs to the process, as does
// the signal that asks for a reload.
var started sync.Map

// Reload makes every started watch of the process call its look function at once.
func Reload() {
	for w := range started.Range {
		select {
		case w.(*Watch).reload <- struct{}{}:
		default: // one is pending
		}
	}
}

// Watch watches files. The zero Watch gets no notifications, and only polls.
type Watch struct {
	files   []string
	notify  *fsnotify.Watcher // nil where there is none
	touched chan struct{}     // something happened in a folder
	failed  error             // why notifications are missing, so that only a poll may see a change

	reload chan struct{} // Reload was called
	forced atomic.Bool   // the current look is for Reload

	cancel  context.CancelFunc // nil before Start
	running sync.WaitGroup
}

// New begins to watch the folders of files, and ignores empty names. A caller that reads the files after New misses no
// change, because a change before Start causes a look after Start. Stop must be called even if Start is not.
func New(files ...string) *Watch {
	w := &Watch{files: slices.DeleteFunc(slices.Clone(files), func(f string) bool { return f == "" })}
	if w.notify, w.failed = fsnotify.NewWatcher(); w.failed != nil {
		return w
	}
	w.failed = w.follow()
	w.touched = make(chan struct{}, 1)
	w.running.Go(w.listen)
	return w
}

// Start calls look after a change in the folders, once they have been unchanged for the duration quiet, but after two
// seconds at the latest. It also calls look every [PollEvery]. Calls never overlap. It logs a warning if a folder
// cannot be watched.
func (w *Watch) Start(quiet time.Duration, log *zap.Logger, look func(now time.Time)) {
	if w.failed != nil {
		log.Warn("cannot watch files for changes; falling back to polling",
			zap.Strings("files", w.files), zap.Duration("every", PollEvery), zap.Error(w.failed))
	}
	ctx, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	w.reload = make(chan struct{}, 1)
	started.Store(w, nil)
	w.running.Go(func() { w.run(ctx, quiet, look) })
}

// Forced reports whether the current look is for [Reload], and so must read even a file that seems
// unchanged.
func (w *Watch) Forced() bool { return w.forced.Load() }

// Stop ends the watch. No look is under way when it returns.
func (w *Watch) Stop() {
	started.Delete(w)
	if w.cancel != nil {
		w.cancel()
	}
	if w.notify != nil {
		w.notify.Close()
	}
	w.running.Wait()
}

// listen receives each notification at once, and passes it on to run. On some systems, a notification that has not
// been received blocks both further ones and the adding of folders.
func (w *Watch) listen() {
	for open := true; open; {
		select {
		case _, open = <-w.notify.Events:
		case _, open = <-w.notify.Errors: // such as too many events at once
		}
		select {
		case w.touched <- struct{}{}:
		default: // nobody has looked since the last time
		}
	}
}

func (w *Watch) run(ctx context.Context, quiet time.Duration, look func(time.Time)) {
	poll := time.NewTicker(PollEvery)
	defer poll.Stop()
	var due <-chan time.Time // fires when the look after a change is due; nil if none is pending
	var latest time.Time     // the time beyond which further changes do not postpone that look
	for {
		var now time.Time
		w.forced.Store(false)
		select {
		case <-ctx.Done():
			return
		case <-w.touched:
			if due == nil {
				latest = time.Now().Add(longest)
			}
			due = time.After(min(quiet, time.Until(latest)))
			continue
		case <-w.reload:
			now = time.Now()
			w.forced.Store(true)
		case now = <-due:
			due = nil
		case now = <-poll.C:
			if due != nil {
				continue // in the middle of a change, after which there is a look
			}
		}
		_ = w.follow() // the poll is there for what cannot be watched
		look(now)
	}
}

// follow watches the folders that the files are in now, and no others. It is repeated before each look, because a link
// may have got a new target, or a folder may have been replaced by another of the same name.
func (w *Watch) follow() (failed error) {
	if w.notify == nil {
		return nil
	}
	now := folders(w.files)
	for _, folder := range now {
		if err := w.notify.Add(folder); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", folder, err))
		}
	}
	for _, before := range w.notify.WatchList() {
		if !slices.Contains(now, before) {
			_ = w.notify.Remove(before) // it may be gone
		}
	}
	return failed
}

// folders returns the folders that contain the files, and those that contain each target in their chains of links.
func folders(files []string) (all []string) {
	for _, file := range files {
		for range maxLinks {
			folder := filepath.Dir(file)
			if real, err := filepath.EvalSymlinks(folder); err == nil {
				folder = real
			}
			if !slices.Contains(all, folder) {
				all = append(all, folder)
			}
			target, err := os.Readlink(file)
			if err != nil {
				break // no link
			}
			file = target
			if !filepath.IsAbs(target) {
				file = filepath.Join(folder, target)
			}
		}
	}
	return all
}
