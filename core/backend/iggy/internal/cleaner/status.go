package cleaner

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
)

// Problem is why the compaction of a partition is stopped or behind.
type Problem string

// The problems. They are stored, and are the values of a metric's label.
const (
	// ListFull means that the hidden offsets exceed their memory limit.
	ListFull Problem = "list_full"
	// Backlog means that compaction does not keep up. Either the dirty keys do not fit in the memory of one
	// pass, or the rounds are slow and the partition has new records to compact in each.
	Backlog Problem = "backlog"
	// Blocked means that the server does not delete segments.
	Blocked Problem = "blocked"
	// Unpinned means that no segment is deleted, because a node of a cluster may lack the consumer offset
	// that limits deletions.
	Unpinned Problem = "unpinned"
	// Unanswered means that no segment is deleted, because an earlier deletion got no response and may still arrive.
	Unanswered Problem = "unanswered"
	// Overdue means that an open transaction keeps a rewrite from meeting max.compaction.lag.ms.
	Overdue Problem = "overdue"
	// Failing stands for any other error.
	Failing Problem = "failing"
)

// troubledRounds is how many rounds in a row must have a problem before operators learn of it.
const troubledRounds = 3

// slowRound is the duration from which a round counts as slow. If records arrive faster than the cleaner
// reads them, each round takes longer than the one before, and eventually exceeds it.
const slowRound = time.Minute

var (
	errBacklog = errors.New("new keys arrive faster than passes cover them; raise iggy.compaction.memory")
	errOverdue = errors.New("old values are not erased in time, because a transaction stays open; end it")
	errSlow    = errors.New("compaction does not keep up with the records of this gateway's partitions; raise iggy.compaction.rate_bytes, or add gateways")
)

// report logs the error of a partition's round, and stores its status. waited is true if the round
// has compacted new records, and the one before was slow.
func (c *Cleaner) report(ctx context.Context, p Partition, n *notes, waited bool, err error) {
	if err != nil {
		c.logFailure(ctx, p, err)
	}
	problem := Failing
	switch now := c.opts.Now(); {
	case now.Before(n.retryAt):
		problem, err = ListFull, errStateTooLarge
	case now.Before(n.reclaim.blockedUntil), errors.Is(err, ErrBlocked):
		problem, err = Blocked, ErrBlocked
	case errors.Is(err, logstart.ErrUnpinned):
		problem = Unpinned
	case errors.Is(err, logstart.ErrUnanswered):
		problem = Unanswered
	case errors.Is(err, errOverdue):
		problem = Overdue
	case err != nil:
	case n.backlog:
		problem, err = Backlog, errBacklog
	case waited:
		problem, err = Backlog, errSlow
	default:
		n.troubled = 0
		p.Log.Report(ctx, "", nil)
		return
	}
	n.troubled++
	if n.troubled >= troubledRounds {
		p.Log.Report(ctx, problem, err)
	}
}

// logFailure logs the error of a partition's round, except for the errors that are expected during a shutdown,
// an outage, or a change of the log or its topic.
func (c *Cleaner) logFailure(ctx context.Context, p Partition, err error) {
	fields := []zap.Field{zap.String("topic", p.Topic), zap.Int32("partition", p.ID.Index), zap.Error(err)}
	switch {
	case ctx.Err() != nil, p.Settings().Deleted:
	case errors.Is(err, errStateTooLarge):
		c.opts.Log.Warn("compaction is paused for a partition; reads continue. Raise iggy.compaction.memory, use more partitions, or set iggy.rewrite if no native client needs the topic's old keys", fields...)
	case errors.Is(err, ErrStale), errors.Is(err, backend.ErrUnknownTopic), errors.Is(err, backend.ErrUnavailable),
		errors.Is(err, backend.ErrOffsetOutOfRange):
	default:
		c.failures.Do(func() { c.opts.Log.Warn("compaction failed; will retry", fields...) })
	}
}
