package partition

import (
	"cmp"
	"fmt"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/producers"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
)

// MarkDirty schedules a checkpoint.
func (p *Log) MarkDirty() {
	p.w.Lock()
	defer p.w.Unlock()
	p.markDirty(0)
}

// markDirty schedules a checkpoint after a change that has appended a number of bytes; w is held.
func (p *Log) markDirty(bytes int64) {
	p.unsynced.Store(true)
	if !p.dirty.Swap(true) {
		p.deps.Checkpoints.enqueue(p)
	}
	p.deps.Checkpoints.appended(bytes)
}

// Dirty reports whether the partition has changed since its last checkpoint.
func (p *Log) Dirty() bool { return p.dirty.Load() }

// AddCheckpoint adds the partition's checkpoint to a batch, for the Checkpointer, which has taken the
// partition from its queue. synced means that the whole log has been synced to disk.
func (p *Log) AddCheckpoint(b *kv.Batch, synced bool) {
	p.w.Lock()
	defer p.w.Unlock()
	p.dirty.Store(false)
	p.addCheckpointLocked(b, synced)
}

// addCheckpointLocked adds the offsets, segments, index entries, producers and transactions to a batch,
// which the caller must commit; w is held, and other checkpoints are paused. It returns false, and adds
// nothing, if the partition is deleted or offline.
func (p *Log) addCheckpointLocked(b *kv.Batch, synced bool) bool {
	p.durable.AwaitName() // the metadata must name no file that a power failure could still remove
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure != nil {
		return false
	}
	id := p.ID()
	checkpoint, unsaved := p.list.Checkpoint(synced || p.deps.Mode.VisibleIsDurable())
	for _, seg := range unsaved {
		SaveIndex(b, id, seg)
		if seg.Sealed { // the active one is described by the checkpoint
			b.Set(id.NumberKey(schema.KeySegment, seg.Base), seg.Extent.Encode())
		}
	}
	b.OnCommit(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.list.Saved(unsaved)
	})
	b.Set(id.Key(schema.KeyState), checkpoint.Encode())
	p.producers.SaveSequences(b)
	p.producers.SaveTransactions(b, p.list.Status(), checkpoint.Synced)
	return true
}

// SaveIndex adds the unsaved index entries of a segment to a batch.
func SaveIndex(b *kv.Batch, id schema.Partition, seg segment.Segment) {
	for _, e := range seg.UnsavedIndex {
		b.Set(id.NumberKey(schema.KeyIndex, e.Offset), e.Encode(seg.SegmentID))
	}
}

// MoveStart advances the log start offset, and stores it durably enough to be acknowledged to a client.
// It returns the resulting offset, or −1 with an error. source is as for Topic.CheckSource.
func (p *Log) MoveStart(before int64, source string) (start int64, moved bool, _ error) {
	p.w.Lock()
	defer p.w.Unlock()
	status, err := p.Status()
	switch err := cmp.Or(err, p.Topic.CheckSource(source)); {
	case err != nil:
		return -1, false, err
	case before > status.HighWatermark:
		return -1, false, fmt.Errorf("%w: offset %d is beyond the log end offset %d", backend.ErrOffsetOutOfRange, before, status.HighWatermark)
	case before <= status.Start:
		return status.Start, false, nil
	}
	if err := p.deps.Meta.Set(p.ID().Key(schema.KeyStart), schema.EncodeStart(before), kv.Acknowledged); err != nil {
		return -1, false, err
	}
	p.mu.Lock()
	p.list.MoveStart(before)
	p.mu.Unlock()
	p.Watchers.Wake() // waiting fetches below the new start are now out of range
	p.markDirty(0)
	return before, true, nil
}

// AcceptLostStart durably ends the report of a LostStart, and returns what that was.
func (p *Log) AcceptLostStart() (none schema.LostStart, _ error) {
	p.w.Lock()
	defer p.w.Unlock()
	lost, err := p.LostStart()
	if err != nil || !lost.Any() {
		return none, err
	}
	if err := p.deps.Meta.Set(p.ID().Key(schema.KeyLostStart), none.Encode(), kv.Durable); err != nil {
		return none, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lostStart = none
	return lost, nil
}

// ExpireProducers forgets the producers that have been idle for too long.
func (p *Log) ExpireProducers(now int64) {
	p.w.Lock()
	defer p.w.Unlock()
	changed, err := p.producers.Expire(now)
	if changed {
		p.markDirty(0)
	}
	if err != nil {
		p.ID().Logger(p.deps.Dir.Log).Warn("cannot delete the state of idle producers; will retry", storeerr.Field(err))
	}
}

// DropOldest calls count with the log, and deletes that many leading segments, which must be wholly visible. No
// append happens between the call and the deletion. count must not keep its argument. DropOldest also retries the
// deletions that have failed earlier.
func (p *Log) DropOldest(count func(segment.Snapshot) int) error {
	p.deps.Checkpoints.Pause()
	defer p.deps.Checkpoints.Resume()
	return p.dropOldest(count)
}

// DropTogether is DropOldest for a few distinct partitions of a store at once, so that they share their syncs.
// The calls of count overlap.
func DropTogether(logs []*Log, count func(i int, log segment.Snapshot) int) []error {
	checkpoints := logs[0].deps.Checkpoints
	checkpoints.Pause()
	defer checkpoints.Resume()
	errs := make([]error, len(logs))
	var work sync.WaitGroup
	for i, p := range logs {
		work.Go(func() { errs[i] = p.dropOldest(func(log segment.Snapshot) int { return count(i, log) }) })
	}
	work.Wait()
	return errs
}

// dropOldest is DropOldest while the checkpoints are paused.
func (p *Log) dropOldest(count func(segment.Snapshot) int) error {
	p.w.Lock()
	defer p.w.Unlock()

	var old []segment.Segment
	p.mu.Lock()
	if p.failure == nil {
		old = p.list.DropOldest(count(p.list.View()))
	}
	p.mu.Unlock()

	if len(old) == 0 {
		return p.deps.Remover.RemoveDropped(p.pendingDeletes)
	}
	p.Watchers.Wake() // fetch sessions report the new start
	return p.dropSegments(old)
}

// dropSegments deletes segments that have left the list; w is held.
// It first replaces their metadata with deletion markers, and only then deletes the files. A crash
// in between leaves marked files, which the next start deletes. It never leaves metadata that lists
// a deleted file.
func (p *Log) dropSegments(old []segment.Segment) error {
	b := p.deps.Meta.Batch()
	for _, g := range old {
		p.deps.Files.Drop(g.File) // closes the segment's file once no reader uses it
		b.Set(p.ID().DroppedKey(g.SegmentID), nil)
	}
	// The log start offset may be inside the first remaining segment, whose keys
	// must stay.
	end := old[len(old)-1].Next
	for _, kind := range []byte{schema.KeySegment, schema.KeyCompacted, schema.KeyIndex} {
		b.Clear(p.ID().NumberKey(kind, old[0].Base), p.ID().NumberKey(kind, end))
	}
	if err := b.Err(); err != nil {
		// The metadata still lists segments that are no longer in the log.
		p.deps.Meta.Fail(err)
		return err
	}
	// Add a checkpoint to the batch; false means that the log may have unsynced writes. This call
	// marks the partition's changes as saved, so the function must not return before the commit.
	if !p.addCheckpointLocked(b, false) {
		// A failed sync has just taken the partition offline. Its stored checkpoint may still name one of
		// these segments, and lack their producers, so recovery needs the files.
		return nil
	}
	if err := b.Commit(kv.Durable); err != nil {
		return err
	}
	if p.pendingDeletes == nil {
		p.pendingDeletes = map[string][]byte{}
	}
	for _, g := range old {
		p.pendingDeletes[g.Name] = p.ID().DroppedKey(g.SegmentID)
	}
	return p.deps.Remover.RemoveDropped(p.pendingDeletes)
}

// Compactable is a log and its transactions at one moment.
type Compactable struct {
	segment.Snapshot
	Stable backend.Stable
	// Transactional says whether the log has ever had a transactional batch.
	Transactional bool
}

// Compactable returns what compaction plans with.
func (p *Log) Compactable() (Compactable, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure != nil {
		return Compactable{}, p.failure
	}
	return Compactable{
		Snapshot:      p.list.Snapshot(0),
		Stable:        p.producers.Transactions().Stable(p.list.Bounds()),
		Transactional: p.producers.EverTransactional(),
	}, nil
}

// CheckpointProducers saves a checkpoint, and then calls use. Appends wait until use returns, so the producers in
// memory equal those in the checkpoint.
func (p *Log) CheckpointProducers(use func(*producers.State) error) error {
	p.deps.Checkpoints.Pause()
	defer p.deps.Checkpoints.Resume()
	p.w.Lock()
	defer p.w.Unlock()
	b := p.deps.Meta.Batch()
	if !p.addCheckpointLocked(b, false) { // false: not all of the log is synced
		return segment.ErrDeleted
	}
	if err := b.Commit(kv.Buffered); err != nil {
		return err
	}
	return use(p.producers)
}

// Replace puts rewritten segments in the place of a group, after the caller has made that change in the metadata.
// Reads in progress finish on the old files. The caller must have kept the checkpoints paused since it checked
// Snapshot.CanReplace.
func (p *Log) Replace(group []segment.Segment, with ...segment.Segment) {
	if with[0].Base > group[0].Base { // the log start offset advances
		p.w.Lock()
		defer p.w.Unlock()
		defer p.Watchers.Wake()
		p.markDirty(0)
	}
	p.mu.Lock()
	p.list.Replace(group, with...)
	p.mu.Unlock()
	for _, old := range group {
		p.deps.Files.Drop(old.File)
	}
}

// ReleaseReserved gives back the space that some of the log's files take beyond their ends.
func (p *Log) ReleaseReserved(files []*segment.File) error {
	p.w.Lock() // the truncation would cut off a concurrent append
	defer p.w.Unlock()
	for _, f := range files {
		if err := p.deps.Dir.FS.ReleaseReserved(f.Name); err != nil {
			return err
		}
	}
	return nil
}

// ForgetAborted drops the aborted transactions of which compaction has left no records.
func (p *Log) ForgetAborted(markers *txnindex.Markers) {
	p.w.Lock()
	defer p.w.Unlock()
	p.mu.Lock()
	changed := p.producers.Compacted(markers)
	p.mu.Unlock()
	if changed {
		p.markDirty(0)
	}
}

// freeze keeps appends from completing until thaw, and returns the log's end. It does not take w, which is
// held during syncs.
func (p *Log) freeze() logEnd {
	p.mu.Lock()
	segments := p.list.View().Segments
	if len(segments) == 0 {
		return logEnd{}
	}
	return logEnd{segments: len(segments), last: keptFile(&segments[len(segments)-1])}
}

func (p *Log) thaw() { p.mu.Unlock() }
