package embedded

import (
	"bytes"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
)

// entryStore implements backend.Entries in the metadata store. An entry is a small named value,
// such as an ACL, a credential or a quota. Each kind of entry has its own set of names.
type entryStore struct {
	meta *meta
	disk *diskGuard
}

// all returns the entries of one kind, by name.
func (e entryStore) all(kind string) (map[string][]byte, error) {
	found := map[string][]byte{}
	prefix := entryKey(kind, "")
	return found, e.meta.scanSynced(prefix, func(key, value []byte) error {
		found[string(key[len(prefix):])] = bytes.Clone(value)
		return nil
	})
}

// change applies all changes or none. A nil value deletes its entry.
func (e entryStore) change(kind string, changes map[string][]byte) error {
	if err := backend.CheckEntries(kind, changes); err != nil {
		return err
	}
	b := e.meta.batch()
	for name, value := range changes {
		if value != nil {
			if err := e.disk.checkMetadataSpace(); err != nil {
				return err
			}
		}
		b.change(entryKey(kind, name), value)
	}
	if err := e.meta.failure(); err != nil {
		return err
	}
	// This level survives kill -9, and with storage.sync also a power failure.
	if err := b.commit(acknowledged); err != nil {
		// The changes may be there once the store has reopened, so the caller must then read them again.
		return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
	}
	return nil
}
