package topics

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
)

// This file implements leader epochs, which let a consumer detect that a log has lost records that
// it has already read (KIP-320).
//
// Each start of the store raises the leader epoch of all topics, because it cannot tell whether the
// directory was restored, was repaired or lost its last writes. The topics share one stored epoch,
// so raising it takes one write however many partitions there are. A new topic also gets the current
// epoch instead of 0, because clients may remember the epoch of a deleted topic with the same name.
//
// Epochs come from the clock: leaderepoch.Next returns the seconds since 2025, or the previous
// epoch plus one if that is higher. A restored backup thus does not reuse the epochs served since
// it was taken.

// Identity holds the cluster ID and the current leader epoch. It is kept in memory when the store
// reopens itself after a disk error.
type Identity struct {
	cluster string
	epoch   int32 // leader epoch of all topics
}

// Cluster returns the cluster ID.
func (i *Identity) Cluster() string { return i.cluster }

// Epoch returns the highest leader epoch that has been given out.
func (i *Identity) Epoch() int32 { return i.epoch }

// Propose sets the cluster ID for a store that has none yet. Call it before LoadCluster.
func (i *Identity) Propose(cluster string) { i.cluster = cluster }

// LoadCluster reads the cluster ID, or stores one: the proposed one, or else a random one.
func (i *Identity) LoadCluster(m *kv.DB) error {
	v, err := m.Get(schema.PlainKey(schema.KeyCluster))
	if err != nil || v != nil {
		i.cluster = string(v)
		return err
	}
	id := uuid.New()
	i.cluster = cmp.Or(i.cluster, base64.RawURLEncoding.EncodeToString(id[:]))
	err = m.Set(schema.PlainKey(schema.KeyCluster), []byte(i.cluster), kv.Durable)
	// While the store is recovering, a write that fails on disk is kept in memory and m.Set returns
	// nil. The cluster ID must reach the disk, so ask m.Failure whether it did. Ignore kv.ErrDetached:
	// it means that disk writes are off on purpose, as in the read-only check Verify.
	if failure := m.Failure(); !errors.Is(failure, kv.ErrDetached) {
		err = cmp.Or(err, failure)
	}
	return err
}

// BeginEpoch starts a new epoch at the end of every log. It runs after each
// recovery, also when a running store is reopened. The epoch in memory, i.epoch, can
// be ahead of the one in the metadata store m, if a full disk rejected the last write.
func (i *Identity) BeginEpoch(m *kv.DB, topics []*partition.Topic, now func() time.Time) error {
	var previous int64
	v, err := m.Get(schema.PlainKey(schema.KeyEpoch))
	if err == nil && v != nil {
		err = schema.DecodeNumbers(v, &previous)
	}
	if err != nil {
		return fmt.Errorf("leader epoch: %w", err)
	}
	// A new store has no records that it could have lost, so it stays at epoch 0.
	if len(topics) == 0 && previous == 0 && i.epoch == 0 {
		return nil
	}
	i.epoch = leaderepoch.Next(max(int32(previous), i.epoch), now())
	for _, t := range topics {
		t.BeginEpoch(i.epoch)
	}
	return storeEpoch(m, i.epoch)
}

func storeEpoch(m *kv.DB, epoch int32) error {
	return m.Set(schema.PlainKey(schema.KeyEpoch), schema.AppendNumbers(nil, int64(epoch)), kv.Durable)
}

// epochAfter returns a new epoch for a mirror that is being created, or promoted to an ordinary
// topic. The epoch is above previous, and at least the one that leaderepoch.Next derives from the
// clock. epochAfter reuses the store's current epoch if that is high enough, so that promoting many
// topics does not push the epoch ahead of the clock.
func (i *Identity) epochAfter(m *kv.DB, previous int32, now func() time.Time) (int32, error) {
	epoch := leaderepoch.Next(previous, now())
	if epoch <= i.epoch {
		return i.epoch, nil
	}
	if err := storeEpoch(m, epoch); err != nil {
		return 0, err // i.epoch stays, or else a retry would take the new epoch for a stored one
	}
	i.epoch = epoch
	return epoch, nil
}
