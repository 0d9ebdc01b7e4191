package stored

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file handles a damaged message that makes the server reject every poll that includes it. The rejection does not
// say which message that is. damage.go has the overview.

// isolateUnreadable is called after the server has rejected a poll of r as unreadable. It bisects r to find the first
// unreadable position, and subtracts its polls from budget. If the driver can salvage the message there, ok is true.
// Otherwise the position is skipped, or the error is a TornTail. If both halves of a range can be polled, the rejection
// was temporary, and nothing is changed.
func (d *Damage) isolateUnreadable(ctx context.Context, r gaps.Range, budget *int) (salvaged message.Message, ok bool, err error) {
	// try polls a range. It returns the error as unreadable if it means damage, and as err otherwise.
	try := func(first, next message.Position) (unreadable, err error) {
		*budget--
		_, err = d.IggyLog.PollAt(ctx, first, int64(next-first))
		switch {
		case driver.Unreadable(err):
			return err, nil
		case errors.Is(err, driver.ErrReplyTooLarge):
			return nil, nil // the server has read the messages, so they are not damaged
		}
		return nil, err
	}
	for r.Next-r.First > 1 {
		middle := r.First + (r.Next-r.First)/2
		unreadable, err := try(r.First, middle)
		if err != nil {
			return salvaged, false, err
		}
		if unreadable != nil {
			r.Next = middle
			continue
		}
		unreadable, err = try(middle, r.Next)
		if err != nil || unreadable == nil {
			return salvaged, false, err
		}
		r.First = middle
	}
	// Every consumer will lose this position, so check it again.
	unreadable, err := try(r.First, r.Next)
	if err != nil || unreadable == nil {
		return salvaged, false, err
	}
	*budget -= 2 // Salvage sends up to two polls
	salvaged, ok, err = d.Salvage(ctx, r.First)
	if ok {
		d.Partition.Log.Warn("recovered a message that polls by offset reject", zap.Int64("offset", int64(r.First)))
		d.Hidden.Gaps.KeepSalvaged(salvaged)
	} else if err == nil {
		err = d.skipIfFollowed(ctx, r, unreadable)
	}
	return salvaged, ok, err
}

// skipIfFollowed skips the unreadable positions r if it finds a readable message after them. Otherwise it returns a
// TornTail.
func (d *Damage) skipIfFollowed(ctx context.Context, r gaps.Range, cause error) error {
	if err := d.IggyLog.PollEnd(ctx); err != nil {
		return err
	}
	followed, err := d.IggyLog.Readable(ctx, r.Next)
	if err == nil && !followed {
		var later message.Position
		later, err = d.IggyLog.SampleReadable(ctx, r.Next, d.IggyLog.Bounds.Positions().End-1)
		followed = later >= 0
	}
	switch {
	case err != nil:
		return err
	case !followed:
		return TornTail{Err: d.failedRead(), Range: r}
	}
	d.Skip(r, cause)
	return nil
}

// Salvage returns the message at a position whose polls the server rejects, if the driver can get it in another way.
// After an error, it is unknown whether the message exists.
func (d *Damage) Salvage(ctx context.Context, at message.Position) (m message.Message, ok bool, err error) {
	m, ok, err = d.Salvager.Salvage(ctx, d.Partition.IggyTopic, d.Partition.Index, uint64(at), uint64(d.IggyLog.Bounds.Positions().Start))
	return m, ok, d.IggyLog.PollError(err)
}
