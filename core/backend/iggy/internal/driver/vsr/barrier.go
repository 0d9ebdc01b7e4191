package vsr

import (
	"context"
	"errors"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// Every node of a cluster answers polls from what it has applied, and none checks that it
// is up to date. The driver therefore remembers each log's highest end, and never returns
// a poll that shows less. To learn the true end it sends a barrier: a write that a quorum
// must commit, after which the primary has applied all earlier ones. The only such write
// that adds no message is storing a consumer offset.

var (
	errStale       = errors.New("no reachable node of the Iggy cluster has caught up with the partition")
	errMaybeEmpty  = errors.New("a partition looks empty, but an unreachable node of the Iggy cluster may have acknowledged its first message")
	errNoCommitter = errors.New("no node of the Iggy cluster commits writes to the partition")
)

// pollReplicated is Poll for a cluster. If the response shows less than the log's known end, the node is stale.
// pollReplicated then sends a barrier, and polls once more.
func (d *Driver) pollReplicated(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	log := d.logs.get(p)
	for synced := false; ; synced = true {
		known := log.knownEnd()
		polled, err := d.pollChecked(ctx, p, from, count)
		switch {
		case isMissingPartition(err):
			// The node may not have applied the creation yet.
			if _, _, err := d.describePartition(ctx, p); err != nil {
				return driver.Polled{}, err
			}
		case errors.Is(err, driver.ErrFailedRead) && !synced:
			// The polled node may not have applied the messages that the statistics count.
		case err != nil:
			return driver.Polled{}, err
		// The log is not empty, so the response shows where it ends. The node is stale if that is before the known
		// end.
		case len(polled.Messages) > 0 || polled.Current > 0:
			if polled.Current+1 >= known {
				log.raise(polled.Current + 1)
				return polled, nil
			}
			polled.Release()
		// Current is 0 both for an empty log and for a log of one message. So the response is plausible if no message
		// is known, or if the poll did not ask for the only known message.
		case known == 0, known == 1 && (count == 0 || !covers(from, 0)):
			return polled, nil
		}
		if synced {
			return driver.Polled{}, driver.Unavailable(errStale)
		}
		if err := d.sync(ctx, p); err != nil {
			return driver.Polled{}, err
		}
	}
}

// isMissingPartition reports whether a node lacks the partition, its topic or its stream.
func isMissingPartition(err error) bool {
	return driver.IsMissing(err) || driver.Code(err) == ierror.PartitionNotFoundCode
}

// Sync implements driver.Barrier.
func (d *Driver) Sync(ctx context.Context, t driver.Topic, id uint32) error {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return err
	}
	d.lists.invalidate() // the caller is about to take over from another writer
	return d.sync(ctx, partition{t, id})
}

// sync sends a barrier, and sets the log's known end to the committed end. If no node commits the barrier, as during
// an election, it retries for up to the request timeout.
func (d *Driver) sync(ctx context.Context, p partition) error {
	log := d.logs.get(p)
	select {
	case log.barrier <- struct{}{}:
		defer func() { <-log.barrier }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for retries := d.newRetries(); ; {
		if !d.nodes.Up() {
			return driver.Unavailable(errNoQuorum)
		}
		before := log.knownEnd()
		end, err := d.version.committedEnd(ctx, p, log)
		if err == nil {
			log.confirm(before, end)
			d.emptyLogs.written(p)
			return nil
		}
		if errors.As(err, new(*driver.Recreated)) {
			return nil // the partition's polls fail anyway, until the caller accepts the new incarnation
		}
		if !errors.Is(err, errNoCommitter) {
			return err
		}
		if err := retries.wait(ctx, err); err != nil {
			return err
		}
	}
}

func (d *Driver) barrierRequest(p partition, r codec.Request) node.Request {
	return node.Request{Request: r, Lane: d.lane(p.topic, pool.Send), Name: node.NameBarrier}
}

// polledEnd returns the log end offset that a poll at one node shows, or 0 if it shows no message.
func (d *Driver) polledEnd(ctx context.Context, n *cluster.Node, p partition, in frame.Context, from uint64) (uint64, error) {
	polled, err := d.pollAt(ctx, n, p, in, iggcon.OffsetPollingStrategy(from), 1)
	if err != nil || polled.Current == 0 && len(polled.Messages) == 0 {
		return 0, err
	}
	return polled.Current + 1, nil
}

// pollAt polls one node, and checks nothing.
func (d *Driver) pollAt(ctx context.Context, n *cluster.Node, p partition, in frame.Context, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	poll := codec.Poll(p.topic.Stream, p.topic.Name, p.id, from, count)
	poll.Command.Context = in
	body, err := d.attempt(ctx, n, p, node.Request{Request: poll, Lane: d.pollLane(p.topic, from), Name: pool.NamePoll})
	return decoded(d, body, err, func(body []byte) (driver.Polled, error) { return d.dialect.DecodePolled(nil, body) }, nil)
}

// sizeAt returns one node's statistics of a log. They are zero if it lacks the partition.
func (d *Driver) sizeAt(ctx context.Context, n *cluster.Node, p partition) (logSize, error) {
	topic, err := d.describeAt(ctx, n, p.topic, 0)
	stats, _ := statisticsOf(topic, p.id)
	return logSize{stats.CurrentOffset, stats.MessagesCount}, err
}
