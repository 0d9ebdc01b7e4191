package reclaim

import (
	"context"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

func always() bool { return true }

func (s *Segments) status() metastore.Cleanup {
	return metastore.ReadCleanup(s.Partition.Meta, s.Partition.ID)
}

// raise lets the server delete the messages before a position, if valid still returns true. The
// journal learns of a pin first, so that no leader overlooks one.
func (s *Segments) raise(ctx context.Context, keep message.Position, valid func() bool) error {
	err := s.Partition.Meta.ChangeCleanup(ctx, s.Partition.ID, func(c *metastore.Cleanup) {
		if valid() {
			c.Pinned, c.Keep = true, max(c.Keep, keep)
		}
	})
	if err != nil {
		return err
	}
	return s.store(ctx, valid)
}

// store gives the server the pin that the journal has.
func (s *Segments) store(ctx context.Context, valid func() bool) error {
	s.confirmed = pin{}
	return s.request(ctx, valid, func() error {
		wanted := pin{s.status().Keep, s.Generation()}
		err := s.Caps.Segments.Pin(ctx, s.Partition.At, s.Partition.Index, uint64(max(wanted.keep, 1)-1))
		if err == nil {
			s.confirmed = wanted
		}
		return err
	})
}

// Tend keeps the pin of a partition that has one: it restores a lost pin, lowers it after an accepted
// loss, and keeps it out of the way of Iggy's own retention. It usually sends no request.
func (s *Segments) Tend(ctx context.Context) error {
	status := s.status()
	if !status.Pinned || s.Caps.Segments == nil || s.Bounds.Snapshot().Loss != nil {
		return nil
	}
	if s.confirmed != (pin{status.Keep, s.Generation()}) {
		if err := s.restore(ctx, status.Keep); err != nil {
			return err
		}
	}
	state := s.Bounds.Snapshot()
	start := s.Bounds.VisibleAt(state).Start
	if !s.limited() || !state.Known() || start <= state.Head.Offset {
		return nil
	}
	at, err := s.Offsets.Locate(ctx, start)
	if err != nil || at.Position <= status.Keep {
		return err
	}
	return s.raise(ctx, at.Position, func() bool { return s.Bounds.TruncationCount() == state.Truncations })
}

// restore stores the pin again, and finds out whether the server has deleted too much without it.
func (s *Segments) restore(ctx context.Context, keep message.Position) error {
	_, present, err := s.Caps.Segments.Pinned(ctx, s.Partition.At, s.Partition.Index)
	if err != nil {
		return err
	}
	now, err := s.probe(ctx)
	if err != nil || now.End == 0 { // an empty log takes no pin
		return err
	}
	// A rewritten partition knows better: its base has to reach the log.
	if t := s.Partition.Topic(); !present && now.Start > keep && !s.limited() && t != nil && !t.Info.Config.Rewrite {
		s.ReportOverrun(ctx)
	}
	// A power failure can take the latest pin out of the journal.
	return s.raise(ctx, now.Start, func() bool { return s.Bounds.Stored().Start >= now.Start })
}

// ReportOverrun tells operators that the server has deleted messages which were still needed.
func (s *Segments) ReportOverrun(ctx context.Context) {
	now := s.Now()
	if s.status().RecentlyOverrun(now) {
		return
	}
	err := s.Partition.Meta.ChangeCleanup(ctx, s.Partition.ID, func(c *metastore.Cleanup) { c.Overrun = now })
	s.Partition.Log.Error("Iggy has deleted segments that the gateway's consumer offset should have kept, so records may be lost; that offset was lost or removed. Restore a backup",
		zap.Int64("first_position", int64(s.Bounds.Stored().Start)), zap.Error(err))
}
