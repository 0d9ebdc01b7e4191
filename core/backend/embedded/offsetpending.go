package embedded

import "github.com/iggykafka/gateway/internal/util/iolock"

// pendingOffsets hides committed offsets until they are synced. Pebble shows a batch before its
// sync has finished, and keeps showing it if the sync fails. A consumer could then read an offset
// that a power failure takes back. Readers get the previous value instead, so they never wait for
// a sync. The zero value is ready for use.
type pendingOffsets struct {
	mu   iolock.Mutex
	keys map[string]*pendingOffset
}

// pendingOffset belongs to a key with commits that are in flight or have failed.
type pendingOffset struct {
	synced  []byte // nil if the key has no synced value
	commits int
}

// commit calls write, which applies the changes to m and syncs them. If m fails, the changes stay
// hidden until the store reopens, and recovery syncs or drops them.
func (p *pendingOffsets) commit(m *meta, changes []offsetChange, write func() error) error {
	if !m.sync || m.failure() != nil {
		return write()
	}
	hidden, err := p.hide(m, changes)
	if err == nil {
		err = write()
	}
	if err == nil || m.failure() == nil {
		p.release(changes[:hidden], err == nil)
	}
	return err
}

// hide notes the present values of the keys, and returns for how many changes it has done so.
func (p *pendingOffsets) hide(m *meta, changes []offsetChange) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.keys == nil {
		p.keys = map[string]*pendingOffset{}
	}
	for i, c := range changes {
		pending := p.keys[string(c.key)]
		if pending == nil {
			value, err := m.get(c.key)
			if err != nil {
				return i, err
			}
			pending = &pendingOffset{synced: value}
			p.keys[string(c.key)] = pending
		}
		pending.commits++
	}
	return len(changes), nil
}

// release ends a commit that was either synced or never applied.
func (p *pendingOffsets) release(changes []offsetChange, synced bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range changes {
		pending := p.keys[string(c.key)]
		if pending.commits--; pending.commits == 0 {
			delete(p.keys, string(c.key))
		} else if synced {
			pending.synced = c.value
		}
	}
}

// visible takes a value that was just read, and returns the one to show, or nil if there is none.
func (p *pendingOffsets) visible(key, value []byte) []byte {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if pending := p.keys[string(key)]; pending != nil {
		return pending.synced
	}
	return value
}
