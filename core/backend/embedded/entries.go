package embedded

import (
	"bytes"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
)

// entryStore keeps the entries of backend.Entries in the metadata.
type entryStore struct {
	meta *meta
	disk *diskGuard
}

func (e entryStore) all(kind string) (map[string][]byte, error) {
	found := map[string][]byte{}
	prefix := entryKey(kind, "")
	return found, e.meta.scan(prefix, func(key, value []byte) error {
		found[string(key[len(prefix):])] = bytes.Clone(value)
		return nil
	})
}

// change applies all changes or none. A nil value deletes its entry.
func (e entryStore) change(kind string, changes map[string][]byte) error {
	if err := backend.CheckEntries(kind, changes); err != nil {
		return err
	}
	b := e.meta.db.NewBatch()
	for name, value := range changes {
		key := entryKey(kind, name)
		var err error
		if value == nil {
			err = b.Delete(key, nil)
		} else if err = e.disk.roomForMetadata(); err != nil {
			return err
		} else {
			err = b.Set(key, value, nil)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", backend.ErrStorage, err)
		}
	}
	return e.meta.commit(b, acknowledged)
}
