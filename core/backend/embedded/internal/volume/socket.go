package volume

import (
	"errors"
	"io/fs"
	"net"
)

// Listen creates a Unix socket in a directory of its own, which only the store's owner and root can enter.
// The caller holds the lock, and calls RemoveSocket after it has closed the listener.
func (d *Dir) Listen(path string) (net.Listener, error) {
	if d.held == nil {
		return nil, errors.ErrUnsupported
	}
	// A directory that a crash has left is not used again, because its mode may have been changed since,
	// as Kubernetes does for fsGroup.
	if err := d.RemoveSocket(path); err != nil {
		return nil, err
	}
	if err := d.FS.MkdirAll(d.FS.PathDir(path), DirMode); err != nil {
		return nil, err
	}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		return nil, errors.Join(err, d.RemoveSocket(path))
	}
	listener.SetUnlinkOnClose(false) // that goes by the path, which may lead to another store by then
	return listener, nil
}

// RemoveSocket removes what Listen has created, and nothing else that has the directory's name or is in it.
func (d *Dir) RemoveSocket(path string) error {
	for _, name := range []string{path, d.FS.PathDir(path)} {
		if err := d.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
