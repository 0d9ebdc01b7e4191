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

// The batch format has no index. Each message that counts shows the marks before and after it, so
// a search narrows the range between two known marks with polls of one message.
//
// A search goes around holes (see bounds.Holes), and ends before the one that has its target. The
// messages of a hole may be batches, so the log end offset is unknown while one follows the last
// batch. If they are given up, or have expired, the log continues above any offset that they can
// have held. That gap is the only kind that the batch format has.

const (
	// interpolationSlack is how many more probes than a bisection a search may take. Interpolation
	// needs about three for steady traffic, but has no bound of its own.
	interpolationSlack = 6
	// maxProbeCount limits the polls that cross messages which do not count.
	maxProbeCount = 256
	// refreshTries limits how often Refresh starts over because the log has changed.
	refreshTries = 3
	// maxBatchOffsets is the most offsets that a batch can have.
	maxBatchOffsets = math.MaxInt32 + 1
)

var errUnsettled = fmt.Errorf("%w: the log end offset is not known yet", backend.ErrUnavailable)

// search is one search for the first batch after which a key is above a target.
type search struct {
	*Batches
	poll   stored.PollFunc
	keyOf  key
	target int64
	// aim returns the next position to probe, from low up to, but excluding, high.
	aim func(low, high message.Mark) message.Position

	// native counts the messages of native clients from the result up to the upper limit, if no
	// batch is among them. displaced is the earliest message there that a gateway has written.
	native    int64
	displaced struct {
		at       message.Position
		expected message.Mark
	}
	// passed has the holes in that range, and probed those that the last probe has gone around.
	passed, probed []bounds.Hole
}

// firstPending returns the first of some holes that is not accepted.
func firstPending(holes []bounds.Hole) (bounds.Hole, bool) {
	if i := slices.IndexFunc(holes, func(h bounds.Hole) bool { return !h.Accepted }); i >= 0 {
		return holes[i], true
	}
	return bounds.Hole{}, false
}

// between returns the mark before that batch. If there is none, it returns the mark after the last
// batch, or else low.
func (s *search) between(ctx context.Context, low, high message.Mark) (message.Mark, error) {
	for low.Position < high.Position {
		at := s.aim(low, high)
		before, after, found, err := s.probe(ctx, at, high.Position)
		switch {
		case err != nil:
			return low, err
		case !found:
			high.Position = at
		case s.keyOf(after) <= s.target:
			low = after
		case s.keyOf(before) <= s.target:
			return before, nil
		default:
			high, high.Position = before, at
		}
	}
	return low, nil
}

// probe returns the marks around the first batch that counts between two positions.
func (s *search) probe(ctx context.Context, from, until message.Position) (before, after message.Mark, found bool, err error) {
	var native int64
	ctx, s.probed = driver.WithCause(ctx, driver.CauseSearch), nil
	for count := message.Position(1); from < until; {
		if h, ok := s.Hidden.Holes.First(func(h bounds.Hole) bool { return h.Accepted && h.Next > from }); ok && h.First <= from {
			from, s.probed = h.Next, append(s.probed, h)
			continue
		} else if ok {
			count = min(count, h.First-from)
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
			from, s.probed = h.Next, append(s.probed, h)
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
			case expected.Position == message.PositionOf(m):
				if b.Count > 0 { // an imported gap says nothing about the size of records
					s.sample(message.Size(m), int64(b.LastOffsetDelta)+1)
				}
				polled.Release()
				return expected, expected.After(&b), true, nil
			case s.displaced.at == 0 || message.PositionOf(m) < s.displaced.at:
				s.displaced.at, s.displaced.expected = message.PositionOf(m), expected
			}
		}
		from = message.PositionOf(&later[len(later)-1]) + 1
		count = s.nextCount(from, later)
		polled.Release()
	}
	s.native, s.passed = s.native+native, append(s.passed, s.probed...)
	return before, after, false, nil
}

// nextCount returns the count for the poll that follows some messages. It doubles, as far as the
// response is safe if it has more such messages, or the batches that gateways have written.
func (s *search) nextCount(from message.Position, crossed []message.Message) message.Position {
	n := int64(len(crossed))
	count := max(1, min(2*n, maxProbeCount, n*bounds.SafePollBytes/bounds.ResponseSize(crossed)))
	count, _ = s.Sizes.Profile.Fit(from, count, bounds.SafePollBytes)
	return message.Position(count)
}

// explainAbsence handles a poll before the end of the log that has returned no message. It returns
// nil only if the log has none left.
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

// seek finds the mark before the first batch after which a key is above a target.
func (f *Batches) seek(ctx context.Context, state bounds.Snapshot, keyOf key, target int64, low, high message.Mark) (message.Mark, error) {
	// Each probe has to leave at most width positions on either side, and that halves each time.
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

// markAt returns the mark at a position, from the first batch between there and the tail. If a
// pending hole comes first, it has to be from the last batch since an earlier mark.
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

// searchBack returns a search for the last batch. That is usually the last message, so it moves
// away from the upper limit in growing steps before it bisects.
func (f *Batches) searchBack(poll stored.PollFunc) *search {
	step := message.Position(1)
	return &search{Batches: f, poll: poll, keyOf: byOffset, target: math.MaxInt64, aim: func(low, high message.Mark) message.Position {
		at := max(high.Position-step, low.Position+(high.Position-low.Position)/2)
		step = 4 * min(step, bounds.PastEnd/8)
		return at
	}}
}

func (f *Batches) SurvivingEnd(ctx context.Context, end message.Position) (message.Mark, error) {
	// Not from the tail, because messages before it may have been replaced too.
	s := f.Bounds.Snapshot()
	back := f.searchBack(f.IggyLog.Peek)
	last, err := back.between(ctx, message.Mark{}, message.Mark{Position: end})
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

// offsetAbove returns an offset that no batch between a mark and a position can have had. A mirror
// needs no gap, because it gives the same records the same offsets again.
func (f *Batches) offsetAbove(last message.Mark, end message.Position) int64 {
	if f.History.Importing() {
		return last.Offset
	}
	return last.Offset + min(int64(end-last.Position), (math.MaxInt64-last.Offset)/maxBatchOffsets)*maxBatchOffsets
}

// refresher is the state of Refresh.
type refresher struct {
	busy part.Mutex
	// followed is true once the tail has been found. From then on, this gateway has written or read
	// every batch that a client can have seen.
	followed atomic.Bool
}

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
			_, err = f.IggyLog.PollStartAndEnd(ctx) // it reports a loss
		}
		if err != nil {
			return err
		}
	}
	return errUnsettled
}

// refreshTail finds the mark at the end of a snapshot. settled is false if the log has been truncated
// since, or has had a higher offset.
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
	if tail == low {
		known = s.Tail
	}
	if hole, pending := firstPending(back.passed); pending {
		f.Bounds.ObserveReadable(s.TruncationCount, known)
		return false, f.IggyLog.HoleError(hole)
	}
	unseen := len(back.passed) > 0
	if tail == low && !f.refreshing.followed.Load() {
		now, err := f.IggyLog.PollStartAndEnd(ctx)
		if err != nil {
			return false, err
		}
		// Batches after the checkpoint may have expired. A first message that was expected at the
		// checkpoint shows that the server has only skipped positions, as it does at a restart.
		if now.Start > known.Position && (back.displaced.at != now.Start || back.displaced.expected != known) {
			unseen = true
			f.Hidden.Holes.Put(bounds.Hole{First: known.Position, Next: now.Start, From: known.Offset, Accepted: true})
			// Once a batch follows the gap, nothing else shows where it begins.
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

func (f *Batches) refreshHead(ctx context.Context) error {
	s := f.Bounds.Snapshot()
	if s.Head.Position == s.Start {
		return nil
	}
	earlier := s.Head
	if earlier.Position > s.Start { // a replica may have deleted less
		earlier = message.Mark{}
	}
	earlier.Position = s.Start
	head, holes := s.First.Before, &f.Hidden.Holes
	var err error
	if _, inHole := holes.At(s.Start); inHole || s.First.After.Position != s.Start+1 || s.Tail.Position <= s.Start {
		head, err = f.markAt(ctx, s.Start, earlier, s.Tail)
	}
	holes.Remove(func(h bounds.Hole) bool { return h.Next < s.Start })
	// A consumer that waits at a hole must not be out of range, or it could reset to the end.
	if h, ok := holes.First(func(h bounds.Hole) bool { return h.First <= s.Start }); ok && (h.Accepted || h.To > 0) {
		head.Offset = h.From
	}
	if err == nil {
		f.Bounds.ObserveHead(s.TruncationCount, head)
	}
	return err
}
