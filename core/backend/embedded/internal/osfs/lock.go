//go:build linux || darwin

package osfs

import (
	"errors"
	"io"
	iofs "io/fs"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// lockedHere has the files that this process has locked, as keys of the type lockID. It is needed because an fcntl
// lock does not exclude the process that holds it. That process would even lose the lock by closing any descriptor of
// the file, so it must not open the file a second time.
var lockedHere sync.Map

// lockID identifies a lock file by its directory, because it may not exist yet.
type lockID struct {
	dir  fileID
	name string
}

var errLockedHere = errors.New("lock held by current process")

// Lock takes the same kind of lock as vfs.Default, which every release of the gateway uses. A read-only Dir creates
// no lock file: if there is none, no process has the lock.
func (d *dir) Lock(path string) (io.Closer, error) {
	parent, err := d.stat(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	id := lockID{idOf(parent), filepath.Base(path)}
	if _, taken := lockedHere.LoadOrStore(id, d); taken { // d keeps the directory's ID in use
		return nil, errLockedHere
	}
	f, err := d.openLocked(path)
	if err != nil {
		lockedHere.Delete(id)
		if d.readOnly && errors.Is(err, iofs.ErrNotExist) {
			return io.NopCloser(nil), nil
		}
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.locks[path] = f
	return lock{d, f, id}, nil
}

func (d *dir) openLocked(path string) (f *os.File, err error) {
	whole := unix.Flock_t{Type: unix.F_WRLCK}
	if d.readOnly {
		whole.Type = unix.F_RDLCK
		f, err = d.open(path, unix.O_RDONLY)
	} else {
		f, err = d.openOrCreate(path)
	}
	if err != nil {
		return nil, err
	}
	if err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &whole); err != nil {
		_ = f.Close() // it has no data to lose
		return nil, err
	}
	return f, nil
}

type lock struct {
	dir  *dir
	file *os.File
	id   lockID
}

func (l lock) Close() error {
	defer lockedHere.Delete(l.id)
	l.dir.mu.Lock()
	delete(l.dir.locks, l.file.Name())
	l.dir.mu.Unlock()
	return l.file.Close()
}
