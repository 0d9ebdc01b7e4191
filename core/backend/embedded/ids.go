package embedded

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// idBlockSize is how many producer ids are reserved at a time.
const idBlockSize = 1000

// producerIDs allocates producer IDs from a reserved block.
type producerIDs struct {
	mu        sync.Mutex
	next, end int64 // the unused IDs are next to end-1; if there are none, take reserves a block
}

// take returns an ID that has never been returned.
func (ids *producerIDs) take(m *meta) (int64, error) {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	if ids.next == ids.end {
		if err := ids.reserve(m); err != nil {
			return -1, err
		}
	}
	id := ids.next
	ids.next++
	return id, nil
}

// reserve durably reserves the next block in the metadata store m, so that its IDs are never reused.
func (ids *producerIDs) reserve(m *meta) error {
	v, err := m.get(plainKey(keyNextProducerID))
	if err != nil {
		return err
	}
	var first int64
	if v != nil {
		if len(v) != 8 {
			return fmt.Errorf("%w: producer ids: %w", backend.ErrStorage, errBadValue)
		}
		first = int64(binary.BigEndian.Uint64(v))
	}
	end := binary.BigEndian.AppendUint64(nil, uint64(first+idBlockSize))
	if err := m.set(plainKey(keyNextProducerID), end, durable); err != nil {
		return err
	}
	ids.next, ids.end = first, first+idBlockSize
	return nil
}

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
