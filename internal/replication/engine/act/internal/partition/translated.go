package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the events of writing with translated offsets. Each batch is announced, sent, and then stored as
// copied. Between the first step and the last, it is pending.
//
// Even a successful response does not always tell what the target has. Say that a run sends batch A and is killed.
// The source compacts, so the next run builds another batch B from the same position. A arrives first. Both have the
// same producer ID and sequence number, so the target takes B for a retry, drops it, and responds with A's offset.
// The copy therefore trusts a response only if one batch is pending. Otherwise the host reads the target's tail, and
// the hashes of the pending batches show which one is there.

// TargetListed has the target's bounds in a review. It asks for the tail if that can hold a batch that an earlier run
// has sent without noting it, or foreign records, or if it may be lost.
type TargetListed struct{ Target cluster.Bounds }

func (e TargetListed) apply(c *Copy, _ time.Time) Actions {
	if c.State() == Abandoned {
		return c.stop(errors.New(c.Stored.Stopped))
	}
	if c.stopped != nil || c.IsMirror() { // nothing else can write to a mirror, and what it loses is copied again
		return Actions{}
	}
	if err := observe.LostHead(c.Stored, e.Target); err != nil {
		return c.stop(err)
	}
	endIsKnown := e.Target.End == c.Stored.End || e.Target.End == c.target.reconciledAt
	if c.reconciled() && endIsKnown {
		return Actions{}
	}
	return Actions{Do: ReadTail}
}

// TailRead is what a review has found on the target, between the last copied record and End.
type TailRead struct {
	Tail observe.Tail
	End  int64
}

func (e TailRead) apply(c *Copy, _ time.Time) Actions {
	if c.target.resending && e.Tail.Copied == nil && errors.Is(e.Tail.Problem, observe.ErrForeign) {
		return Actions{} // it may be a part of the batch, which sending that again finds out
	}
	c.target.reconciledAt = e.End
	c.stopped = e.Tail.Problem
	if e.Tail.Copied == nil {
		return Actions{}
	}
	return Actions{Store: []state.Entry{e.Tail.Copied}}
}

// TailUnreadable takes the place of TailRead after a temporary error.
type TailUnreadable struct{ Err error }

func (e TailUnreadable) apply(c *Copy, now time.Time) Actions {
	c.source.checked = false
	c.target.reconciledAt = -1
	return c.tolerate(now, ofTarget(e.Err))
}

// Batched says that a batch is ready to be sent. Gap says that it passes one.
type Batched struct {
	Batch state.Batch
	Gap   bool
}

func (e Batched) apply(c *Copy, now time.Time) Actions {
	if c.Stored.Announced(e.Batch) {
		return Actions{}
	}
	return Actions{Store: append(c.beforePassing(now, e.Gap), &state.Intent{Partition: c.Name(), Batch: e.Batch})}
}

// Passed says that the offsets below Next hold nothing to copy: only markers, aborted records or, with Gap, a gap.
type Passed struct {
	Next int64
	Gap  bool
}

func (e Passed) apply(c *Copy, now time.Time) Actions {
	c.endOutage()
	return Actions{Store: append(c.beforePassing(now, e.Gap), &state.Skip{Partition: c.Name(), Next: e.Next})}
}

// Produced is the response to a batch. One that was not stored stays pending, and the next fetch brings it again.
type Produced struct {
	Batch state.Batch
	cluster.Written
}

func (e Produced) apply(c *Copy, now time.Time) Actions {
	switch {
	case e.Err == nil && e.Base == c.Stored.End && len(c.Stored.Pending) == 1:
		return c.copied(&state.Copied{Partition: c.Name(), Batch: e.Batch, Base: e.Base})
	case topicMissing(e.Err): // the next snapshot finds out what has become of it
		return c.tolerate(now, ofTarget(e.Err))
	case e.Err == nil, cluster.Temporary(e.Err), sequenceTaken(e.Err):
		return Actions{Do: ReadTail}
	}
	return c.stop(fmt.Errorf("the target refuses the records from source offset %d on: %w", e.Batch.Runs[0].Offset, e.Err))
}

func topicMissing(err error) bool {
	return errors.Is(err, cluster.ErrNoTopic) || errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.UnknownTopicOrPartition)
}

func sequenceTaken(err error) bool {
	return errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.DuplicateSequenceNumber)
}

// Resolved is the target's tail after a response that did not tell what was stored.
type Resolved struct {
	Tail observe.Tail
	// SendErr is the error of that response. ReadErr says why the tail is unknown.
	SendErr, ReadErr error
}

func (e Resolved) apply(c *Copy, now time.Time) Actions {
	// After a crash, Iggy 0.8 can show a part of the batch until it is sent again.
	mayBeTorn := errors.Is(e.Tail.Problem, observe.ErrForeign) && cluster.Temporary(e.SendErr)
	switch {
	case e.ReadErr != nil:
		return c.resend(now, e.ReadErr)
	case e.Tail.Copied != nil:
		c.stopped = e.Tail.Problem
		return c.copied(e.Tail.Copied)
	case e.Tail.Problem != nil && !mayBeTorn:
		return c.stop(e.Tail.Problem)
	case cluster.Temporary(e.SendErr):
		return c.resend(now, e.SendErr)
	}
	// A batch may be stored, and not yet visible.
	return c.resend(now, fmt.Errorf("an earlier batch for %s does not appear in its log: %w", c.Name(), cluster.ErrAgain))
}

func (c *Copy) resend(now time.Time, cause error) Actions {
	c.target.resending = true
	return c.tolerate(now, ofTarget(cause))
}

func (c *Copy) copied(entry *state.Copied) Actions {
	c.target.resending = false
	c.endOutage()
	return Actions{Store: []state.Entry{entry}, Copied: entry.Batch.Count()}
}
