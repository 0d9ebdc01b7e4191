package partition

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/writer"
)

// This file is for a deployment with several active gateways. The controller assigns each partition to one of them.
// When an assignment arrives (Set), the gateway builds the partition from the journal, and fences it against the
// former leader (FenceAcquired). Before a partition moves away, the gateway stops it and saves its state (Release).

// releaseWait is how long Release waits for the sends in flight. If a send takes longer, its producer is told that the
// outcome is unknown, and the next leader's fence decides whether it counts.
const releaseWait = time.Second

// Assignment makes this gateway the leader of a partition.
type Assignment struct {
	// Term is the number of the fence.Term in which the gateway leads the partition.
	Term uint32
	// Epoch is the leader epoch.
	Epoch int32
	// Releasing is true if the partition is about to move away. A gateway that does not serve it yet will not begin
	// to.
	Releasing bool
}

// AssignedDeps are what Assigned needs besides Deps.
type AssignedDeps struct {
	ClusterID string
	// RaiseEpoch asks for a higher leader epoch of the partition, which also exceeds above. It returns once Set has
	// been called with that epoch.
	RaiseEpoch func(ctx context.Context, p backend.Partition, above int32) error
}

// Assigned is the Logs of one of several active gateways. It has only the partitions that this gateway leads.
type Assigned struct {
	*Logs
	deps     AssignedDeps
	acquired chan struct{} // wakes FenceAcquired; has capacity 1

	mu sync.Mutex
	// held has this gateway's assignments, by topic and partition index.
	held map[uuid.UUID]map[int32]*holding
	// unfenced has the topics with partitions that FenceAcquired has not seen.
	unfenced map[uuid.UUID]bool
}

// holding is this gateway's state for one assignment. It is kept apart from the Partition, which is built again if its
// topic is renamed in Iggy.
type holding struct {
	Assignment
	term *fence.Term
	// released is true once Release has stopped the partition, which is then not built again in this term.
	released bool
	epoch    assignedEpoch
}

// assignedEpoch implements Epochs for one partition. The controller decides the epoch, which arrives with the
// assignment.
type assignedEpoch struct {
	atomic.Int32
	raise func(ctx context.Context, above int32) error
}

func (e *assignedEpoch) Of(uuid.UUID) int32 { return e.Load() }

func (e *assignedEpoch) Raise(ctx context.Context, _ *metastore.Store, _ time.Time, _ uuid.UUID, above int32) error {
	return e.raise(ctx, above)
}

// NewAssigned returns logs without partitions. deps needs no Term, Epochs or ProducerIDs. Each partition gets its own
// term and epoch, and no producer counts as new, because it may have written through another gateway.
func NewAssigned(cfg Config, deps Deps, more AssignedDeps) *Assigned {
	deps.ProducerIDs = writer.SharedProducerIDs{}
	logs := New(cfg, deps)
	logs.coordinatedElsewhere = true
	return &Assigned{Logs: logs, deps: more, acquired: make(chan struct{}, 1), held: map[uuid.UUID]map[int32]*holding{}, unfenced: map[uuid.UUID]bool{}}
}

// Set replaces the changed topics, and the assignments of their partitions. A partition that no longer exists, or is
// no longer assigned to this gateway, stops at once. Set does no I/O.
func (a *Assigned) Set(changed catalog.Changes, assignments map[uuid.UUID]map[int32]Assignment) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for topic := range changed {
		held := make(map[int32]*holding, len(assignments[topic]))
		for index, assignment := range assignments[topic] {
			h := a.held[topic][index]
			if h == nil || h.Term != assignment.Term {
				h = &holding{term: fence.NewTerm(a.deps.ClusterID, assignment.Term, true)}
				h.epoch.raise = func(ctx context.Context, above int32) error {
					return a.deps.RaiseEpoch(ctx, backend.Partition{Topic: topic, Index: index}, above)
				}
			}
			h.Assignment, held[index] = assignment, h
			h.epoch.Store(assignment.Epoch)
		}
		a.held[topic] = held
		if len(held) == 0 {
			delete(a.held, topic)
		}
	}
	a.update(changed, a.open)
}

// open is the openFunc of Assigned. It builds a new partition for each new term. The caller holds mu.
func (a *Assigned) open(id backend.Partition, old *Partition, stats *topicStats) *Partition {
	h := a.held[id.Topic][id.Index]
	switch {
	case h == nil || h.released:
		return nil
	case old != nil && old.env.tenure.term == h.term:
		return old
	case h.Releasing:
		return nil
	}
	p := (&tenure{term: h.term, epochs: &h.epoch, acquired: true, tasks: a.env.Tasks.Subgroup()}).open(a.env, id, stats)
	remediesOf(&a.env.caps).cache.Invalidate(p.IggyTopic, p.Index)
	a.unfenced[id.Topic] = true
	select {
	case a.acquired <- struct{}{}:
	default:
	}
	return p
}

// FenceAcquired fences partitions as they are acquired, until ctx ends.
func (a *Assigned) FenceAcquired(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.acquired:
			fenceEach(ctx, a.acquisitions())
		}
	}
}

// acquisitions yields the partitions of the topics that need fences. fenceEach iterates again after a failure, and
// each iteration also includes the topics that have been acquired since the previous one.
func (a *Assigned) acquisitions() iter.Seq[*Partition] {
	ids := map[uuid.UUID]bool{}
	return func(yield func(*Partition) bool) {
		var partitions []*Partition
		a.mu.Lock()
		maps.Copy(ids, a.unfenced)
		clear(a.unfenced)
		for id := range ids {
			if t := (*a.topics.Load())[id]; t != nil {
				partitions = append(partitions, t.Partitions...)
			}
		}
		a.mu.Unlock()
		slices.Values(partitions)(yield)
	}
}

// Release stops serving partitions that are about to move, and saves a checkpoint for their next leaders. When it
// returns, the partitions acknowledge nothing and change nothing any more, unless ctx has ended.
func (a *Assigned) Release(ctx context.Context, ids []backend.Partition) {
	var partitions []*Partition
	for _, id := range ids {
		if p := a.find(id); p != nil {
			p.refuse(backend.ErrNotLeader)
			partitions = append(partitions, p)
		}
	}
	waiting, cancel := context.WithTimeout(ctx, releaseWait)
	defer cancel()
	for _, p := range partitions {
		_ = p.gate.AttemptLock.Await(waiting)
	}
	a.checkpoint(ctx, partitions)

	a.mu.Lock()
	changed := catalog.Changes{}
	for _, id := range ids {
		if h := a.held[id.Topic][id.Index]; h != nil && h.Releasing {
			h.released = true
		}
		if t := (*a.topics.Load())[id.Topic]; t != nil {
			changed[id.Topic] = t.Topic
		}
	}
	a.update(changed, a.open)
	a.mu.Unlock()
	for _, p := range partitions {
		p.env.tenure.await()
	}
	// Wait for a running checkpoint of all partitions, which may include the released ones.
	_ = a.env.checkpointing.Exclusively(ctx, func() error { return nil })
}

// checkpoint is like Checkpoint, for some partitions only. If it fails, the next leader has to read more of the log.
func (a *Assigned) checkpoint(ctx context.Context, partitions []*Partition) {
	ctx, cancel := a.env.Meta.WithTimeout(ctx)
	defer cancel()
	a.saveAll(ctx, slices.Values(partitions))
}

// Drain returns when no send to a topic is in flight. It is for a topic that is being deleted,
// which gets no new ones.
func (a *Assigned) Drain(ctx context.Context, topic uuid.UUID) error {
	release, err := a.Quiesce(ctx, topic)
	if err == nil {
		release()
	}
	return err
}

// Maintainable reports whether retention and compaction may use a partition. A partition that was acquired from
// another active gateway has to be fenced first. Until then, a poll could show an end that is stale or not yet on
// disk.
func (p *Partition) Maintainable() bool {
	return !p.env.tenure.acquired || p.fencer.ready.Load() && p.CheckServed() == nil
}

// refuse fails the queued batches and all later requests.
func (p *Partition) refuse(cause error) {
	p.env.tenure.refuse(cause)
	p.Writer.Close(p.env.tenure.refused())
	p.bounds.Watchers.Wake()
}
