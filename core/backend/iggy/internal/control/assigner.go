package control

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
)

// errOutdated means that the journal has changed since a step was planned.
var errOutdated = fmt.Errorf("%w: the placement of partitions is outdated", backend.ErrUnavailable)

// assigner carries out plans. It works only after a member, an assignment or a topic has changed.
type assigner struct {
	Deps
	feed   *feed
	topics *topicSet
	due    chan struct{}
	// counts is the argument of SetTopics, and assigned is the last one that a round has completed.
	counts, assigned atomic.Pointer[map[uuid.UUID]int32]

	turn    *semaphore.Weighted // held during a round
	planner planner
	deleted []uuid.UUID // topics to sweep
}

func newAssigner(deps Deps, feed *feed, topics *topicSet) *assigner {
	a := &assigner{Deps: deps, feed: feed, topics: topics, due: make(chan struct{}, 1), turn: semaphore.NewWeighted(1)}
	a.planner = planner{feed: feed, exists: topics.exists}
	a.counts.Store(new(map[uuid.UUID]int32))
	return a
}

func (a *assigner) wake() {
	select {
	case a.due <- struct{}{}:
	default:
	}
}

func (a *assigner) run(ctx context.Context) {
	for {
		select {
		case <-a.due:
		case <-ctx.Done():
			return
		}
		if a.round(ctx) != nil { // the journal logs why it fails
			select {
			case <-time.After(retryInterval):
				a.wake()
			case <-a.Journal.Lost():
				return
			case <-ctx.Done():
			}
		}
	}
}

func (a *assigner) setTopics(ctx context.Context, counts map[uuid.UUID]int32) error {
	if last := a.counts.Load(); last == a.assigned.Load() && maps.Equal(*last, counts) {
		return nil
	}
	a.counts.Store(new(maps.Clone(counts)))
	err := a.round(ctx)
	if err != nil {
		a.wake()
	}
	return err
}

// round takes all steps that are possible now.
func (a *assigner) round(ctx context.Context) error {
	if err := a.turn.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
	}
	defer a.turn.Release(1)
	for {
		counts := a.counts.Load()
		steps, position := a.planner.plan(*counts)
		err := a.take(ctx, steps)
		if err == nil {
			a.assigned.Store(counts)
			return errors.Join(a.sweep(ctx), a.tidyPins(ctx))
		}
		if !errors.Is(err, errOutdated) || a.feed.end() == position {
			return err
		}
	}
}

// take takes steps, in commits of limited size.
func (a *assigner) take(ctx context.Context, steps []step) error {
	var added, moved, releasing int
	defer func() {
		level := zap.DebugLevel // for new partitions
		if moved+releasing > 0 {
			level = zap.InfoLevel
		}
		if added+moved+releasing > 0 {
			a.Log.Log(level, "changed the leaders of partitions", zap.Int("new", added), zap.Int("moved", moved), zap.Int("releasing", releasing))
		}
	}()
	for batch := range slices.Chunk(steps, metastore.MaxChanges) {
		if err := amend(ctx, a.Journal, func() ([]journal.Change, error) { return a.decide(batch) }); err != nil {
			return err
		}
		for _, s := range batch {
			switch {
			case s.to == uuid.Nil:
				releasing++
			case s.from.Term == 0:
				added++
			default:
				moved++
			}
		}
	}
	return nil
}

// decide checks steps against the journal, and returns their changes. Releases use up a term too,
// so that the term shows whether the journal has lost them.
func (a *assigner) decide(steps []step) ([]journal.Change, error) {
	before, err := readCounters(a.Journal)
	if err != nil {
		return nil, err
	}
	after, now := counters{before.term + 1, before.epoch}, a.Now()
	members := protocol.ByIncarnation(protocol.ReadMembers(a.Journal))
	changes := make([]journal.Change, 0, len(steps)+2)
	for _, s := range steps {
		next, assigned := protocol.ReadAssignment(a.Journal, s.partition)
		_, led := members[next.Incarnation]
		switch {
		case next != s.from || !a.topics.exists(s.partition.Topic):
			return nil, errOutdated
		case s.to == uuid.Nil:
			next.Releasing = true
		case led || !members[s.to].Eligible():
			return nil, errOutdated
		default:
			// Clients may remember the epochs of a deleted topic with the same name.
			next = protocol.Assignment{Node: members[s.to].Node, Incarnation: s.to, Term: after.term, Epoch: before.epoch}
			if assigned {
				next.Epoch = leaderepoch.Next(s.from.Epoch, now)
			} else if a.topics.isInherited(s.partition.Topic) {
				next.Epoch = leaderepoch.Next(before.epoch, now)
			}
		}
		after.epoch = max(after.epoch, next.Epoch)
		changes = append(changes, next.Set(s.partition))
	}
	return append(changes, after.changes()...), nil
}

// sweep removes what was stored for topics while the catalog was removing them. Nothing more is
// stored once their entries are gone.
func (a *assigner) sweep(ctx context.Context) error {
	for a.deleted = append(a.deleted, a.topics.takeDeleted()...); len(a.deleted) > 0; a.deleted = a.deleted[1:] {
		id := a.deleted[0]
		content, _ := a.feed.latest()
		for changes := range slices.Chunk(metastore.TopicDeletions(content, id), metastore.MaxChanges) {
			err := a.Journal.Amend(ctx, func() []journal.Change {
				if a.topics.exists(id) {
					return nil
				}
				return changes
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}
