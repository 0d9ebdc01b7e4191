// Package disktest has the disk on which the embedded store's packages are tested.
package disktest

import (
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/simdisk"
)

// Disk is a simulated disk that counts its operations, and can fail them.
type Disk struct {
	*simdisk.FS
	disk *simdisk.Disk

	mu     sync.Mutex
	counts map[errorfs.OpKind]int
	fault  errorfs.InjectorFunc
}

// New returns an empty disk that works.
func New() *Disk {
	d := &Disk{disk: simdisk.New(1), counts: map[errorfs.OpKind]int{}}
	d.FS = d.disk.Attach(func(op errorfs.Op) error {
		d.mu.Lock()
		d.counts[op.Kind]++
		fault := d.fault
		d.mu.Unlock()
		if fault == nil {
			return nil
		}
		return fault(op)
	})
	return d
}

// Inject lets fault decide the outcome of each operation. With nil, all operations succeed again.
func (d *Disk) Inject(fault errorfs.InjectorFunc) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = fault
}

// Fail fails every operation of a kind on the paths that contain a text. With a nil error, they succeed again.
func (d *Disk) Fail(kind errorfs.OpKind, path string, err error) {
	d.Inject(func(op errorfs.Op) error {
		if op.Kind == kind && strings.Contains(op.Path, path) {
			return err
		}
		return nil
	})
}

// Take returns the number of operations of a kind since the last call.
func (d *Disk) Take(kind errorfs.OpKind) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer delete(d.counts, kind)
	return d.counts[kind]
}

// Has reports whether a name exists.
func (d *Disk) Has(name string) bool {
	_, err := d.Stat(name)
	return err == nil
}

// Stores reports whether a name would survive a power failure.
func (d *Disk) Stores(name string) bool {
	_, err := d.disk.AfterPowerFailure(rand.New(rand.NewPCG(1, 1)), 0).Attach(func(errorfs.Op) error { return nil }).Stat(name) // #nosec G404 -- a seeded simulation
	return err == nil
}

// CreateWith creates a file with a text, and leaves it open.
func CreateWith(t *testing.T, files vfs.FS, name, text string) vfs.File {
	t.Helper()
	f, err := files.Create(name, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.Write([]byte(text))
	require.NoError(t, err)
	return f
}
