package vsr

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// revoker makes server 0.9 refuse an unanswered write, however late it arrives.
//
// The danger is this sequence. A proxy accepts a write, but cannot pass it on yet. The gateway times out, closes its
// connection, finds that the write had no effect, and repeats it. Then the proxy delivers the first request, on a
// connection that the server still considers open. That stores a record twice, ends the next transaction, or deletes
// a recreated topic.
//
// A login with the client ID of the old connection prevents that, in two ways:
//
//   - It gives that client a new session in the metadata log. From then on, every node refuses the metadata
//     writes of the old session. One login is enough, and it needs no permission.
//   - A send is checked only by the shard that has its connection. That shard logs the old connection out
//     if the new one reaches it too, and the list of clients then shows no user for it.
//
// Only the first is documented. In case a server differs, the gateway goes on after the settler's timeout.
//
// Writer epochs would hide late sends without the server's help. A lone gateway stamps them only under a
// timed lease, as behind a proxy, because they enlarge every message and delay a restart after a crash.
type revoker struct {
	nodes   *cluster.Cluster
	leader  *cluster.Route
	settler *pool.Settler
	// permit lets one revocation run at a time. Each is a login, which blocks a shard while it hashes the password.
	// Also, the server gives new connections to its shards in turn, so two alternating calls of evict could each keep
	// missing the shard that they need.
	permit chan struct{}

	mu      sync.Mutex
	changes []*lostChange
}

// lostChange is an unanswered metadata write whose session has not been revoked yet.
type lostChange struct {
	name pool.Name
	lost *pool.LostError
	// refusedSince is when a responding server began to refuse the revocation, or zero. The permit guards it.
	refusedSince time.Time
}

func newRevoker(nodes *cluster.Cluster, leader *cluster.Route, settler *pool.Settler) *revoker {
	return &revoker{nodes: nodes, leader: leader, settler: settler, permit: make(chan struct{}, 1)}
}

func (r *revoker) acquire(ctx context.Context) error {
	select {
	case r.permit <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *revoker) release() { <-r.permit }

// evict makes the server log out the connection of a lost write. It logs in with that connection's client ID until
// list no longer has the connection, a request fails, or ctx ends. A login has this effect only on the shard of the
// old connection. The server gives new connections to its shards in turn, so evict can need one login for each shard.
func (r *revoker) evict(ctx context.Context, lost *pool.LostError, list func(context.Context) ([]string, error)) {
	nodes := r.nodes.Nodes()
	i := slices.IndexFunc(nodes, func(n *cluster.Node) bool { return n.Carried(lost) && n.Reachable() })
	if i < 0 || r.acquire(ctx) != nil {
		return
	}
	defer r.release()
	pacing := backoff.Policy{First: time.Millisecond, Max: 10 * time.Millisecond}
	for range pacing.Attempts(ctx) {
		if err := nodes[i].Revoke(ctx, lost); err != nil {
			return
		}
		clients, err := list(ctx)
		if err != nil || !slices.Contains(clients, lost.Peer) {
			return
		}
	}
}

// addChange records an unanswered metadata write. Its caller may give up before the server is back, so
// the next change has to call revokeChanges too.
func (r *revoker) addChange(name pool.Name, lost *pool.LostError) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changes = append(r.changes, &lostChange{name: name, lost: lost})
}

func (r *revoker) removeChange(c *lostChange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changes = slices.DeleteFunc(r.changes, func(other *lostChange) bool { return other == c })
}

func (r *revoker) pendingChanges() []*lostChange {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.changes)
}

// hasChange reports whether a metadata write of this kind may still take effect.
func (r *revoker) hasChange(name pool.Name) bool {
	return slices.ContainsFunc(r.pendingChanges(), func(c *lostChange) bool { return c.name == name })
}

// revokeChanges revokes the sessions of all recorded writes. The error is that of ctx, or wraps
// backend.ErrUnavailable.
func (r *revoker) revokeChanges(ctx context.Context) error {
	if len(r.pendingChanges()) == 0 {
		return nil
	}
	if err := r.acquire(ctx); err != nil {
		return err
	}
	defer r.release()
	for _, c := range r.pendingChanges() {
		if err := r.revokeChange(ctx, c); err != nil {
			return err
		}
		r.removeChange(c)
	}
	return nil
}

// revokeChange tries once, through each reachable node, to revoke the session of a lost change. If a responding
// server has refused that for the settler's timeout, revokeChange logs a warning and returns nil.
func (r *revoker) revokeChange(ctx context.Context, c *lostChange) error {
	var refusal error
	for n := range r.nodes.Candidates(r.leader) {
		if !n.Reachable() {
			continue
		}
		err := n.Revoke(ctx, c.lost)
		if err == nil {
			return nil
		}
		if answersPing(ctx, n) {
			refusal = err
		}
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	// No node responds, or the cluster has no quorum. An outage is no refusal, so the time limit starts again.
	case refusal == nil, r.nodes.Replicated() && !r.nodes.Up():
		c.refusedSince = time.Time{}
		return driver.Unavailable(pool.ErrUnreachable)
	case c.refusedSince.IsZero():
		c.refusedSince = time.Now()
	case time.Since(c.refusedSince) > r.settler.Timeout:
		r.settler.GiveUp(c.lost.Peer, refusal)
		return nil
	}
	// The refusal is not wrapped: to callers, its code would mean that their own request was rejected.
	return driver.Unavailable(fmt.Errorf("cannot end the session of an unanswered request to the Iggy server: %v", refusal))
}

// answersPing reports whether a node responds at all.
func answersPing(ctx context.Context, n *cluster.Node) bool {
	_, err := n.Do(ctx, node.Request{Request: codec.Ping(), Lane: pool.Admin, Name: pool.NamePing})
	return err == nil
}
