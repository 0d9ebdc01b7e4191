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

// This file keeps the pin (see the package comment). The journal has the value that the pin should have, and is
// changed first. The server is then given that value.

// pin returns the pin as the journal has it.
func (s *Segments) pin() logstart.Pin {
	return metastore.ReadCleanup(s.Partition.Journal, s.Partition.ID).Pin
}

// changePin changes the pin in the journal, if valid still returns true at the time of the commit.
func (s *Segments) changePin(ctx context.Context, valid func() bool, change func(*logstart.Pin)) error {
	return s.Partition.Journal.ChangeCleanup(ctx, s.Partition.ID, func(c *metastore.Cleanup) {
		if valid() {
			change(&c.Pin)
		}
	})
}

// raise moves the pin up to keep, in the journal and on the server. The server may then delete the messages before it.
func (s *Segments) raise(ctx context.Context, keep message.Position, valid func() bool) error {
	if err := s.changePin(ctx, valid, func(p *logstart.Pin) { p.Raise(keep) }); err != nil {
		return err
	}
	// A deletion that has to wait gets here in every round. Do not store the same pin again if the server has it,
	// because each write leaves a node that lags further behind.
	if pin := s.pin(); s.confirmed == (confirmation{pin.Keep, s.LastConnection()}) {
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
		pin, lastConnection := s.pin(), s.LastConnection()
		err := s.Caps.Segments.Pin(ctx, s.Partition.IggyTopic, s.Partition.Index, pin.Offset())
		if err == nil {
			end := s.Bounds.Snapshot().End
			s.confirmed = confirmation{pin.Keep, lastConnection}
			s.pinnedAt = min(cmp.Or(s.pinnedAt, end), end)
		}
		return err
	})
}

// replicas asks the nodes of a cluster for their pins. first is true if this leader has just stored its first pin. The
// nodes that respond then get some time to apply it.
func (s *Segments) replicas(ctx context.Context, first bool) ([]logstart.Replica, error) {
	for checks := 1; ; checks++ {
		replicas, err := s.Caps.Segments.Pins(ctx, s.Partition.IggyTopic, s.Partition.Index, uint64(s.pinnedAt)) // #nosec G115 -- not negative
		// A node lags if it has responded, but has no pin yet.
		lags := slices.ContainsFunc(replicas, func(r logstart.Replica) bool { return r.Known && !r.Stored })
		if err != nil || !first || !lags || checks == deletionChecks {
			return replicas, err
		}
		if err := backoff.Sleep(ctx, deletionInterval); err != nil {
			return nil, err
		}
	}
}

// stillUnpinned returns logstart.ErrUnpinned if an earlier round has stored the pin, and some nodes have it, but
// others still hold the deletion back.
//
// Delete calls it first, to avoid its own polls in that case. A poll of a node that lags leads to a barrier, which is
// a write. On server 0.9, a write during the election that follows a node's return can stop the partition.
func (s *Segments) stillUnpinned(ctx context.Context, keep message.Position) error {
	pin := s.pin()
	// Unless the server is known to have a pin that reaches keep, Delete has to store one first.
	if !pin.Pinned || pin.Keep < keep || s.confirmed != (confirmation{pin.Keep, s.LastConnection()}) {
		return nil
	}
	replicas, err := s.replicas(ctx, false)
	if err != nil || !slices.ContainsFunc(replicas, func(r logstart.Replica) bool { return r.Stored }) {
		return err
	}
	return pin.CheckNodes(replicas)
}

// announce stores in the journal that a cluster is about to get a request to delete segments, so that no leader sends
// another while this one may still take effect. If no request may be sent now, it returns the reason.
func (s *Segments) announce(ctx context.Context, first message.Position, replicas []logstart.Replica, valid func() bool) error {
	if len(replicas) == 0 { // a single server has one log, and the driver waits until it has finished with a request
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

// Tend maintains the pin of a partition that has one. It stores the pin again if the server may have lost it, or if an
// accepted loss has lowered it. It also raises the pin, so that it does not hold back Iggy's own retention. It usually
// sends no request.
func (s *Segments) Tend(ctx context.Context) error {
	pin := s.pin()
	if !pin.Pinned || s.Caps.Segments == nil || s.Bounds.Snapshot().Refusal != nil {
		return nil
	}
	if s.confirmed != (confirmation{pin.Keep, s.LastConnection()}) {
		if err := s.restore(ctx); err != nil {
			return err
		}
	}
	return s.followRetention(ctx)
}

// restore gives the server the journal's pin again, because the server may have restarted without it, or have another
// one. If the journal has lost a later pin, that is recovered first; see logstart.Pin.Recover.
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
	// There is nothing to do unless Iggy's retention applies, and Iggy still stores records before the start.
	if !s.limited() || !state.BoundsKnown() || start <= state.Head.Offset {
		return nil
	}
	at, err := s.Offsets.Locate(ctx, start)
	if err != nil || at.Position <= s.pin().Keep {
		return err
	}
	return s.raise(ctx, at.Position, func() bool { return s.Bounds.Snapshot().TruncationCount == state.TruncationCount })
}
