package disktest

import (
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// FailNth fails only the n-th operation from now on, counted from 0. The returned function removes the fault, and
// returns the operation that has failed. reached is false if there were too few operations.
func (d *Disk) FailNth(n int, err error) (mend func() (failed errorfs.Op, reached bool)) {
	var mu sync.Mutex
	var failed errorfs.Op
	d.Inject(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		n--
		if n != -1 {
			return nil
		}
		failed = op
		return err
	})
	return func() (errorfs.Op, bool) {
		d.Inject(nil)
		mu.Lock()
		defer mu.Unlock()
		return failed, n < 0
	}
}

var changeNames = map[errorfs.OpKind]string{
	errorfs.OpMkdirAll: "mkdir", errorfs.OpCreate: "create", errorfs.OpLink: "link", errorfs.OpRename: "rename",
	errorfs.OpRemove: "remove", errorfs.OpRemoveAll: "remove", errorfs.OpFileWrite: "write", errorfs.OpFileWriteAt: "write",
	errorfs.OpFileSync: "sync", errorfs.OpFileSyncData: "sync",
}

// Changes removes any injected fault, and returns the changes and syncs during an action, such as "sync /dir".
// Opening a file for writing counts as "create".
func (d *Disk) Changes(action func()) []string {
	var mu sync.Mutex
	var changes []string
	d.Inject(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if name, ok := changeNames[op.Kind]; ok {
			changes = append(changes, name+" "+op.Path)
		}
		return nil
	})
	action()
	d.Inject(nil)
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(changes)
}

// TakeUnclosed returns how many more attempts there have been to open a file than to close one, since the last call.
func (d *Disk) TakeUnclosed() int {
	return d.Take(errorfs.OpCreate) + d.Take(errorfs.OpOpen) + d.Take(errorfs.OpOpenDir) - d.Take(errorfs.OpFileClose)
}
