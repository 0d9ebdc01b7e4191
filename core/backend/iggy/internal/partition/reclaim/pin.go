package reclaim

import (
	"cmp"
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// pin returns what the journal has.
func (s *Segments) pin() logstart.Pin {
	return metastore.ReadCleanup(s.Partition.Journal, s.Partition.ID).Pin
}

// changePin changes it in the journal, if valid still returns true.
func (s *Segments) changePin(ctx context.Context, valid func() bool, change func(*logstart.Pin)) error {
	return s.Partition.Journal.ChangeCleanup(ctx, s.Partition.ID, func(c *metastore.Cleanup) {
		if valid() {
			change(&c.Pin)
		}
	})
}

// raise lets the server delete the messages before a position.
func (s *Segments) raise(ctx context.Context, keep message.Position, valid func() bool) error {
	if err := s.changePin(ctx, valid, func(p *logstart.Pin) { p.Raise(keep) }); err != nil {
		return err
	}
	// A deletion that has to wait comes here in every round. More writes would leave a node that lags further behind.
	if pin := s.pin(); s.confirmed == (confirmation{pin.Keep, s.Generation()}) {
		offset, present, err := s.Caps.Segments.Pinned(ctx, s.Partition.IggyTopic, s.Partition.Index)
		if err != nil || present && offset == pin.Offset() {
			return err
		}
	}
	return s.store(ctx, valid)
}

// store gives the server the pin that the journal has.
func (s *Segments) store(ctx context.Context, valid func() bool) error {
	s.confirmed = confirmation{}
	return s.request(ctx, valid, func() error {
		pin, generation := s.pin(), s.Generation()
		err := s.Caps.Segments.Pin(ctx, s.Partition.IggyTopic, s.Partition.Index, pin.Offset())
		if err == nil {
			end := s.Bounds.Snapshot().End
			s.confirmed = confirmation{pin.Keep, generation}
			s.pinnedAt = min(cmp.Or(s.pinnedAt, end), end)
		}
		return err
	})
}

// replicas asks the nodes of a cluster for their pins. If the pin is the partition's first, it gives the nodes
// that respond some time to apply it.
func (s *Segments) replicas(ctx context.Context, first bool) ([]logstart.Replica, error) {
	for checks := 1; ; checks++ {
		replicas, err := s.Caps.Segments.Pins(ctx, s.Partition.IggyTopic, s.Partition.Index, uint64(s.pinnedAt)) // #nosec G115 -- not negative
		lags := slices.ContainsFunc(replicas, func(r logstart.Replica) bool { return r.Known && !r.Stored })
		if err != nil || !first || !lags || checks == deletionChecks {
			return replicas, err
		}
		if err := backoff.Sleep(ctx, deletionInterval); err != nil {
			return nil, err
		}
	}
}

// stillUnpinned returns logstart.ErrUnpinned while some nodes have the pin, and others hold a deletion back. It sends
// no poll, which on a node that lags leads to a barrier. That is a write, and a write during the election that
// follows the node's return can stop the partition on server 0.9.
func (s *Segments) stillUnpinned(ctx context.Context, keep message.Position) error {
	pin := s.pin()
	if !pin.Pinned || pin.Keep < keep || s.confirmed != (confirmation{pin.Keep, s.Generation()}) {
		return nil
	}
	replicas, err := s.replicas(ctx, false)
	if err != nil || !slices.ContainsFunc(replicas, func(r logstart.Replica) bool { return r.Stored }) {
		return err
	}
	return pin.CheckNodes(replicas)
}

// announce stores that a cluster is about to get a request, or returns why it must not get one.
func (s *Segments) announce(ctx context.Context, first message.Position, replicas []logstart.Replica, valid func() bool) error {
	if len(replicas) == 0 { // a single server has one log, and the driver waits until its requests have settled
		return nil
	}
	before := s.pin()
	after := before
	if err := after.Begin(first, replicas, s.Now()); err != nil {
		return err
	}
	err := s.changePin(ctx, valid, func(p *logstart.Pin) {
		if *p == before {
			*p = after
		}
	})
	if err == nil && s.pin() != after {
		return cleaner.ErrStale
	}
	return err
}

// Tend keeps the pin of a partition that has one: it restores a lost pin, lowers it after an accepted
// loss, and keeps it out of the way of Iggy's own retention. It usually sends no request.
func (s *Segments) Tend(ctx context.Context) error {
	pin := s.pin()
	if !pin.Pinned || s.Caps.Segments == nil || s.Bounds.Snapshot().Refusal != nil {
		return nil
	}
	if s.confirmed != (confirmation{pin.Keep, s.Generation()}) {
		if err := s.restore(ctx); err != nil {
			return err
		}
	}
	return s.followRetention(ctx)
}

// restore stores the pin again, because the server may have restarted without it, or have another one.
func (s *Segments) restore(ctx context.Context) error {
	offset, present, err := s.Caps.Segments.Pinned(ctx, s.Partition.IggyTopic, s.Partition.Index)
	if err != nil {
		return err
	}
	now, err := s.probe(ctx)
	if err != nil || now.End == 0 { // an empty log takes no pin
		return err
	}
	valid := func() bool { return s.Bounds.Snapshot().Start >= now.Start }
	if present {
		if err := s.changePin(ctx, valid, func(p *logstart.Pin) { p.Recover(offset, now.Start) }); err != nil {
			return err
		}
	}
	return s.store(ctx, valid)
}

// followRetention raises the pin to the log start offset, if Iggy itself deletes segments of the topic.
func (s *Segments) followRetention(ctx context.Context) error {
	state := s.Bounds.Snapshot()
	start := s.Bounds.VisibleAt(state).Start
	if !s.limited() || !state.BoundsKnown() || start <= state.Head.Offset {
		return nil
	}
	at, err := s.Offsets.Locate(ctx, start)
	if err != nil || at.Position <= s.pin().Keep {
		return err
	}
	return s.raise(ctx, at.Position, func() bool { return s.Bounds.Snapshot().TruncationCount == state.TruncationCount })
}
