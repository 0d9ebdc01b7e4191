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

// totalsInterval is the longest time between two requests to the controller for the topics' message and byte totals.
// The metrics need those.
const totalsInterval = 15 * time.Second

// leader is the side of a gateway that serves partitions, among several active gateways. It follows the member's cache:
// it updates the topics, opens the partitions that the controller assigns to this gateway, and stops those that the
// controller asks it to release. The controller's own gateway has one too, which works in the same way.
type leader struct {
	*environment
	member  *member.Member
	refresh func(ctx context.Context, withTotals bool) (catalog.Statistics, error) // catalog.SubscriberDeps.Refresh

	// start sets these. They may be used once view is set.
	meta      *metastore.Store
	clusterID string
	topics    *catalog.Subscriber
	logs      *partition.Assigned

	// view is the latest member.View whose assignments have been passed to logs. Clients are told the leaders from this
	// view, so that none is sent here for a partition that logs does not have yet.
	view atomic.Pointer[member.View]
	// moved wakes handOver when assignments have changed. It has capacity 1.
	moved chan struct{}

	mu        sync.Mutex                                   // guards the fields below, and is held while changes are applied
	assigned  map[uuid.UUID]map[int32]partition.Assignment // this gateway's assignments, by topic and partition
	releasing map[backend.Partition]uint32                 // the terms of those that the controller has asked it to release
	revoked   []backend.Partition                          // lost without a release; not passed to the callbacks yet
	callbacks []func(context.Context, []backend.Partition) // those of scaleout.Roles.OnRelease
}

func newLeader(e *environment, m *member.Member, refresh func(context.Context, bool) (catalog.Statistics, error)) *leader {
	return &leader{
		environment: e, member: m, refresh: refresh, moved: make(chan struct{}, 1),
		assigned: map[uuid.UUID]map[int32]partition.Assignment{}, releasing: map[backend.Partition]uint32{},
	}
}

func (l *leader) started() bool { return l.view.Load() != nil }

// currentView returns the view that clients are told about. Until the leader has started, that is the member's own.
func (l *leader) currentView() *member.View {
	if view := l.view.Load(); view != nil {
		return view
	}
	return l.member.View()
}

// start builds the topics and the logs on the member's cache, and starts the background work. The member must have
// joined.
func (l *leader) start(ctx context.Context) error {
	// If Iggy has restarted, it may have lost the journal's record of this gateway's assignments. Only the controller
	// can confirm that they still hold.
	held := &lease.Connected{Held: l.member.Journal().Current, Prove: lease.UnlessSameRun(l.server, l.member.Confirm), LastConnection: l.server.LastConnection}
	if err := l.assemble(held); err != nil {
		return l.journalError(err)
	}
	// Retry, because the controller may not have loaded the topics yet.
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

// assemble creates the parts that start needs, and fills them from the cache. It does no I/O.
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

// apply updates the topics and the assignments after the given keys have changed in the cache. If keys is nil, any key
// may have changed. It does no I/O.
func (l *leader) apply(keys []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.started() {
		return nil
	}
	return l.applyLocked(keys)
}

// applyLocked is apply for a caller that holds mu. It works only on the topics that keys concern.
func (l *leader) applyLocked(keys []string) error {
	if slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, metastore.KeyMember) }) {
		keys = nil // a change of a member can affect the assignments of every topic
	}
	view := l.member.View()
	// The assignments are updated within Load's callback, for two reasons. First, that gives the right order: logs gets
	// its partitions, then view shows their leaders, and then lookups see a new topic. Second, if Load fails, nothing
	// is updated, so handOver never sees a release that logs does not know of.
	return l.topics.Load(keys, func(changed catalog.Changes) {
		if keys == nil {
			for topic := range l.assigned {
				// Load does not report a topic that was assigned and then deleted before it had a description. Add it
				// to changed.
				if changed[topic] == nil {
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
			case l.moved <- struct{}{}: // handOver sees the changes once mu is released
			default:
			}
		}
		l.view.Store(view)
	})
}

// reassign updates assigned, releasing and revoked for one topic from a view; mu is held.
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
		assignmentEnded := own[index].Term != old.Term // a partition that is not in own has the term 0
		if assignmentEnded && !old.Releasing {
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

// handOver releases the partitions that the controller asks for, until ctx ends. A release has three steps: the
// callbacks store their state, logs stops the partition, and the controller is told. Only the last step can fail, and
// is then repeated.
func (l *leader) handOver(ctx context.Context) {
	// stopped has the partitions for which the first two steps are done, each with the term of that assignment.
	stopped := map[backend.Partition]uint32{}
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.moved:
		case <-again:
		}
		releasing, revoked := l.outgoing()
		var all, fresh []backend.Partition // to release; fresh has those that are not stopped yet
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

// outgoing returns the partitions to release, with their terms. It also returns and clears the list of revoked
// partitions, without those of deleted topics.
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
