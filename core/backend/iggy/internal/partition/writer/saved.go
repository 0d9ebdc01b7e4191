package writer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/producerstate"
	"github.com/iggykafka/gateway/core/record"
)

// Retention can delete a producer's last batches before the producer expires. The journal then has
// to stand in for the log. To save every producer would cost a write for each batch of a slow one, so
// a producer is saved only when its last batch is near its deletion, and when the gateway gives up a
// partition with such a retention. It may have written since, so it comes back stale.

// unsavedProducers has copies of the producers that the journal lacks. It is safe for concurrent use.
type unsavedProducers struct {
	mu          sync.Mutex
	byID        map[int64]producerstate.Producer
	truncations int // that they have followed
	expiredAt   time.Time
}

// noteUnsaved copies a producer of the table.
func (s *appendState) noteUnsaved(id int64) {
	u := &s.unsaved
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byID == nil || u.truncations != s.truncations {
		u.byID, u.truncations = map[int64]producerstate.Producer{}, s.truncations
	}
	if p := s.table.Get(id); p != nil {
		u.byID[id] = *p
	}
}

func (u *unsavedProducers) forget(id int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.byID, id)
}

// ProducerChanges returns the changes that save up to limit producers, and that delete the expired
// ones. The caller calls confirm after their commit, and keeps truncations from overlapping all that.
func (w *Writer) ProducerChanges(leaving bool, limit int) (changes []journal.Change, confirm func()) {
	t, u, now := w.Partition.Topic(), &w.state.unsaved, w.Now()
	u.mu.Lock()
	defer u.mu.Unlock()
	expired := func(p *producerstate.Producer) bool { return now.Sub(time.UnixMilli(p.Seen)) > w.ProducerExpiration }
	if now.Sub(u.expiredAt) > expiryInterval {
		u.expiredAt = now
		maps.DeleteFunc(u.byID, func(_ int64, p producerstate.Producer) bool { return expired(&p) })
		for _, p := range metastore.LoadProducers(w.Partition.Meta, w.Partition.ID) {
			if expired(p) {
				changes = append(changes, journal.Change{Key: metastore.ProducerKey(w.Partition.ID, p.ID)})
			}
		}
	}
	var due []producerstate.Producer
	if t != nil && len(u.byID) > 0 && u.truncations == w.Bounds.TruncationCount() {
		start, seenBefore := w.Bounds.Visible().Start, w.dueBefore(t, leaving)
		for _, p := range u.byID {
			if last := p.Sent()[len(p.Sent())-1]; len(due) < limit && (last.Offset < start || p.Seen < seenBefore) {
				due, changes = append(due, p), append(changes, metastore.SetProducer(w.Partition.ID, &p))
			}
		}
	}
	return changes, func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		for _, p := range due {
			if u.byID[p.ID] == p {
				delete(u.byID, p.ID)
			}
		}
	}
}

// dueBefore returns a time in ms. A producer that has not written since is due to be saved.
func (w *Writer) dueBefore(t *catalog.Topic, leaving bool) int64 {
	ms := catalog.RetentionMs(t.Retention)
	short := 0 <= ms && ms < w.ProducerExpiration.Milliseconds()
	switch {
	case leaving && (short || catalog.RetentionBytes(t.Retention, 1) >= 0):
		return math.MaxInt64
	case short:
		return w.Now().UnixMilli() - ms/4
	}
	return 0
}

// addSaved adds the batches that the log no longer has, from the journal and from the base, after the
// tail has been read.
func (s *appendState) addSaved(ctx context.Context) error {
	who := s.scanner.Partition
	saved := metastore.LoadProducers(who.Meta, who.ID)
	for _, p := range saved {
		p.Stale = true
	}
	state := s.scanner.Hidden.Compacted.Load()
	if state.Base().Exists() {
		view, err := s.bases.View(ctx, state)
		if err != nil {
			return fmt.Errorf("%w: %v", backend.ErrUnavailable, err) // a rewrite may just have replaced it
		}
		unread := s.tail.over(1) || len(s.scanner.Hidden.Holes.All()) > 0 // the log may have later batches
		based := view.Producers()
		for _, p := range based {
			p.Stale = p.Stale || unread
		}
		saved = append(based, saved...)
	}
	if len(saved) == 0 {
		return nil
	}
	// A later offset may have got another record since, in a loss that the gateway has not seen.
	stored, err := s.format.OffsetAt(ctx, s.bounds.Stored().Start)
	if err != nil {
		return err
	}
	stored = max(stored, state.Base().Cut)
	latest := func(p *producerstate.Producer) (offset int64) {
		for _, sent := range p.Sent() {
			offset = sent.Offset
		}
		return offset
	}
	slices.SortStableFunc(saved, func(a, b *producerstate.Producer) int { return cmp.Compare(latest(b), latest(a)) })
	for _, p := range saved {
		for _, sent := range slices.Backward(p.Sent()) {
			if known := s.table.Get(p.ID); sent.Offset < stored && (known == nil || sent.Offset < known.Sent()[0].Offset) {
				s.addEarlier(foundBatch{stale: p.Stale, storedAt: p.Seen, batch: record.Batch{
					ProducerID: p.ID, ProducerEpoch: p.Epoch, BaseOffset: sent.Offset,
					BaseSequence: sent.First, LastOffsetDelta: (sent.Last - sent.First) & math.MaxInt32,
				}})
			}
		}
	}
	return nil
}
