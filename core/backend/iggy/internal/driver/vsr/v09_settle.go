package vsr

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file settles an unanswered write on server 0.9, together with v09_revoke.go. Which request serves as the
// barrier depends on the server and on what was written:
//
//	               metadata                records
//	single server  singleMetadataBarrier   singlePartitionBarrier
//	cluster        barrier: confirmLeader  barrier: sync

// routingWait exceeds the 50 ms at which the server retries a request for a partition that it is still creating.
const routingWait = 100 * time.Millisecond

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
