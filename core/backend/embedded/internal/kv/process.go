package kv

import (
	"encoding/json"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// LastProcess returns what the previous process has stored about its boot and its shutdown.
func (m *DB) LastProcess() (r schema.Process, err error) {
	v, err := m.Get(schema.PlainKey(schema.KeyLastProcess))
	if err == nil && v != nil {
		err = json.Unmarshal(v, &r)
	}
	return r, err
}

// SaveProcess durably stores r, and the layout version of this release.
func (m *DB) SaveProcess(r schema.Process) error {
	b := m.Batch()
	b.Set(schema.PlainKey(schema.KeyLastProcess), r.Encode())
	b.Set(schema.PlainKey(schema.KeyFormat), schema.Layout())
	b.Delete(schema.PlainKey(schema.KeyLastingLayout))
	return b.Commit(Durable)
}
