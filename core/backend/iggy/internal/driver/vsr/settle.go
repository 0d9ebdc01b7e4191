package vsr

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file implements driver.Unanswered.Settle: after a write without a conclusive response, it waits until that
// write has taken effect or never will. Most of it is for server 0.9, together with revoke.go. server010.go has the
// steps for server 0.10.
//
// A "barrier" is a request that takes the same queue as the unanswered write. Once it has a response, the write cannot
// be in that queue any more. Which request serves as one depends on the server and on what was written:
//
//	               metadata                records
//	single server  singleMetadataBarrier   singlePartitionBarrier
//	cluster        barrier: confirmLeader  barrier: sync

const (
	// routingWait exceeds the 50 ms at which the server retries a request for a partition
	// that it is still creating.
	routingWait = 100 * time.Millisecond
	// shardTimeout is how long the server waits for its shards when it lists clients.
	shardTimeout = 3 * time.Second
	// barrierConsumer is the consumer whose offset the barriers store or delete.
	barrierConsumer = "kafka-gateway-barrier"
)

// unanswered describes a write with an unknown outcome. The cause is a *pool.LostError unless
// the server has responded.
func (d *Driver) unanswered(target partition, cause error) error {
	lost, _ := errors.AsType[*pool.LostError](cause)
	d.log.Debug("the outcome of a request to the Iggy server is unknown", zap.Error(cause))
	return &driver.Unanswered{Cause: cause, Settle: func(ctx context.Context) error { return d.version.settle(ctx, target, lost) }}
}

// settle waits until an unanswered write has been executed, or never will be. It first waits until the server no
// longer lists the write's connection, because the server then drops the unread requests. But the server may already
// have read and queued the write. So settle then sends a barrier through the same queue.
//
// These steps suffice only for a single server. A cluster needs settleReplicated.
func (d server09) settle(ctx context.Context, target partition, lost *pool.LostError) error {
	if target == metadata { // end the sessions of lost changes, so that a proxy cannot deliver those later
		if err := untilReachable(ctx, d.revoker.revokeChanges); err != nil {
			return err
		}
	}
	if d.nodes.Replicated() {
		return d.settleReplicated(ctx, target, lost)
	}
	if lost != nil {
		if err := d.awaitDisconnect(ctx, target, lost); err != nil {
			return err
		}
	}
	if target == metadata {
		return untilReachable(ctx, d.singleMetadataBarrier)
	}
	defer d.emptyLogs.written(target) // the send may have been stored, so the log no longer counts as empty
	barrier := func(ctx context.Context) error { return d.singlePartitionBarrier(ctx, target) }
	if err := untilReachable(ctx, barrier); err != nil {
		return err
	}
	// If the partition was still being created, the server retries the write later, so the barrier may have overtaken
	// it.
	if err := backoff.Sleep(ctx, routingWait); err != nil {
		return err
	}
	return untilReachable(ctx, barrier)
}

// barrier returns nil once the target's primary has committed a write after all those that it had admitted. It also
// returns nil if no barrier is possible, as in an empty or missing partition.
func (d *Driver) barrier(ctx context.Context, target partition) error {
	if target == metadata {
		defer d.lists.invalidate()
		_, err := d.confirmLeader(ctx)
		return err
	}
	err := d.sync(ctx, target)
	rejected := driver.Code(err) != 0
	if rejected || errors.Is(err, errMaybeEmpty) {
		return nil // no barrier is possible
	}
	return err
}

// settleReplicated is settle for a cluster. A first barrier finds the primary, which is the only node that can still
// commit the write. Once that node has dropped the connection, a second barrier waits for whatever it has read. An
// empty log has no barrier, so a send can still commit later. Writer epochs hide such a send.
func (d server09) settleReplicated(ctx context.Context, target partition, lost *pool.LostError) error {
	barrier := func(ctx context.Context) error { return d.barrier(ctx, target) }
	if err := untilReachable(ctx, barrier); err != nil || lost == nil {
		return err
	}
	if err := d.awaitDisconnect(ctx, target, lost); err != nil {
		return err
	}
	return untilReachable(ctx, barrier)
}

// awaitDisconnect waits until a target's primary no longer lists the connection of a lost write, and evicts
// that connection while it does.
func (d server09) awaitDisconnect(ctx context.Context, target partition, lost *pool.LostError) error {
	list := func(ctx context.Context) ([]string, error) { return d.clientsAt(ctx, target) }
	evict := func(ctx context.Context) { d.revoker.evict(ctx, lost, list) }
	return d.settler.Await(ctx, pool.ClosedConn{Peer: lost.Peer, List: list, Evict: evict})
}

// errPartialList means that a connection may be open although the list of clients lacks it.
var errPartialList = driver.Unavailable(errors.New("the Iggy server's list of clients may be incomplete"))

// clientsAt lists the authenticated connections of a target's likely primary. The server collects the list from its
// shards. It silently omits a shard that is too slow or whose inbox is full, although that shard may still execute
// requests. So clientsAt rejects a list that took shardTimeout or longer, or that lacks one of the driver's own
// connections.
func (d server09) clientsAt(ctx context.Context, target partition) ([]string, error) {
	began, before := time.Now(), []string(nil)
	for _, n := range d.nodes.Nodes() {
		before = append(before, n.Locals()...)
	}
	body, from, err := d.offerToNodes(ctx, target, node.Request{Request: codec.GetClients(), Lane: pool.Admin, Name: pool.NameGetClients})
	clients, err := decoded(d.Driver, body, err, codec.DecodeAuthenticatedClients, nil)
	if err != nil {
		return nil, err
	}
	// Only a connection that was open throughout the request has to be listed.
	omitted := func(own string) bool { return slices.Contains(before, own) && !slices.Contains(clients, own) }
	if time.Since(began) >= shardTimeout || slices.ContainsFunc(from.Locals(), omitted) {
		return nil, errPartialList
	}
	return clients, nil
}

// singleMetadataBarrier logs in, which is a metadata write that has no
// lasting effect and needs no permission.
func (d server09) singleMetadataBarrier(ctx context.Context) error {
	server := d.nodes.Nodes()[0]
	if err := server.Login(ctx, server.Credentials()); err != nil {
		return driver.Unavailable(err)
	}
	return nil
}

// singlePartitionBarrier deletes a consumer offset that does not exist. The partition rejects
// that in order with its sends, and nothing is stored.
func (d server09) singlePartitionBarrier(ctx context.Context, p partition) error {
	_, err := d.exchange(ctx, p, d.barrierRequest(p, codec.DeleteConsumerOffset(barrierConsumer, p.topic.Stream, p.topic.Name, p.id)))
	if u := driver.AsUnanswered(err); u != nil {
		return driver.Unavailable(u.Cause)
	}
	if driver.Code(err) != 0 {
		return nil
	}
	return err
}

// untilReachable repeats f while it fails with backend.ErrUnavailable.
func untilReachable(ctx context.Context, f func(context.Context) error) error {
	for range pool.Pacing.Attempts(ctx) {
		if err := f(ctx); !errors.Is(err, backend.ErrUnavailable) {
			return err
		}
	}
	return ctx.Err()
}
