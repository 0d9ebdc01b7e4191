package browse

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/record"
)

// cursor reads one partition for one page.
//
// Logs can only be read forward. To go backward, a cursor fetches a window of offsets that
// ends at its position. It narrows the window if one response does not cover it, and widens
// it where the records are small or sparse.
type cursor struct {
	Partition
	fetcher Fetcher
	query   *Query
	spent   *budget
	fields  *contents

	batches []record.Batch // fetched and not yet decoded, in reading order
	entries []Entry        // decoded and not yet on the page, in reading order
	// decoded is what Position becomes once all entries have been popped. fetched is what it becomes once all
	// batches have been consumed too.
	decoded, fetched int64
	// window is the number of offsets that the next backward fetch tries to cover.
	window int64
}

func newCursor(fetcher Fetcher, q *Query, p Partition, spent *budget, fields *contents) *cursor {
	return &cursor{Partition: p, fetcher: fetcher, query: q, spent: spent, fields: fields, decoded: p.Position, fetched: p.Position, window: int64(q.Entries)}
}

func (c *cursor) done() bool {
	if c.query.Backward {
		return c.Position <= c.Start
	}
	return c.Position >= c.End
}

// pop removes the next entry.
func (c *cursor) pop() Entry {
	e := c.entries[0]
	c.entries, c.Position = c.entries[1:], e.LastOffset+1
	if c.query.Backward {
		c.Position = e.Offset
	}
	return e
}

// fill reads until the cursor has an entry, is done, or has exhausted the page's budget.
//
// A batch yields at most one page's worth of entries. Read calls fill only while the page has room, so if a batch's
// entries have run out, none of its records was left out, and the position can move past it.
func (c *cursor) fill(ctx context.Context) (err error) {
	for err == nil && len(c.entries) == 0 {
		if len(c.batches) == 0 {
			c.decoded = c.fetched
		}
		c.spent.advanced = c.spent.advanced || c.Position != c.decoded
		c.Position = c.decoded
		if c.done() || c.spent.exhausted() {
			return nil
		}
		switch {
		case len(c.batches) > 0:
			err = c.decodeNext(ctx)
		case c.query.Backward:
			err = c.fetchBackward(ctx)
		default:
			err = c.fetchForward(ctx)
		}
	}
	c.spent.advanced = true
	return err
}

func (c *cursor) decodeNext(ctx context.Context) (err error) {
	b := c.batches[0]
	c.batches[0], c.batches = record.Batch{}, c.batches[1:] // frees a response with its last batch
	from, to := max(b.BaseOffset, c.Position), min(b.LastOffset()+1, c.End)
	c.decoded = to
	if c.query.Backward {
		from, to = max(b.BaseOffset, c.Start), min(b.LastOffset()+1, c.Position)
		c.decoded = from
	}
	c.entries, err = c.decode(ctx, b, from, to)
	return err
}

func (c *cursor) fetchForward(ctx context.Context) error {
	batches, next, err := c.fetch(ctx, c.Position, c.End)
	if isUnreadable(err) {
		c.skip(c.Position, c.Position+1, err)
		return nil
	}
	c.batches, c.fetched = batches, next
	return err
}

// fetchBackward fetches the window of offsets below the position. If the response does not reach the position, or a
// window of several offsets is unreadable, it only narrows the window, and fill calls it again.
func (c *cursor) fetchBackward(ctx context.Context) error {
	from := max(c.Position-c.window, c.Start)
	batches, next, err := c.fetch(ctx, from, c.Position)
	switch {
	case isUnreadable(err) && from == c.Position-1:
		c.skip(from, from, err)
	case isUnreadable(err):
		c.window = (c.Position - from) / 2
	case err != nil:
		return err
	case next < c.Position:
		c.window = min(next-from, c.Position-next)
	default:
		size := 0
		for _, b := range batches {
			size += len(b.Bytes)
			from = min(from, max(b.BaseOffset, c.Start))
		}
		if size < fetchBytes/4 {
			c.window = 4 * min(c.window, math.MaxInt64/4)
		}
		slices.Reverse(batches)
		c.batches, c.fetched = batches, from
	}
	return nil
}

// skip adds an entry for an offset that cannot be fetched, and continues at next.
func (c *cursor) skip(offset, next int64, reason error) {
	c.entries = []Entry{{Kind: Unreadable, Partition: c.Index, Offset: offset, LastOffset: offset, Timestamp: NoTimestamp, Reason: reason.Error()}}
	c.fetched = next
}

// fetch returns the leading batches of the offsets [from, to), and the offset up to which it
// has covered that range. That offset is above from.
func (c *cursor) fetch(ctx context.Context, from, to int64) (batches []record.Batch, next int64, err error) {
	data, err := c.fetcher.Fetch(ctx, c.Index, from, fetchBytes)
	c.spent.fetches++
	c.spent.bytes += len(data)
	if err != nil {
		return nil, from, err
	}
	for next = from; len(data) > 0 && next < to; {
		var b record.Batch
		if b, data, err = record.Parse(data); err != nil {
			break
		}
		switch {
		case b.BaseOffset >= to:
			next = to
		case b.LastOffset() >= next:
			batches, next = append(batches, b), min(b.LastOffset()+1, to)
		}
	}
	switch {
	case next > from:
		return batches, next, nil // the next request starts at any batch that is broken
	case err == nil:
		err = errEmptyResponse
	}
	return nil, from, fmt.Errorf("fetch: %w", err)
}

var errEmptyResponse = errors.New("the response has no batch for this offset")

// isUnreadable reports whether an error concerns some records, and not the whole page.
func isUnreadable(err error) bool {
	return errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrInvalid) || errors.Is(err, errEmptyResponse) || errors.Is(err, errTooLarge)
}
