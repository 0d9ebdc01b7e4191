// Package simdisk is a file system in memory with a page cache that behaves as Linux's does. Unlike
// Pebble's vfs.MemFS, it has these properties:
//
//   - A sync covers only what was written before it began.
//   - After a failed sync, the pages stay readable, but no later sync writes them.
//   - A failed write may have written a part.
//   - In a power failure, a removal can survive that was not synced.
package simdisk

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
)

// pageSize is below the real one, so that small tests have records on several pages.
const pageSize = 1024

// Disk is a volume with its page cache, from one mount to the next.
type Disk struct {
	mu     sync.Mutex
	random *rand.Rand
	root   *node
}

// New returns an empty disk. The seed chooses how much of a failed operation takes effect.
func New(seed uint64) *Disk {
	return &Disk{random: rand.New(rand.NewPCG(seed, 0)), root: newDirectory()} // #nosec G404 -- it must be repeatable
}

// node is a file or a directory. Disk.mu guards it.
type node struct {
	// cached is what reads return, and stored what the volume has.
	cached, stored []byte
	// dirty has the pages that the next sync writes, and writing those of the running sync.
	dirty   map[int]bool
	writing map[int][]byte
	// syncing is held during a sync. It is a channel, so that waiting does not stop a virtual clock.
	syncing chan struct{}

	// entries is nil for a file. storedEntries lacks the changes in unsynced.
	entries, storedEntries map[string]*node
	unsynced               []change
	synced                 int // how many changes have left unsynced
}

// change is an atomic change of a directory. A nil node removes the name.
type change map[string]*node

func newFile() *node { return &node{dirty: map[int]bool{}, syncing: make(chan struct{}, 1)} }

func newDirectory() *node {
	return &node{entries: map[string]*node{}, storedEntries: map[string]*node{}}
}

func (c change) applyTo(entries map[string]*node) {
	for name, n := range c {
		entries[name] = n
		if n == nil {
			delete(entries, name)
		}
	}
}

func (c change) removes() bool { return slices.Contains(slices.Collect(maps.Values(c)), nil) }

func (n *node) change(c change) {
	c.applyTo(n.entries)
	n.unsynced = append(n.unsynced, c)
}

// page returns a page of data, which is short or empty at the end.
func page(data []byte, i int) []byte {
	return data[min(i*pageSize, len(data)):min((i+1)*pageSize, len(data))]
}

// put copies p to a position in data, which it extends with zeros.
func put(data, p []byte, at int) []byte {
	data = append(data, make([]byte, max(at+len(p)-len(data), 0))...)
	copy(data[at:], p)
	return data
}

func (n *node) write(p []byte, at int) {
	if len(p) == 0 {
		return
	}
	n.cached = put(n.cached, p, at)
	for i := at / pageSize; i*pageSize < at+len(p); i++ {
		n.dirty[i] = true
	}
}

// pending reports whether the kernel still means to write a page.
func (n *node) pending(i int) bool { return n.dirty[i] || n.writing[i] != nil }

// AfterPowerFailure returns what the next mount finds. Each unsynced page and directory change
// survives with a probability in percent.
func (d *Disk) AfterPowerFailure(random *rand.Rand, survival int) *Disk {
	survives := func() bool { return random.IntN(100) < survival }
	return d.clone(random.Uint64(), func(n *node) []byte {
		data := slices.Clone(n.stored)
		for i := 0; i*pageSize < len(n.cached); i++ {
			if n.pending(i) && survives() {
				data = put(data, page(n.cached, i), i*pageSize)
			}
		}
		return data
	}, func(n *node) map[string]*node {
		entries, complete := maps.Clone(n.storedEntries), true
		for _, c := range n.unsynced {
			// Pebble relies on a removal not overtaking the creation before it.
			if survives() && (complete || !c.removes()) {
				c.applyTo(entries)
			} else {
				complete = false
			}
		}
		return entries
	})
}

// Copy returns a disk on which all that can be read now is stored.
func (d *Disk) Copy() *Disk {
	return d.clone(0, func(n *node) []byte { return slices.Clone(n.cached) }, func(n *node) map[string]*node { return n.entries })
}

func (d *Disk) clone(seed uint64, data func(*node) []byte, entries func(*node) map[string]*node) *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	var clone func(*node) *node
	clone = func(n *node) *node {
		if n.entries == nil {
			file := newFile()
			file.stored = data(n)
			file.cached = slices.Clone(file.stored)
			return file
		}
		dir, kept := newDirectory(), entries(n)
		for _, name := range slices.Sorted(maps.Keys(kept)) {
			dir.entries[name] = clone(kept[name])
		}
		dir.storedEntries = maps.Clone(dir.entries)
		return dir
	}
	copied := New(seed)
	copied.root = clone(d.root)
	return copied
}

// Evict drops the clean pages from the cache. What a failed sync has left there becomes unreadable.
func (d *Disk) Evict() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.root.eachUnwritten(func(cached, stored []byte) { clear(cached[copy(cached, stored):]) })
}

// HasUnwrittenPages reports whether a failed sync has left pages that only the cache has.
func (d *Disk) HasUnwrittenPages() (found bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.root.eachUnwritten(func(_, _ []byte) { found = true })
	return found
}

func (n *node) eachUnwritten(each func(cached, stored []byte)) {
	for _, child := range n.entries {
		child.eachUnwritten(each)
	}
	for i := 0; i*pageSize < len(n.cached); i++ {
		if cached, stored := page(n.cached, i), page(n.stored, i); !n.pending(i) && !slices.Equal(cached, stored) {
			each(cached, stored)
		}
	}
}
