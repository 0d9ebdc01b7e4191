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

// This file saves producers in the journal, and loads them again. Retention can delete a producer's last batches before
// the producer expires, and the next gateway could then not recognize a retry from the log. So the table reports every
// change to noteUnsaved. The checkpoint, a periodic task of package partition, calls ProducerChanges to save the
// producers that are due. The next gateway loads them with addSaved.
//
// Saving every change would add up to one journal write for each batch. So a producer is saved only when its last batch
// is deleted or about to be, or when the gateway gives up a partition with a short retention. The producer may write
// again after it was saved, so the next gateway loads it as stale.

// unsavedProducers has copies of the producers whose latest state the journal lacks. They are copies behind a lock,
// because the checkpoint runs in another goroutine than the writer, which owns the table.
type unsavedProducers struct {
	mu              sync.Mutex
	byID            map[int64]producerstate.Producer
	truncationCount int       // of the log, when the copies were made
	lastExpiryAt    time.Time // when expired producers were last dropped, which is done every expiryInterval
}

// noteUnsaved copies a producer that has changed in the table. It drops the copies from before a truncation.
func (s *appendState) noteUnsaved(id int64) {
	u := &s.unsaved
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byID == nil || u.truncationCount != s.truncationCount {
		u.byID = map[int64]producerstate.Producer{}
		u.truncationCount = s.truncationCount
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

// ProducerChanges returns the journal changes that save the producers which are due, at most limit of them, and that
// delete the expired ones. The flag leaving is true if the gateway is giving the partition up. The caller commits the
// changes, and then calls confirm to mark those producers as saved. It must prevent truncations until then, because the
// changes would otherwise bring back batches that the log has lost.
func (w *Writer) ProducerChanges(leaving bool, limit int) (changes []journal.Change, confirm func()) {
	topic := w.Partition.Topic()
	now := w.Now()
	u := &w.state.unsaved
	u.mu.Lock()
	defer u.mu.Unlock()
	if now.Sub(u.lastExpiryAt) > expiryInterval {
		u.lastExpiryAt = now
		changes = w.expireProducers(now)
	}
	var due []producerstate.Producer
	// Nothing is saved if the topic is deleted, or if the log was truncated after the copies were made.
	if topic != nil && len(u.byID) > 0 && u.truncationCount == w.Bounds.TruncationCount() {
		logStart := w.Bounds.Visible().Start
		idleBefore := w.idleSaveThreshold(topic, leaving)
		for _, p := range u.byID {
			deleted := lastBatchOffset(&p) < logStart // retention or DeleteRecords has removed its last batch
			idle := p.Seen < idleBefore               // Seen is the time of its last write
			if len(due) < limit && (deleted || idle) {
				due = append(due, p)
				changes = append(changes, metastore.SetProducer(w.Partition.ID, &p))
			}
		}
	}
	return changes, func() { u.markSaved(due) }
}

// markSaved drops the copies of saved producers, except of those that have written again meanwhile.
func (u *unsavedProducers) markSaved(saved []producerstate.Producer) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, p := range saved {
		if u.byID[p.ID] == p {
			delete(u.byID, p.ID)
		}
	}
}

// expireProducers drops the expired producers that are unsaved, and returns the changes that delete
// the saved ones. The caller holds unsavedProducers.mu.
func (w *Writer) expireProducers(now time.Time) (deletions []journal.Change) {
	expired := func(p *producerstate.Producer) bool { return now.Sub(time.UnixMilli(p.Seen)) > w.ProducerExpiration }
	maps.DeleteFunc(w.state.unsaved.byID, func(_ int64, p producerstate.Producer) bool { return expired(&p) })
	for _, p := range metastore.LoadProducers(w.Partition.Journal, w.Partition.ID) {
		if expired(p) {
			deletions = append(deletions, journal.Change{Key: metastore.ProducerKey(w.Partition.ID, p.ID)})
		}
	}
	return deletions
}

// lastBatchOffset returns the base offset of a producer's last batch, or 0 if it has none.
func lastBatchOffset(p *producerstate.Producer) int64 {
	sent := p.Sent()
	if len(sent) == 0 {
		return 0
	}
	return sent[len(sent)-1].Offset
}

// idleSaveThreshold returns a time in Unix milliseconds, or 0 for none: a producer whose last write is older has to be
// saved now. A gateway that is leaving has no later chance, so it saves all producers if retention may soon delete
// batches. Otherwise, if the retention time is shorter than the producer expiration, a producer is saved once it has
// been idle for a quarter of the retention time, which is well before its batches are deleted.
func (w *Writer) idleSaveThreshold(t *catalog.Topic, leaving bool) int64 {
	retentionMs := catalog.RetentionMs(t.Retention) // negative without a limit
	shortRetention := 0 <= retentionMs && retentionMs < w.ProducerExpiration.Milliseconds()
	limitedSize := catalog.RetentionBytes(t.Retention, 1) >= 0 // for 1 partition, as only the sign matters
	switch {
	case leaving && (shortRetention || limitedSize):
		return math.MaxInt64
	case shortRetention:
		return w.Now().UnixMilli() - retentionMs/4
	}
	return 0
}

// addSaved adds to the table the saved batches that the log no longer has. It is called after the tail has been read,
// because the table is filled from new to old, and these batches precede the tail's.
func (s *appendState) addSaved(ctx context.Context) error {
	saved, cut, err := s.loadSaved(ctx)
	if err != nil || len(saved) == 0 {
		return err
	}
	// Saved batches are used only below logStart, where the log has nothing. Above it, the log may have lost a saved
	// batch unnoticed, and a retry of that batch must not be taken for a duplicate.
	logStart, err := s.format.OffsetAt(ctx, s.bounds.Positions().Start)
	if err != nil {
		return err
	}
	logStart = max(logStart, cut) // the tail is not read below the cut
	newestFirst := func(a, b *producerstate.Producer) int { return cmp.Compare(lastBatchOffset(b), lastBatchOffset(a)) }
	slices.SortStableFunc(saved, newestFirst)
	for _, p := range saved {
		for _, sent := range slices.Backward(p.Sent()) { // its last batches, newest first
			if sent.Offset >= logStart {
				continue
			}
			if known := s.table.Get(p.ID); known != nil && sent.Offset >= known.Sent()[0].Offset {
				continue // the table already reaches back to this batch
			}
			// First and Last are sequence numbers, which wrap around.
			batch := record.Batch{
				ProducerID: p.ID, ProducerEpoch: p.Epoch, BaseOffset: sent.Offset,
				BaseSequence: sent.First, LastOffsetDelta: (sent.Last - sent.First) & math.MaxInt32,
			}
			s.addEarlier(foundBatch{batch: batch, storedAt: p.Seen, producerStale: p.Stale})
		}
	}
	return nil
}

// loadSaved returns the saved producers. They come from the journal and, if the partition is compacted, from its base,
// which stores the producers as of its rewrite. cut is the offset at which that base ends, or 0 without one.
func (s *appendState) loadSaved(ctx context.Context) (saved []*producerstate.Producer, cut int64, err error) {
	partition := s.scanner.Partition
	fromJournal := metastore.LoadProducers(partition.Journal, partition.ID)
	for _, p := range fromJournal {
		p.Stale = true // it may have written again after it was saved
	}
	state := s.scanner.Hidden.Compaction.Load()
	cut = state.Base().Cut
	if !state.Base().Exists() {
		return fromJournal, cut, nil
	}
	view, err := s.bases.View(ctx, state) // opens the base
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %v", backend.ErrUnavailable, err) // a rewrite may just have replaced the base
	}
	// The base's producers are stale if the tail was not read completely, because of its size limit or a hole. The
	// unread part may have later batches of theirs.
	logUnread := s.tail.atLimit() || len(s.scanner.Hidden.Holes.All()) > 0
	fromBase := view.Producers()
	for _, p := range fromBase {
		p.Stale = p.Stale || logUnread
	}
	return append(fromBase, fromJournal...), cut, nil
}
