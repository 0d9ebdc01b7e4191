package vsr

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// Server 0.10 serves a partition only at its primary, and only to requests that name the partition's incarnation. A
// "route" holds both. The driver can ask any node for a route, but the node's knowledge may be out of date. The
// driver keeps a route until a request fails on it.
//
// The driver also remembers the incarnation that it expects for each partition. It never follows a route to another
// incarnation, so that a request for a deleted partition cannot reach its successor.

// route is an immutable answer to a request for a partition's primary.
type route struct {
	codec.Route
	primary *cluster.Node
}

// newerThan reports whether r shows a later partition or election than other, which may be nil.
func (r *route) newerThan(other *route) bool {
	if other == nil {
		return true
	}
	if r.Incarnation != other.Incarnation {
		return r.MetadataOp > other.MetadataOp
	}
	return r.View > other.View
}

func (d server010) exchangeWith(ctx context.Context, p partition, r node.Request) ([]byte, error) {
	payload, _, err := d.atPrimary(ctx, p, r)
	return payload, err
}

// atPrimary sends a request to a partition's primary, and follows its moves for up to the request
// timeout. It never repeats a write that may have had an effect.
func (d server010) atPrimary(ctx context.Context, p partition, request node.Request) ([]byte, *route, error) {
	return d.atPrimaryWith(ctx, p, request, true)
}

// atPrimaryWith is atPrimary. Unless waitOutRefusals is set, it returns a refusedError instead of pausing after one.
func (d server010) atPrimaryWith(ctx context.Context, p partition, request node.Request, waitOutRefusals bool) ([]byte, *route, error) {
	topic := d.routes.of(p.topic)
	for retries, first := d.newRetries(), true; ; first = false {
		if request.Command.Operation != frame.Read && d.nodes.Replicated() && !d.nodes.Up() {
			return nil, nil, driver.Unavailable(errNoQuorum)
		}
		if err := d.refusals.check(p); err != nil {
			return nil, nil, err
		}
		r, err := d.routeOf(ctx, topic, p)
		if err != nil {
			d.refusals.observe(p, err)
		}
		if err != nil && !errors.Is(err, refusedError{}) {
			return nil, nil, err
		}
		if err == nil {
			var payload []byte
			request.Command.Context = r.Context
			payload, err = d.attempt(ctx, r.primary, p, request)
			d.refusals.observe(p, err)
			if !blamesRoute(err) {
				return payload, r, err
			}
			topic.fail(p.id, r)
			mayHaveHadEffect := driver.AsUnanswered(err) != nil
			onlyServerIsDown := !d.nodes.Replicated() && !r.primary.Reachable() && driver.Code(err) == 0
			if mayHaveHadEffect || onlyServerIsDown {
				return nil, nil, err
			}
			if driver.Code(err) != 0 { // the next lookup shows what has become of the partition
				err = driver.Unavailable(refusedError{})
			}
			if first { // the first retry needs no pause
				continue
			}
		}
		if !waitOutRefusals && errors.Is(err, refusedError{}) {
			return nil, nil, err
		}
		if err := retries.wait(ctx, err); err != nil {
			return nil, nil, err
		}
	}
}

// blamesRoute reports whether a request may have failed because its route is out of date.
func blamesRoute(err error) bool {
	return driver.AsUnanswered(err) != nil || driver.Code(err) == ierror.HistoryUnavailableCode || isMissingPartition(err) ||
		driver.IsUnreachable(err) && !driver.UnreadableOrTooLarge(err)
}

// routeOf returns a partition's route, and looks it up if necessary. A refusedError means that the
// nodes do not agree yet.
func (d server010) routeOf(ctx context.Context, topic *topicRoutes, p partition) (*route, error) {
	known := topic.get(p.id)
	if known.route != nil && !known.failed {
		return known.route, nil
	}
	r, err := d.lookUpRoute(ctx, p, known.route)
	missing := isMissingPartition(err)
	switch {
	case err != nil && !missing:
		return nil, err
	// The node may lag behind, the partition may have been recreated, or this is its first use, so that no incarnation
	// is expected yet. The metadata leader decides.
	case missing || r.Incarnation != known.incarnation:
		if err := d.identify(ctx, topic, p, r); err != nil {
			return nil, err
		}
	}
	if missing || !topic.set(p.id, r) {
		return nil, driver.Unavailable(refusedError{})
	}
	return r, nil
}

// lookUpRoute asks the nodes in turn, until one knows a newer route than failed, which may be nil. If none does, it
// returns the newest route that any node knows. Asking one node is not enough: a node that does not store the
// partition, or is cut off, can name a former primary for a long time.
func (d server010) lookUpRoute(ctx context.Context, p partition, failed *route) (best *route, err error) {
	nodes := slices.Collect(d.nodes.Candidates(&d.leader))
	if failed != nil { // ask its primary last, because that node may not respond
		nodes = append(slices.DeleteFunc(nodes, func(n *cluster.Node) bool { return n == failed.primary }), failed.primary)
	}
	for _, n := range nodes {
		r, failure := d.routeAt(ctx, n, p)
		switch {
		case failure == nil && r.newerThan(failed):
			return r, nil
		case failure == nil && r.newerThan(best):
			best = r
		case failure == nil:
		case !isMissingPartition(failure) && !driver.IsUnreachable(failure):
			return nil, failure
		// This node lacks the partition, refuses the request or is unreachable. Keep its error in case no node has a
		// route. The first two kinds replace an earlier error, but that of an unreachable node does not.
		case err == nil || isMissingPartition(failure) || errors.Is(failure, refusedError{}):
			err = failure
		}
	}
	if best != nil {
		return best, nil
	}
	return nil, err
}

func (d server010) routeAt(ctx context.Context, n *cluster.Node, p partition) (*route, error) {
	request := node.Request{Request: codec.GetRoute(p.topic.Stream, p.topic.Name, p.id), Lane: d.lane(p.topic, pool.Poll), Name: node.NameGetRoute}
	body, err := d.attempt(ctx, n, metadata, request)
	found, err := decoded(d.Driver, body, err, codec.DecodeRoute, ierror.ErrResourceNotFound)
	if err != nil {
		return nil, err
	}
	primary := d.nodes.ByReplica(found.Primary)
	if primary == nil {
		return nil, d.badReply(fmt.Errorf("a route names node %d, which the cluster did not list", found.Primary))
	}
	return &route{found, primary}, nil
}

// identify asks the metadata leader for a partition's incarnation. It returns nil if that is the expected one, or if
// none was expected yet. Otherwise the error says that the partition is missing or was recreated. r is the route
// whose incarnation was unexpected, or nil.
func (d server010) identify(ctx context.Context, topic *topicRoutes, p partition, r *route) error {
	select {
	case topic.identifying <- struct{}{}:
		defer func() { <-topic.identifying }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if r != nil && r.Incarnation == topic.get(p.id).incarnation {
		return nil // a concurrent call for another partition has confirmed this one too
	}
	described, err := d.describeAtLeader(ctx, p.topic)
	if err != nil {
		return err
	}
	var present uint64
	found := false
	for i, stats := range described.Partitions {
		topic.adopt(stats.Id, described.Incarnations[i])
		if stats.Id == p.id {
			present, found = described.Incarnations[i], true
		}
	}
	switch {
	case !found:
		return ierror.ErrPartitionNotFound
	case present == topic.get(p.id).incarnation:
		return nil
	case p.topic.Created == 0: // the caller means whichever topic has the name
		d.forget(p.topic)
	}
	return driver.Unavailable(&driver.Recreated{Incarnation: present})
}

// Incarnation implements driver.Incarnations.
func (d server010) Incarnation(t driver.Topic, id uint32) uint64 {
	return d.routes.of(t).get(id).incarnation
}

// SetIncarnation implements driver.Incarnations.
func (d server010) SetIncarnation(t driver.Topic, id uint32, incarnation uint64) {
	if d.routes.of(t).replace(id, incarnation) {
		d.logs.get(partition{t, id}).confirm(^uint64(0), 0) // resets the known end to 0
		d.emptyLogs.written(partition{t, id})
	}
}

// routes holds what is known about the partitions in use.
type routes struct {
	mu     sync.Mutex
	topics map[driver.Topic]*topicRoutes
}

// of returns the routes of a topic. At the topic's first use, it drops those of earlier topics with the same name.
func (r *routes) of(t driver.Topic) *topicRoutes {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.topics[t] == nil {
		maps.DeleteFunc(r.topics, func(other driver.Topic, _ *topicRoutes) bool {
			return other.Stream == t.Stream && other.Name == t.Name && other.Created != 0 && other.Created < t.Created
		})
		r.topics[t] = &topicRoutes{identifying: make(chan struct{}, 1), partitions: map[uint32]partitionRoute{}}
	}
	return r.topics[t]
}

// forget drops a topic that no longer exists.
func (r *routes) forget(t driver.Topic) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.topics, t)
}

type topicRoutes struct {
	// identifying holds a token during server010.identify, so that one request serves all partitions.
	identifying chan struct{}

	mu         sync.Mutex
	partitions map[uint32]partitionRoute
}

type partitionRoute struct {
	// incarnation is the one that the driver expects. route is nil, or leads to that incarnation.
	incarnation uint64
	route       *route
	failed      bool // a request has failed on route, so it has to be looked up again
}

func (t *topicRoutes) get(id uint32) partitionRoute {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.partitions[id]
}

// set stores a route, unless it leads to another incarnation.
func (t *topicRoutes) set(id uint32, r *route) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.partitions[id]
	if !ok || known.incarnation != r.Incarnation {
		return false
	}
	t.partitions[id] = partitionRoute{incarnation: r.Incarnation, route: r}
	return true
}

// fail marks a route as out of date, unless it has been replaced already.
func (t *topicRoutes) fail(id uint32, r *route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.partitions[id].route == r {
		t.partitions[id] = partitionRoute{incarnation: r.Incarnation, route: r, failed: true}
	}
}

// adopt sets the incarnation of a partition that has none.
func (t *topicRoutes) adopt(id uint32, incarnation uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.partitions[id]; !ok {
		t.partitions[id] = partitionRoute{incarnation: incarnation}
	}
}

// replace sets the incarnation of a partition, and reports whether it had another one.
func (t *topicRoutes) replace(id uint32, incarnation uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.partitions[id]
	if ok && known.incarnation == incarnation {
		return false
	}
	t.partitions[id] = partitionRoute{incarnation: incarnation}
	return ok
}
