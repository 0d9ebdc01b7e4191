package iggy

import (
	"context"
	"fmt"
	"sync"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/leaderepoch"
)

// Every start raises the leader epoch of all topics, because a start cannot tell
// whether the server was restored or has lost a tail. A truncation that is accepted
// while the gateway runs raises the epoch of its topic.
//
// Iggy's messages have no epoch, so the journal holds a history for each partition.
// A partition enters the current epoch at the first log end that the server reports,
// so a start costs one commit however many partitions there are. The new entry is
// stored before the gateway's first write, and otherwise with the log's end once
// native clients have written. If it is lost, its records count for the epoch
// before, which never makes a consumer rewind.

var _ backend.LeaderEpochs = (*Store)(nil)

// topicEpochs holds the current epoch of each topic that is not in epoch 0.
type topicEpochs struct {
	mu      sync.RWMutex
	byTopic map[uuid.UUID]int32
	highest int32
}

func (e *topicEpochs) of(topic uuid.UUID) int32 {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.byTopic[topic]
}

func (e *topicEpochs) max() int32 {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.highest
}

func (e *topicEpochs) set(epoch int32, topics []uuid.UUID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byTopic == nil {
		e.byTopic = make(map[uuid.UUID]int32, len(topics))
	}
	for _, id := range topics {
		e.byTopic[id] = epoch
	}
	e.highest = max(e.highest, epoch)
}

// beginEpoch raises the epoch of all topics. It is what a gateway does when it
// takes over an internal stream that was in use before.
func (s *Store) beginEpoch(ctx context.Context) error {
	topics := make([]uuid.UUID, 0, len(s.entries))
	for _, e := range s.entries {
		topics = append(topics, e.ID)
	}
	if len(topics) == 0 {
		return nil
	}
	var stored history
	if b, ok := s.ledger.Get(keyEpoch); ok {
		var err error
		if stored, err = decodeHistory(b); err != nil {
			return fmt.Errorf("%w: key %q of the internal log: %w", backend.ErrStorage, keyEpoch, err)
		}
	}
	return s.raiseEpoch(ctx, stored.latest().epoch, topics...)
}

// raiseEpoch moves topics to the epoch after previous, once the journal has it.
// After the start, noting is held.
func (s *Store) raiseEpoch(ctx context.Context, previous int32, topics ...uuid.UUID) error {
	epoch := leaderepoch.Next(previous, s.now())
	highest := history{{epoch: max(epoch, s.epochs.max())}}
	if err := s.ledger.Commit(ctx, []journal.Change{{Key: keyEpoch, Value: highest.encode()}}); err != nil {
		return err
	}
	s.epochs.set(epoch, topics)
	return nil
}

// partitionEpochs is the history of one partition. The partition's mu guards it.
type partitionEpochs struct {
	history history
	saved   int32 // the latest epoch of the history in the journal
}

// loadHistory reads the history of a partition. A corrupt one only costs the
// detection of truncations in the past.
func (s *Store) loadHistory(p *partition) {
	b, ok := s.ledger.Get(partitionKey(keyHistory, p.id))
	if !ok {
		return
	}
	h, err := decodeHistory(b)
	if err != nil {
		s.log.Error("ignoring the leader epoch history of a partition", append(p.named(), zap.Error(err))...)
	}
	p.epochs = partitionEpochs{history: h, saved: h.latest().epoch}
}

// enterEpoch begins the topic's epoch at the end of the log, unless the partition
// is in it already; mu is held, and the end is certain.
func (p *partition) enterEpoch() {
	if epoch := p.store.epochs.of(p.id.Topic); epoch > p.epochs.history.latest().epoch {
		p.epochs.history = p.epochs.history.begin(epoch, p.end)
	}
}

// fenceReaders raises the topic's epoch if clients may have seen offsets at or after
// end, which a truncation is about to give to other records. noting is held.
func (p *partition) fenceReaders(ctx context.Context, end int64) error {
	p.mu.Lock()
	served := p.end
	p.mu.Unlock()
	if served <= end {
		return nil
	}
	return p.store.raiseEpoch(ctx, p.store.epochs.of(p.id.Topic), p.id.Topic)
}

func (p *partition) history() history {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.epochs.history
}

// unsavedHistory returns the history, trimmed, if the journal lacks its latest epoch.
func (p *partition) unsavedHistory() history {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.epochs.history.latest().epoch <= p.epochs.saved {
		return nil
	}
	return p.epochs.history.trim(p.shown().Start)
}

func (p *partition) historyChange(h history) journal.Change {
	return journal.Change{Key: partitionKey(keyHistory, p.id), Value: h.encode()}
}

func (p *partition) historySaved(h history) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.epochs.saved = h.latest().epoch
}

// saveHistory stores the partition's entry into the current epoch before a write.
func (p *partition) saveHistory(ctx context.Context) error {
	h := p.unsavedHistory()
	if h == nil {
		return nil
	}
	if err := p.store.ledger.Commit(ctx, []journal.Change{p.historyChange(h)}); err != nil {
		return err
	}
	p.historySaved(h)
	return nil
}

// LeaderEpoch implements backend.LeaderEpochs.
func (s *Store) LeaderEpoch(topic uuid.UUID) int32 { return s.epochs.of(topic) }

// EpochAt implements backend.LeaderEpochs.
func (s *Store) EpochAt(ctx context.Context, id backend.Partition, offset int64) (int32, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return -1, err
	}
	bounds, err := p.boundsNear(ctx, offset)
	if err != nil {
		return -1, err
	}
	if offset == bounds.End {
		return s.epochs.of(id.Topic), nil
	}
	return p.history().at(offset), nil
}

// EpochEnd implements backend.LeaderEpochs.
func (s *Store) EpochEnd(ctx context.Context, id backend.Partition, epoch int32) (backend.EpochEnd, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return backend.EpochEnd{}, err
	}
	bounds, err := p.bounds(ctx, everything)
	if err != nil {
		return backend.EpochEnd{}, err
	}
	if current := s.epochs.of(id.Topic); epoch >= current {
		return backend.EpochEnd{Epoch: current, Offset: bounds.End}, nil
	}
	return p.history().end(epoch, bounds), nil
}
