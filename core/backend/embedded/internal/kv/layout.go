package kv

import (
	"cmp"
	"encoding/json"
	"strconv"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// layout is the store's layout version (schema/layout.go), which keeps earlier releases from opening a store that
// they would misread. Most features raise it for good: that is the lasting version. The shared log raises it only
// while the log may have entries. During that time, schema.KeyFormat holds schema.LayoutSharedLog, and
// schema.KeyLastingLayout holds the version to return to.
type layout struct {
	lasting   int  // the version apart from the shared log; 0 in a new store
	sharedLog bool // the shared log may have entries
}

// changeLayout applies change to the layout, adds the result to b, and commits b durably.
func (m *DB) changeLayout(b *Batch, change func(*layout)) error {
	m.layoutMu.Lock()
	defer m.layoutMu.Unlock()
	if m.layout.lasting == 0 {
		stored, err := m.readLayout()
		if err != nil {
			return err
		}
		m.layout = stored
	}
	next := m.layout
	change(&next)
	switch {
	case next == m.layout: // nothing to write; if an earlier write of it has failed, this commit fails too
	case next.sharedLog:
		b.Set(schema.PlainKey(schema.KeyFormat), schema.EncodeLayout(schema.LayoutSharedLog))
		b.Set(schema.PlainKey(schema.KeyLastingLayout), schema.EncodeLayout(next.lasting))
	default:
		b.Set(schema.PlainKey(schema.KeyFormat), schema.EncodeLayout(next.lasting))
		if m.layout.sharedLog {
			b.Delete(schema.PlainKey(schema.KeyLastingLayout))
		}
	}
	b.OnCommit(func() { m.layout = next })
	return b.Commit(Durable)
}

func (m *DB) readLayout() (layout, error) {
	stored, err := m.Get(schema.PlainKey(schema.KeyFormat))
	if version, _ := strconv.Atoi(string(stored)); version != schema.LayoutSharedLog {
		return layout{lasting: version}, err
	}
	stored, err = m.Get(schema.PlainKey(schema.KeyLastingLayout))
	version, _ := strconv.Atoi(string(stored))
	return layout{lasting: cmp.Or(version, schema.LayoutTransactions), sharedLog: true}, err // a repair drops the key
}

// MarkSharedLog commits b durably, with a layout that says whether the shared log may have entries.
func (m *DB) MarkSharedLog(b *Batch, mark bool) error {
	return m.changeLayout(b, func(l *layout) { l.sharedLog = mark })
}

// RaiseLayout durably sets the lasting layout version, unless it is at least that high.
func (m *DB) RaiseLayout(version int) error {
	return m.changeLayout(m.Batch(), func(l *layout) { l.lasting = max(l.lasting, version) })
}

// LastProcess returns what the previous process has stored about its boot and its shutdown.
func (m *DB) LastProcess() (r schema.Process, err error) {
	v, err := m.Get(schema.PlainKey(schema.KeyLastProcess))
	if err == nil && v != nil {
		err = json.Unmarshal(v, &r)
	}
	return r, err
}

// SaveProcess stores r, and whether the shared log may have entries from now on.
func (m *DB) SaveProcess(r schema.Process, sharedLog bool) error {
	b := m.Batch()
	b.Set(schema.PlainKey(schema.KeyLastProcess), r.Encode())
	return m.MarkSharedLog(b, sharedLog)
}
