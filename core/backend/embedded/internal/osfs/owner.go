//go:build linux || darwin

package osfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// A store belongs to the gateway's user, but operators run commands on it as root. Files that root creates must then
// be given to that user. The user is taken from the "model", a subdirectory that the gateway has created. The data
// directory itself would not do: it may be a mount point or part of a backup, and so belong to root.

func (d *dir) modelDirectory() *unix.Stat_t {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.model
}

// giveToOwner calls chown if root has created a file in another user's store. It ignores a failure,
// because root may lack the capability, and can use the file anyway.
func (d *dir) giveToOwner(chown func(user, group int) error) {
	if model := d.modelDirectory(); model != nil && model.Uid != 0 && os.Geteuid() == 0 {
		_ = chown(int(model.Uid), int(model.Gid))
	}
}

// Inaccessible returns the files at or below the paths that the store's owner cannot use, and that owner. It
// finds none if there is no model, or root owns the store.
//
// The owner must have on each file the permissions that it has on the model, but needs to execute only directories.
// Full permissions are not required, because a backup may be write-protected as a whole.
func (d *dir) Inaccessible(paths ...string) (found []string, _ Owner) {
	model := d.modelDirectory()
	if model == nil || model.Uid == 0 {
		return nil, Owner{}
	}
	owner := Owner{model.Uid, model.Gid}
	d.walk(paths, func(path string, stat *unix.Stat_t) {
		needed := owner.permissions(model)
		if stat.Mode&unix.S_IFMT != unix.S_IFDIR {
			needed &^= unix.S_IXOTH // the execute bit, which permissions has shifted to the lowest place
		}
		if owner.permissions(stat)&needed != needed {
			found = append(found, path)
		}
	})
	return found, owner
}

// permissions returns the read, write and execute bits of a file's mode that apply to the owner. It shifts them
// to the lowest three places, where a mode has the bits for others.
func (o Owner) permissions(stat *unix.Stat_t) int {
	mode := int(stat.Mode)
	switch {
	case stat.Uid == o.User:
		mode >>= 6
	case stat.Gid == o.Group:
		mode >>= 3
	}
	return mode & unix.S_IRWXO
}
