package embedded

import (
	"cmp"
	"encoding/base64"
	"errors"

	"github.com/google/uuid"
)

// identity holds the cluster ID and the current leader epoch. It is kept in memory when the store
// reopens itself after a disk error.
type identity struct {
	cluster string
	epoch   int32 // leader epoch of all topics
}

// loadCluster reads the cluster ID, or generates and stores one.
func (i *identity) loadCluster(m *meta) error {
	v, err := m.get(plainKey(keyCluster))
	if err != nil || v != nil {
		i.cluster = string(v)
		return err
	}
	id := uuid.New()
	i.cluster = base64.RawURLEncoding.EncodeToString(id[:])
	err = m.set(plainKey(keyCluster), []byte(i.cluster), durable)
	// While the store is recovering, a write that fails on disk is kept in memory and m.set returns
	// nil. The cluster ID must reach the disk, so ask m.failure whether it did. Ignore errDetached:
	// it means that disk writes are off on purpose, as in the read-only check Verify.
	if failure := m.failure(); !errors.Is(failure, errDetached) {
		err = cmp.Or(err, failure)
	}
	return err
}
