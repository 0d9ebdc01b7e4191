package format

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"sync/atomic"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file finds the position of an offset or a timestamp in the batch format, which has no index. Each message that
// counts (see Batches) carries the marks before and after it. So a search "probes" one message between two known
// marks, and narrows the range to one side of it. The file also finds the offsets at the start and the end of the log
// (Refresh).
//
// A search goes around holes (see bounds.Holes). If its target lies in a hole, it ends before that hole. The
// unreadable messages may be batches, so the log end offset is unknown while a hole follows the last readable batch.
// Once such messages are given up, or have expired, the log continues above any offset that they can have held. That
// is the only kind of gap that this format creates.

const (
	// interpolationSlack is how many more probes than a bisection a search may take. Interpolation needs about three
	// probes if traffic is steady, but can need any number otherwise; see seek.
	interpolationSlack = 6
	// maxProbeCount limits the messages of one poll, when a probe has to get past messages that do not count.
	maxProbeCount = 256
	// refreshTries limits how often Refresh starts over because the log has changed.
	refreshTries = 3
	// maxBatchOffsets is the most offsets that a batch can have.
	maxBatchOffsets = math.MaxInt32 + 1
)

var errUnsettled = fmt.Errorf("%w: the log end offset is not known yet", backend.ErrUnavailable)

// search is the state of one search. It looks for the first batch whose following mark has a key above target.
type search struct {
	*Batches
	poll   stored.PollFunc
	keyOf  key
	target int64
	// aim chooses the next position to probe, from low up to, but excluding, high.
	aim func(low, high message.Mark) message.Position

	// The remaining fields describe the messages that probes have crossed without finding a batch. After a search for
	// the last batch, those are the messages that follow it.
	//
	// native counts the messages of native clients. displaced is the earliest message that a gateway has written for
	// another position, with the mark at which the gateway expected it.
	native    int64
	displaced struct {
		at       message.Position
		expected message.Mark
	}
	// passed lists the holes among those messages. probed lists the holes that the last probe has gone around.
	passed, probed []bounds.Hole
}

// firstPending returns the first of some holes that is not accepted.
func firstPending(holes []bounds.Hole) (bounds.Hole, bool) {
	if i := slices.IndexFunc(holes, func(h bounds.Hole) bool { return !h.Accepted }); i >= 0 {
		return holes[i], true
	}
	return bounds.Hole{}, false
}

// between searches from low up to high, and returns the mark before the wanted batch. If there is no such batch, it
// returns the mark after the last batch in the range, or low if the range has none.
func (s *search) between(ctx context.Context, low, high message.Mark) (message.Mark, error) {
	for low.Position < high.Position {
		at := s.aim(low, high)
		before, after, found, err := s.probe(ctx, at, high.Position)
		switch {
		case err != nil:
			return low, err
		case !found: // no batch lies between at and high
			high.Position = at
		case s.keyOf(after) <= s.target:
			low = after
		case s.keyOf(before) <= s.target:
			return before, nil
		default: // the wanted batch is earlier; no batch lies between at and this one, so its mark applies at both
			high = before
			high.Position = at
		}
	}
	return low, nil
}

// probe returns the marks before and after the first batch that counts, from position from up to until. It polls one
// message first, and more at a time while it finds only messages that do not count.
func (s *search) probe(ctx context.Context, from, until message.Position) (before, after message.Mark, found bool, err error) {
	var native int64
	ctx, s.probed = driver.WithCause(ctx, driver.CauseSearch), nil
	for count := message.Position(1); from < until; {
		// Accepted holes are not polled: go around one that has been reached, and stop before the next.
		hole, hasHole := s.Hidden.Holes.First(func(h bounds.Hole) bool { return h.Accepted && h.Next > from })
		if hasHole && hole.First <= from {
			from = hole.Next
			s.probed = append(s.probed, hole)
			continue
		}
		if hasHole {
			count = min(count, hole.First-from)
		}
		polled, err := s.poll(ctx, iggcon.OffsetPollingStrategy(uint64(from)), uint32(min(count, until-from))) // #nosec G115 -- at most maxProbeCount
		if (driver.UnreadableOrTooLarge(err) || stored.Failed(err)) && count > 1 {
			count = 1
			continue
		}
		if stored.Failed(err) {
			h, err := s.IggyLog.HoleAt(ctx, s.poll, from)
			if err != nil {
				return before, after, false, err
			}
			from = h.Next
			s.probed = append(s.probed, h)
			continue
		}
		later := stored.Between(polled.Messages, from, bounds.PastEnd)
		if err != nil || len(later) == 0 {
			return before, after, false, s.explainAbsence(ctx, err)
		}
		fences := s.Hidden.FenceList()
		for i := range stored.Between(later, from, until) {
			m := &later[i]
			switch b, expected, ok := message.UnwrapBatch(m); {
			case !ok:
				native++
			case fences.IsLateWrite(m):
			case expected.Position == message.PositionOf(m): // it counts
				if b.Count > 0 { // an imported gap says nothing about the size of records
					s.sample(message.Size(m), int64(b.LastOffsetDelta)+1)
				}
				polled.Release()
				return expected, expected.After(&b), true, nil
			// The message is displaced. Keep the earliest such message; a position of 0 stands for none so far.
			case s.displaced.at == 0 || message.PositionOf(m) < s.displaced.at:
				s.displaced.at, s.displaced.expected = message.PositionOf(m), expected
			}
		}
		from = message.PositionOf(&later[len(later)-1]) + 1
		count = s.nextCount(from, later)
		polled.Release()
	}
	s.native += native
	s.passed = append(s.passed, s.probed...)
	return before, after, false, nil
}

// nextCount returns the count for a probe's next poll, after the messages crossed did not count. The count doubles,
// but the response has to stay within bounds.SafePollBytes. That is checked both for more messages like those, and for
// the batches that the profile knows of.
func (s *search) nextCount(from message.Position, crossed []message.Message) message.Position {
	n := int64(len(crossed))
	count := max(1, min(2*n, maxProbeCount, n*bounds.SafePollBytes/bounds.ResponseSize(crossed)))
	count, _ = s.Sizes.Profile.Fit(from, count, bounds.SafePollBytes)
	return message.Position(count)
}

// explainAbsence handles a probe's poll that has returned no message, although it was before the end of the log. err
// is the error of that poll. The result is nil only if the log has no messages left at all.
func (s *search) explainAbsence(ctx context.Context, err error) error {
	if err == nil {
		var first driver.Polled
		if first, err = s.poll(ctx, iggcon.FirstPollingStrategy(), 1); err == nil && len(first.Messages) == 0 {
			return nil
		}
	}
	if err == nil || driver.Unreadable(err) {
		return driver.FailedRead(s.IggyLog.Partition.IggyTopic, s.IggyLog.Partition.Index)
	}
	return err
}

// seek finds the mark before the first batch whose following mark has a key above target, and remembers it.
func (f *Batches) seek(ctx context.Context, state bounds.Snapshot, keyOf key, target int64, low, high message.Mark) (message.Mark, error) {
	// A probe is aimed by interpolation: if target is a third of the way from low to high, so is the probe. But it
	// must leave at most width positions on either side, and width halves with each probe. That bounds the number of
	// probes.
	width := message.Position(1) << min(bits.Len64(uint64(high.Position-low.Position))+interpolationSlack, 62) // #nosec G115 -- not negative
	s := search{Batches: f, poll: f.IggyLog.Poll, keyOf: keyOf, target: target, aim: func(low, high message.Mark) message.Position {
		width /= 2
		share := (float64(target-keyOf(low)) + 0.5) / float64(keyOf(high)-keyOf(low))
		at := low.Position + message.Position(share*float64(high.Position-low.Position))
		at = min(max(at, high.Position-width), low.Position+width)
		return min(max(at, low.Position), high.Position-1)
	}}
	found, err := s.between(ctx, low, high)
	if err == nil {
		f.marks.addRead(state.TruncationCount, found)
	}
	return found, err
}

func (f *Batches) Locate(ctx context.Context, offset int64) (message.Mark, error) {
	s := f.Bounds.Snapshot()
	low, high := f.marks.around(s, byOffset, offset)
	if low.Offset == offset || low == high {
		return low, nil
	}
	return f.seek(ctx, s, byOffset, offset, low, high)
}

func (f *Batches) TimeFloor(ctx context.Context, ms int64) (message.Position, error) {
	if ms <= 0 {
		return 0, nil
	}
	s := f.Bounds.Snapshot()
	low, high := f.marks.around(s, byTime, ms-1)
	found, err := f.seek(ctx, s, byTime, ms-1, low, high)
	return found.Position, err
}

func (f *Batches) OffsetAt(ctx context.Context, at message.Position) (int64, error) {
	s := f.Bounds.Snapshot()
	found, err := f.markAt(ctx, at, s.Head, s.Tail)
	return found.Offset, err
}

// markAt returns the mark at a position. It takes the offset from the first batch between there and tail. If a pending
// hole comes before that batch, the hole may have offsets of its own. The offset is then taken from the last batch
// between the mark earlier and the position.
func (f *Batches) markAt(ctx context.Context, at message.Position, earlier, tail message.Mark) (message.Mark, error) {
	if at == 0 {
		return message.Mark{}, nil
	}
	s := search{Batches: f, poll: f.IggyLog.Poll}
	mark, _, found, err := s.probe(ctx, at, tail.Position)
	if _, pending := firstPending(s.probed); pending && err == nil {
		mark, err = f.searchBack(f.IggyLog.Poll).between(ctx, earlier, message.Mark{Position: at})
	} else if !found {
		mark = tail
	}
	mark.Position = at
	return mark, err
}

// searchBack returns a search for the last batch of a range. That is usually the last message, so the search moves
// back from the upper limit in growing steps before it bisects.
func (f *Batches) searchBack(poll stored.PollFunc) *search {
	step := message.Position(1)
	return &search{Batches: f, poll: poll, keyOf: byOffset, target: math.MaxInt64, aim: func(low, high message.Mark) message.Position {
		at := max(high.Position-step, low.Position+(high.Position-low.Position)/2)
		step = 4 * min(step, bounds.PastEnd/8)
		return at
	}}
}

func (f *Batches) SurvivingEnd(ctx context.Context, end message.Position) (message.Mark, error) {
	// Search from the beginning, and not from the known tail, because messages before that may have been replaced too.
	s := f.Bounds.Snapshot()
	back := f.searchBack(f.IggyLog.Peek)
	last, err := back.between(ctx, message.Mark{}, message.Mark{Position: end})
	// If holes follow the last batch, continue above any offset that they can have held.
	if len(back.passed) > 0 {
		last.Offset = f.offsetAbove(last, end)
		if s.Tail.Position >= end {
			last.Offset = min(last.Offset, s.Tail.Offset)
		}
	}
	for _, known := range []message.Mark{s.Head, s.Tail} {
		if last.Position == 0 && known.Position <= end && known.Offset > last.Offset { // all batches have expired
			last.Offset, last.MaxTime = known.Offset, known.MaxTime
		}
	}
	// The base has the offsets below its cut, even if the log has lost them.
	last.Position, last.Offset = end, max(last.Offset, f.Hidden.Base().Cut)
	return last, err
}

// offsetAbove returns an offset above all that batches between the mark last and the position end can have had. It
// assumes the largest possible batch at each position. A mirror needs no such gap, because it gives the same records
// the same offsets again.
func (f *Batches) offsetAbove(last message.Mark, end message.Position) int64 {
	if f.History.Importing() {
		return last.Offset
	}
	return last.Offset + min(int64(end-last.Position), (math.MaxInt64-last.Offset)/maxBatchOffsets)*maxBatchOffsets
}

// refresher is the state of Refresh.
type refresher struct {
	busy part.Mutex
	// followed is true once the tail has been found. From then on, this gateway has itself written or read every batch
	// that a client can have seen.
	followed atomic.Bool
}

// Refresh implements Locator. It finds the offset at the end of the log, and then the one at its start.
func (f *Batches) Refresh(ctx context.Context) error {
	if f.Bounds.Snapshot().OffsetsKnown() {
		f.refreshing.followed.Store(true)
		return nil
	}
	if err := f.refreshing.busy.Lock(ctx); err != nil {
		return err
	}
	defer f.refreshing.busy.Unlock()
	for range refreshTries {
		s := f.Bounds.Snapshot()
		settled, err := f.refreshTail(ctx, s)
		if err == nil && settled {
			f.refreshing.followed.Store(true)
			return f.refreshHead(ctx)
		}
		if stored.IsHoleError(err) { // the batches before it are served
			return cmp.Or(f.refreshHead(ctx), err)
		}
		if err == nil {
			_, err = f.IggyLog.PollStartAndEnd(ctx) // if the log has lost records, this poll returns that error
		}
		if err != nil {
			return err
		}
	}
	return errUnsettled
}

// refreshTail finds the mark at the end of the log in s, and reports it to the bounds. settled is false if the log has
// been truncated since s was taken, or is known to have had a higher offset.
func (f *Batches) refreshTail(ctx context.Context, s bounds.Snapshot) (settled bool, err error) {
	end := s.Shown()
	if s.Tail.Position >= end {
		return true, nil
	}
	back, low := f.searchBack(f.IggyLog.Poll), s.Tail
	low.Position = max(low.Position, min(s.Start, end))
	tail, err := back.between(ctx, low, message.Mark{Position: end})
	if err != nil {
		return false, err
	}
	known := tail // the last mark that is certain
	// tail equals low if the search has found no batch after the known tail.
	if tail == low {
		known = s.Tail
	}
	if hole, pending := firstPending(back.passed); pending {
		f.Bounds.ObserveReadable(s.TruncationCount, known)
		return false, f.IggyLog.HoleError(hole)
	}
	// unseen is true if messages that cannot be read any more may have held offsets after the known mark.
	unseen := len(back.passed) > 0
	if tail == low && !f.refreshing.followed.Load() {
		now, err := f.IggyLog.PollStartAndEnd(ctx)
		if err != nil {
			return false, err
		}
		// No batch follows the tail that was loaded from the journal, but later ones may have expired before this
		// gateway could see them. That is ruled out if the log's first message was written for the place of that tail.
		// The server has then only skipped positions, as it does at a restart.
		onlySkipped := back.displaced.at == now.Start && back.displaced.expected == known
		if now.Start > known.Position && !onlySkipped {
			unseen = true
			f.Hidden.Holes.Put(bounds.Hole{First: known.Position, Next: now.Start, From: known.Offset, Accepted: true})
			// Store the hole at once. When a batch follows the gap, nothing else shows where the gap begins.
			if err := f.IggyLog.Partition.Journal.Amend(ctx, f.Hidden.UnsavedHoles); err != nil {
				return false, part.TranslateUnsent(err)
			}
		}
	}
	if unseen {
		tail.Offset = f.offsetAbove(known, end)
	}
	tail.Position = end
	return f.Bounds.ObserveTail(s.TruncationCount, tail, back.native) && f.Bounds.TruncationCount() == s.TruncationCount, nil
}

// refreshHead finds the mark at the start of the log, and reports it to the bounds. The log's first message usually
// shows that mark, so that no request is needed.
func (f *Batches) refreshHead(ctx context.Context) error {
	s := f.Bounds.Snapshot()
	if s.Head.Position == s.Start {
		return nil
	}
	earlier := s.Head
	if earlier.Position > s.Start { // the start has moved back, as on a node that has deleted less
		earlier = message.Mark{}
	}
	earlier.Position = s.Start
	head, holes := s.First.Before, &f.Hidden.Holes
	var err error
	_, inHole := holes.At(s.Start)
	firstShowsHead := !inHole && s.First.After.Position == s.Start+1 && s.Tail.Position > s.Start
	if !firstShowsHead {
		head, err = f.markAt(ctx, s.Start, earlier, s.Tail)
	}
	holes.Remove(func(h bounds.Hole) bool { return h.Next < s.Start })
	// If the log starts with a hole, keep the hole's first offset as the start. A consumer that waits there would
	// otherwise be out of range, and could reset to the end.
	// That offset is known if the hole is accepted, or if its To has been set.
	if h, ok := holes.First(func(h bounds.Hole) bool { return h.First <= s.Start }); ok && (h.Accepted || h.To > 0) {
		head.Offset = h.From
	}
	if err == nil {
		f.Bounds.ObserveHead(s.TruncationCount, head)
	}
	return err
}
