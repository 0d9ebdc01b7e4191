package iggy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/member"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// totalsInterval is the longest time between two requests for the topics' totals, which metrics need.
const totalsInterval = 15 * time.Second

// leader is the member side of a gateway. It keeps the topics and the partitions that it leads in
// step with the member's cache, and is the same on the controller.
type leader struct {
	*environment
	member  *member.Member
	refresh func(ctx context.Context, withTotals bool) (catalog.Statistics, error)

	// start sets these. They may be used once view is set.
	meta      *metastore.Store
	clusterID string
	topics    *catalog.Subscriber
	logs      *partition.Assigned

	// view is the one that logs have. Nobody hears of an assignment before that.
	view atomic.Pointer[member.View]
	// moved tells handOver of new assignments. It has capacity 1.
	moved chan struct{}

	mu        sync.Mutex // guards the rest, and is held while changes are applied
	assigned  map[uuid.UUID]map[int32]partition.Assignment
	releasing map[backend.Partition]uint32 // the terms of the assignments that are releasing
	revoked   []backend.Partition          // taken away without a release, and not reported yet
	callbacks []func(context.Context, []backend.Partition)
}

func newLeader(e *environment, m *member.Member, refresh func(context.Context, bool) (catalog.Statistics, error)) *leader {
	return &leader{
		environment: e, member: m, refresh: refresh, moved: make(chan struct{}, 1),
		assigned: map[uuid.UUID]map[int32]partition.Assignment{}, releasing: map[backend.Partition]uint32{},
	}
}

func (l *leader) started() bool { return l.view.Load() != nil }

func (l *leader) currentView() *member.View {
	if view := l.view.Load(); view != nil {
		return view
	}
	return l.member.View()
}

// start builds the parts on the cache of a member that has joined.
func (l *leader) start(ctx context.Context) error {
	// Only the controller can confirm that a restarted server has kept this gateway's assignments.
	held := &lease.Connected{Held: l.member.Journal().Current, Prove: lease.UnlessSameRun(l.server, l.member.Confirm), Generation: l.server.Generation}
	if err := l.assemble(held); err != nil {
		return l.journalError(err)
	}
	// The controller may not have read the topics yet.
	err := backoff.Policy{First: retryInterval}.Retry(ctx, func(err error) bool { return errors.Is(err, backend.ErrUnavailable) }, func() error {
		if err := l.topics.RefreshTotals(ctx); err != nil {
			return err
		}
		return unavailable(held.Current(ctx))
	})
	if err != nil {
		return l.streamError(err)
	}
	l.tasks.Go(l.logs.FenceAcquired)
	l.tasks.Go(l.handOver)
	l.tasks.Repeat(totalsInterval, func(ctx context.Context) { _ = l.topics.RefreshTotals(ctx) }) // after an error, the old totals stay
	return nil
}

func (l *leader) assemble(held fence.Lease) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.meta, err = metastore.Open(l.member.Journal(), l.opts.commitTimeout); err != nil {
		return err
	}
	id, _ := l.meta.Get(metastore.KeyCluster) // the controller stores it before it admits members
	l.clusterID = string(id)
	l.topics = catalog.NewSubscriber(catalog.SubscriberDeps{
		Server: fence.Guard(l.server, held), Meta: l.meta, Configs: l.configs, Guard: l.guard, Tasks: l.tasks, Refresh: l.refresh,
	})
	l.logs = partition.NewAssigned(l.partitionConfig(), l.partitionDeps(held, l.meta, l.topics),
		partition.AssignedDeps{ClusterID: l.clusterID, RaiseEpoch: l.member.RaiseEpoch})
	return l.applyLocked(nil)
}

// apply follows the changes of some keys in the cache, or of any if keys is nil. It does no I/O.
func (l *leader) apply(keys []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.started() {
		return nil
	}
	return l.applyLocked(keys)
}

// applyLocked works only on the topics that keys concern.
func (l *leader) applyLocked(keys []string) error {
	if slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, metastore.KeyMember) }) {
		keys = nil
	}
	view := l.member.View()
	// The leaders show after the logs have their partitions, and before lookups see a new topic.
	// If Load fails, handOver must not see a release that the logs do not know of.
	return l.topics.Load(keys, func(changed catalog.Changes) {
		if keys == nil {
			for topic := range l.assigned {
				if changed[topic] == nil { // it may have gone before it had a description
					changed[topic] = nil
				}
			}
		}
		for topic := range changed {
			l.reassign(topic, view)
		}
		if len(changed) > 0 {
			l.logs.Set(changed, l.assigned)
			select {
			case l.moved <- struct{}{}: // handOver waits for mu
			default:
			}
		}
		l.view.Store(view)
	})
}

// reassign replaces the assignments of a topic; mu is held.
func (l *leader) reassign(topic uuid.UUID, view *member.View) {
	own := map[int32]partition.Assignment{}
	for index, a := range view.OwnOf(topic) {
		own[index] = partition.Assignment{Term: a.Term, Epoch: a.Epoch, Releasing: a.Releasing}
		if a.Releasing {
			l.releasing[backend.Partition{Topic: topic, Index: index}] = a.Term
		}
	}
	for index, old := range l.assigned[topic] {
		id := backend.Partition{Topic: topic, Index: index}
		if !own[index].Releasing {
			delete(l.releasing, id)
		}
		if !old.Releasing && own[index].Term != old.Term {
			l.revoked = append(l.revoked, id)
		}
	}
	l.assigned[topic] = own
	if len(own) == 0 {
		delete(l.assigned, topic)
	}
}

func (l *leader) onRelease(release func(context.Context, []backend.Partition)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.callbacks = append(l.callbacks, release)
}

// handOver releases the partitions that the controller asks for, until ctx ends.
func (l *leader) handOver(ctx context.Context) {
	stopped := map[backend.Partition]uint32{} // by term, while the controller may not know
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.moved:
		case <-again:
		}
		releasing, revoked := l.outgoing()
		var all, fresh []backend.Partition
		for id, term := range releasing {
			all = append(all, id)
			if stopped[id] != term {
				fresh = append(fresh, id)
			}
		}
		l.notify(ctx, append(revoked, fresh...))
		if len(fresh) > 0 {
			l.logs.Release(ctx, fresh)
		}
		stopped, again = releasing, nil
		if len(all) > 0 && ctx.Err() == nil && l.member.Released(ctx, all) != nil {
			again = time.After(retryInterval)
		}
	}
}

// outgoing returns the terms of the partitions to release. It also takes the revoked ones, except
// for those of deleted topics.
func (l *leader) outgoing() (releasing map[backend.Partition]uint32, revoked []backend.Partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	revoked, l.revoked = l.revoked, nil
	return maps.Clone(l.releasing), slices.DeleteFunc(revoked, func(id backend.Partition) bool {
		_, exists := l.topics.TopicOf(id)
		return !exists
	})
}

// notify runs the OnRelease callbacks.
func (l *leader) notify(ctx context.Context, ids []backend.Partition) {
	if len(ids) == 0 {
		return
	}
	l.mu.Lock()
	callbacks := slices.Clone(l.callbacks)
	l.mu.Unlock()
	for _, release := range callbacks {
		release(ctx, slices.Clone(ids))
	}
}
