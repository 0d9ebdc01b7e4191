package vsr

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// This file has the barrier of a partition on a cluster of server 0.9; barrier.go explains its purpose. It stores and
// deletes an offset of barrierConsumer. If the gateway is killed in between, that offset holds back the partition's
// retention until the next start.

// committedEnd offers the barrier to each node once, and returns the log end offset at the node that commits it. If no
// node does, and one has rejected the offset as invalid, the log may be empty, which confirmNoMessages checks.
func (d server09) committedEnd(ctx context.Context, p partition, log *replicatedLog) (uint64, error) {
	store := d.barrierRequest(p, codec.StoreConsumerOffset(barrierConsumer, p.topic.Stream, p.topic.Name, p.id, 0))
	looksEmpty := false
	for n := range d.nodes.Candidates(&log.route) {
		switch _, err := d.attempt(ctx, n, p, store); {
		case err == nil:
			d.nodes.Prefer(&log.route, n)
			if err := d.removeBarrier(ctx, n, p); err != nil {
				return 0, err
			}
			end, err := d.endAt(ctx, n, p)
			if isMissingPartition(err) { // the caller's next attempt checks whether it is really missing
				err = driver.Unavailable(errNoCommitter)
			}
			return end, err
		case driver.AsUnanswered(err) != nil:
			d.nodes.Avoid(&log.route, n)
		case driver.Code(err) == ierror.InvalidOffsetCode:
			looksEmpty = true
		case isMissingPartition(err):
			if _, _, err := d.describePartition(ctx, p); err != nil {
				return 0, err
			}
		case !driver.IsUnreachable(err):
			return 0, err
		}
	}
	if looksEmpty {
		return 0, d.confirmNoMessages(ctx, p, log)
	}
	return 0, driver.Unavailable(errNoCommitter)
}

// removeBarrier deletes the consumer offset that the barrier has stored, because it would hold back retention.
//
// The server panics if it commits two deletions of the same offset in a row. So if the deletion gets no result, the
// whole barrier is repeated, which stores the offset again. In the priority stream, the offset is never deleted,
// because several gateways send barriers there. That stream has no retention.
func (d server09) removeBarrier(ctx context.Context, n *cluster.Node, p partition) error {
	if p.topic.Stream == d.priorityStream {
		return nil
	}
	request := d.barrierRequest(p, codec.DeleteConsumerOffset(barrierConsumer, p.topic.Stream, p.topic.Name, p.id))
	// A rejection, which has a code, is a result. Any other error means that the offset may still be stored.
	if _, err := d.attempt(context.WithoutCancel(ctx), n, p, request); err != nil && driver.Code(err) == 0 {
		return driver.Unavailable(errNoCommitter)
	}
	return nil
}

// endAt returns the log end offset that a node shows. The log must be known not to be empty.
func (d server09) endAt(ctx context.Context, n *cluster.Node, p partition) (uint64, error) {
	if end, err := d.polledEnd(ctx, n, p, frame.Context{}, math.MaxUint64); err != nil || end > 0 {
		return end, err
	}
	size, err := d.sizeAt(ctx, n, p) // a failed read also shows the current offset 0
	return size.current + 1, err
}

// confirmNoMessages returns nil if a log is certainly empty. It replaces the barrier, because no offset can be stored
// in an empty log.
//
// A node shows every send that it has acknowledged, so the log is empty if all nodes say so. An unreachable node is
// ignored in two cases: if it has been gone since before the topic was created, or if the other nodes have had the
// time to replace it and to apply its sends.
func (d server09) confirmNoMessages(ctx context.Context, p partition, log *replicatedLog) error {
	began := time.Now()
	var absent []*cluster.Node
	for _, n := range d.nodes.Nodes() {
		switch size, err := d.sizeAt(ctx, n, p); {
		case driver.IsUnreachable(err):
			absent = append(absent, n)
		case err != nil && !driver.IsMissing(err):
			return err
		// This node has seen a message, so the log is not empty after all, and the caller repeats the barrier.
		case size != logSize{}:
			return driver.Unavailable(errNoCommitter)
		}
	}
	// The witnesses are the unreachable nodes that may have acknowledged a send.
	goneSinceCreation := func(n *cluster.Node) bool { return n.LastSeen().Before(log.created) && log.knownEnd() == 0 }
	witnesses := slices.DeleteFunc(slices.Clone(absent), goneSinceCreation)
	electionTime := driver.ElectionTimeouts * d.cfg.RequestTimeout
	recent := slices.ContainsFunc(witnesses, func(n *cluster.Node) bool { return began.Sub(n.LastSeen()) < electionTime })
	// If enough nodes are absent to commit a send, too few are left to elect a primary.
	if recent || len(witnesses) >= d.nodes.Status().Quorum() {
		return driver.Unavailable(fmt.Errorf("%w: partition %d of topic %s", errMaybeEmpty, p.id, p.topic.Name))
	}
	if len(absent) > 0 { // without a quorum, no election has taken place
		_, err := d.confirmLeader(ctx)
		return err
	}
	return nil
}
