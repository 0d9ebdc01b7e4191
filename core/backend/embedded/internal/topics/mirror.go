package topics

import (
	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// RaiseEpoch raises the leader epoch of a mirror of source above sourceEpoch.
func (a *Admin) RaiseEpoch(id uuid.UUID, source string, sourceEpoch int32) error {
	return a.changeTopic(id, func(t *partition.Topic) error {
		if err := t.CheckSource(source); err != nil || t.Epoch() > sourceEpoch {
			return err
		}
		epoch, err := a.Identity.epochAfter(a.Meta, sourceEpoch, a.Now)
		if err == nil {
			t.SetEpoch(epoch)
		}
		return err
	})
}

// promote turns a mirror into an ordinary topic. It stores v, the topic's metadata without the
// source, and starts a new leader epoch at the end of each partition. The records are synced first,
// because lost ones could not be imported again after the promotion. The caller holds a.mu.
func (a *Admin) promote(t *partition.Topic, v schema.Topic) error {
	// Sync once before taking the lock, which blocks the offset commits of all groups. The second
	// sync then covers only what was imported in between.
	if err := t.SyncAll(); err != nil {
		return err
	}
	a.Topics.committing.Lock()
	defer a.Topics.committing.Unlock()
	if err := t.SyncAll(); err != nil {
		return err
	}
	v.KeepsKeyless = t.Info().Config.Compact
	epoch, err := a.Identity.epochAfter(a.Meta, t.Epoch(), a.Now)
	if err == nil {
		err = a.storeTopic(t, v)
	}
	if err != nil {
		return err
	}
	t.BeginEpoch(epoch)
	t.PromotedCompacted.Store(v.KeepsKeyless)
	a.Topics.republish(t, v) // makes the new metadata visible to requests
	return nil
}
