package watchdog

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/problem"
	"github.com/iggykafka/gateway/internal/common/roles"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// sampleInterval is the time between two looks at the state of the backend and the gateways.
	sampleInterval ticks = 5
	// askTimeout limits a question to the backend or to another gateway.
	askTimeout = 2 * time.Second
)

var (
	failingWrites = problem.Cause{Kind: problem.FailingWrites, Remedy: "see the logs of the gateway and its storage"}
	failingReads  = problem.Cause{Kind: problem.FailingReads, Remedy: "see the logs of the gateway and its storage"}
	noLeader      = problem.Cause{Kind: problem.NoLeader, Message: "has no leader", Remedy: "check that the gateways reach each other at scale_out.listen, and see the controller's log"}
	noController  = problem.Cause{Kind: problem.NoLeader, Message: "knows no controller, so groups, transactions and admin requests wait", Remedy: "check that the gateways reach Iggy and each other"}
)

// finding is a problem of one subject.
type finding struct {
	problem.Cause
	// partition is zero if the subject is the gateway, or with everywhere all that it leads.
	partition  backend.Partition
	everywhere bool
	gateway    int32 // set only for one that is down
	since      time.Time
}

// identity is what stays the same while a problem lasts.
func (f finding) identity() finding {
	f.Cause, f.since = problem.Cause{Kind: f.Kind}, time.Time{}
	return f
}

// watchdog implements problem.Lister.
type watchdog struct {
	store  backend.Backend
	source problem.Source // nil if the backend reports nothing
	roles  roles.Roles    // nil for the only active gateway
	peers  *peer.Node     // the same
	self   int32
	net    *net
	tasks  *tasks.Group

	mu sync.Mutex
	// reported has the backend's outages, and sampled what is a problem only after the grace. Both
	// are by identity.
	reported, sampled map[finding]finding
	topics            []backend.Topic // the latest that a backend without a source has listed
}

func newWatchdog(store backend.Backend, self int32, peers *peer.Node) *watchdog {
	w := &watchdog{store: store, roles: roles.Of(store), peers: peers, self: self, net: newNet(store), tasks: tasks.New()}
	w.source, _ = backend.As[problem.Source](store)
	if peers != nil {
		listProblems.Handle(peers, func(ctx context.Context, _ peer.Empty) ([]problem.Problem, error) { return w.Problems(ctx), nil })
	}
	return w
}

// start is called once the backend is open.
func (w *watchdog) start() {
	w.tasks.Repeat(tick, func(context.Context) { w.net.advance(w.tasks, w.leads) })
	w.tasks.Repeat(time.Duration(sampleInterval)*tick, w.sample)
}

// leads is also true for the zero partition, which stands for the gateway.
func (w *watchdog) leads(p backend.Partition) bool {
	return w.roles == nil || p == backend.Partition{} || w.roles.Leader(p).ID == w.self
}

// sample looks at what is normal for a short time, and notes when outages begin.
func (w *watchdog) sample(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	found := w.ofGateways()
	if err := backend.Healthy(ctx, w.store); err != nil {
		found = append(found, finding{everywhere: true, Cause: problem.Cause{
			Kind: problem.StorageFailed, Message: fmt.Sprint("is not served: ", err), Remedy: "see the logs of the gateway and its storage",
		}})
	}
	if w.source == nil {
		if topics, err := w.store.AllTopics(ctx); err == nil {
			w.mu.Lock()
			w.topics = topics
			w.mu.Unlock()
		}
	}
	w.mu.Lock()
	w.sampled = carryOver(w.sampled, found)
	w.mu.Unlock()
	w.explained()
}

// carryOver returns findings by identity, each with the time since which it has been known.
func carryOver(known map[finding]finding, found []finding) map[finding]finding {
	next, now := make(map[finding]finding, len(found)), time.Now()
	for _, f := range found {
		f.since = cmp.Or(known[f.identity()].since, now)
		next[f.identity()] = f
	}
	return next
}

// explained returns the problems whose cause is known, and keeps the net from repeating them.
func (w *watchdog) explained() []finding {
	var found []finding
	w.mu.Lock()
	if w.source != nil {
		for _, o := range w.source.Outages() {
			found = append(found, finding{Cause: o.Cause, partition: o.Partition, everywhere: o.Partition == problem.AllPartitions})
		}
	}
	w.reported = carryOver(w.reported, found)
	found = slices.Collect(maps.Values(w.reported))
	// The backend's own report is more precise than its health check.
	precise := slices.ContainsFunc(found, func(f finding) bool { return f.Kind == problem.StorageFailed || f.Kind == problem.DiskFull })
	down := false // for more than one sample
	for _, f := range w.sampled {
		down = down || f.Kind == problem.StorageFailed && time.Since(f.since) > tick*time.Duration(sampleInterval-1)
		if !(precise && f.Kind == problem.StorageFailed) && time.Since(f.since) >= time.Duration(grace)*tick {
			found = append(found, f)
		}
	}
	w.mu.Unlock()

	covered, everywhere := map[backend.Partition]bool{}, false
	for _, f := range found {
		covered[f.partition], everywhere = true, everywhere || f.everywhere
	}
	delete(covered, backend.Partition{}) // a problem of the gateway does not explain its others
	w.net.explain(func(p backend.Partition) bool { return everywhere || covered[p] }, down)
	return found
}

func (w *watchdog) knownTopics() []backend.Topic {
	if w.source != nil {
		return w.source.KnownTopics()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.topics
}

// partitions returns those that match.
func partitions(topics []backend.Topic, match func(backend.Partition) bool) (found []backend.Partition) {
	for _, t := range topics {
		for i := range t.Partitions {
			if p := (backend.Partition{Topic: t.ID, Index: i}); match(p) {
				found = append(found, p)
			}
		}
	}
	return found
}

// Problems implements problem.Lister. Partitions with the same cause share a problem.
func (w *watchdog) Problems(context.Context) []problem.Problem {
	found := append(w.explained(), w.net.problems()...)
	if len(found) == 0 {
		return nil
	}
	topics, names := w.knownTopics(), map[uuid.UUID]string{}
	for _, t := range topics {
		names[t.ID] = t.Name
	}
	merged := map[problem.Cause]problem.Problem{}
	for _, f := range found {
		p, known := merged[f.Cause]
		if !known || f.since.Before(p.Since) {
			p.Cause, p.Gateway, p.Since = f.Cause, w.self, f.since.UTC().Truncate(time.Second)
		}
		subjects := []backend.Partition{f.partition}
		switch {
		case f.Kind == problem.GatewayDown:
			p.Gateway, subjects = f.gateway, nil
		case f.everywhere:
			subjects = partitions(topics, w.leads)
		case f.partition == backend.Partition{}:
			subjects = nil
		}
		for _, id := range subjects {
			p.Partitions = append(p.Partitions, problem.Partition{Topic: cmp.Or(names[id.Topic], id.Topic.String()), Index: id.Index})
		}
		merged[f.Cause] = p
	}
	problems := slices.SortedFunc(maps.Values(merged), oldestFirst)
	for i, p := range problems {
		slices.SortFunc(p.Partitions, func(a, b problem.Partition) int {
			return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
		})
		problems[i].Partitions = slices.Compact(p.Partitions)
	}
	return problems
}

func oldestFirst(a, b problem.Problem) int {
	return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Gateway, b.Gateway), strings.Compare(a.Message, b.Message), strings.Compare(a.Remedy, b.Remedy))
}
