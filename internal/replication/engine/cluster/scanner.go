package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// ErrStalled says that a fetch has made no progress, although the range goes on. That is never taken for the end of a
// log.
var ErrStalled = fmt.Errorf("a fetch returns nothing, although the log goes on: %w", ErrAgain)

// scanner reads ranges of one or more partitions, and holds one fetch's records at a time.
//
// Each partition begins with a small limit, so that many fit into a response. A broker exceeds that limit only for the
// first batch of a response. So a partition can get nothing although it has records, because its batch is too large or
// the response is full. A range therefore ends only when it has been read, or with an error. Until then it is fetched
// again, with a growing limit.
type scanner struct {
	cluster   *Cluster
	isolation Isolation
	// firstBytes limits a partition in its first fetch, and responseBytes all partitions of a fetch.
	firstBytes, responseBytes int32
}

// cursor is the part of a Range that is left to read. Its From advances.
type cursor struct {
	Range
	declined bool  // Visit has returned false
	err      error // of the last fetch
}

func (c *cursor) ended() bool {
	if c.err != nil {
		return !IsTemporary(c.err)
	}
	return c.declined || c.From.Offset >= c.End
}

// run reads the ranges, and returns the error of each.
func (s scanner) run(ctx context.Context, ranges []Range) []error {
	cursors := make([]*cursor, len(ranges))
	for i, r := range ranges {
		r.From.maxBytes = s.firstBytes
		cursors[i] = &cursor{Range: r}
	}
	s.finish(ctx, slices.Clone(cursors))
	errs := make([]error, len(ranges))
	for i, c := range cursors {
		if c.err != nil {
			errs[i] = fmt.Errorf("reading %s at offset %d: %w", c.From.Partition, c.From.Offset, s.cluster.named(c.err))
		}
	}
	return errs
}

// finish advances the cursors until each has ended, or has an error that retries have not cured.
func (s scanner) finish(ctx context.Context, open []*cursor) {
	for {
		open = slices.DeleteFunc(open, (*cursor).ended)
		if len(open) == 0 {
			return
		}
		err := s.cluster.Retry(ctx, func() error { return s.advanceAll(ctx, open) })
		if err == nil {
			continue
		}
		for _, c := range open {
			if c.err == nil || IsFatal(ctx, err) {
				c.err = err
			}
		}
		return
	}
}

// advanceAll fetches once for each cursor. It returns an error only if none has moved or ended, so that a failing
// partition uses up no retries of the others.
func (s scanner) advanceAll(ctx context.Context, open []*cursor) error {
	count := 0
	for count < len(open) {
		some := s.firstThatFit(open[count:])
		s.fetch(ctx, some)
		count += len(some)
		if count < len(open) && some[0].err != nil && !s.cluster.reachable(ctx) {
			break // each further fetch would wait for its own timeout
		}
	}
	err := open[0].err
	for _, c := range open[:count] {
		if c.err == nil || c.ended() {
			return nil
		}
		if errors.Is(c.err, ErrThrottled) { // Retry waits longer for a quota than for other errors
			err = c.err
		}
	}
	return err
}

// firstThatFit returns the longest prefix of cursors whose limits add up to no more than one response.
func (s scanner) firstThatFit(cursors []*cursor) []*cursor {
	room := s.responseBytes
	for i, c := range cursors {
		room -= c.From.maxBytes
		if room < 0 {
			return cursors[:i]
		}
	}
	return cursors
}

// fetch advances some cursors with one fetch.
func (s scanner) fetch(ctx context.Context, cursors []*cursor) {
	reads := make([]Read, len(cursors))
	for i, c := range cursors {
		reads[i] = c.From
	}
	for i, got := range s.cluster.Fetch(ctx, reads, s.isolation, int(s.responseBytes)) {
		c := cursors[i]
		if errors.Is(got.Err, kerr.OffsetOutOfRange) {
			got = s.skipDeleted(ctx, c.From)
		}
		c.err = got.Err
		if c.err != nil {
			continue
		}
		c.err = s.visit(ctx, c, got.Chunk)
		growth := int32(2)
		if errors.Is(c.err, ErrStalled) { // not even one batch has fit
			growth = 4
		}
		c.From.maxBytes = min(growth*c.From.maxBytes, s.responseBytes)
	}
}

// skipDeleted returns an empty chunk at the log start offset if a read is out of range because its offset was deleted.
func (s scanner) skipDeleted(ctx context.Context, read Read) Fetched {
	start := s.cluster.ListOffsets(ctx, []Lookup{{read.Partition, earliest}}, Uncommitted)[0]
	if start.Err == nil && start.Offset <= read.Offset {
		return Fetched{Err: kerr.OffsetOutOfRange}
	}
	return Fetched{Chunk: &Chunk{Next: start.Offset}, Err: start.Err}
}

// visit moves a cursor over the records of a chunk.
func (s scanner) visit(ctx context.Context, c *cursor, chunk *Chunk) error {
	if rate := s.cluster.pacing; rate > 0 {
		if err := backoff.Sleep(ctx, time.Duration(chunk.Size()+requestCost)*time.Second/time.Duration(rate)); err != nil {
			return err
		}
	}
	err := chunk.Each(ctx, func(r *Record) bool {
		c.declined = r.Offset >= c.End || !c.Visit(r)
		return !c.declined
	})
	if err == nil && !c.declined && chunk.Next == c.From.Offset {
		return ErrStalled
	}
	c.From.Offset = chunk.Next
	return err
}
