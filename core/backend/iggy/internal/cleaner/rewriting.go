package cleaner

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// This file runs the round of a partition that is rewritten. Package rewrite has the design and its terms, such
// as base, cut and roll. In short, a rewrite counts the log's sealed segments and notes the log end offset, which
// together are a "measurement". It copies the visible records up to at least that offset into a base, whose end is
// the cut, and then deletes the counted segments.
//
// rewrite.Next chooses each step. The code here gathers the facts for that choice, carries the step out, and
// remembers its result for later rounds.

// Rewriter does the I/O of the steps that package rewrite describes, for one partition.
type Rewriter interface {
	// Measure counts the sealed segments. Roll does the same after it has sealed the active segment with filler.
	Measure(ctx context.Context) (Measured, error)
	Roll(ctx context.Context, segmentSize int64, throttle *compaction.Throttle) (Measured, error)
	// Remember stores a measurement for later leaders, and returns it with Appended set. Recall returns the
	// stored measurement, or nil if there is none or it no longer describes the log.
	Remember(ctx context.Context, m Measured) (Measured, error)
	Recall(ctx context.Context) (*Measured, error)
	// Copy writes a complete base with the records that state leaves visible. estimate is its expected size.
	// Copy returns ErrMiscounted if it finds another number of records than the last pass has kept, and a
	// diskguard.SpaceError if the disk gets too full.
	Copy(ctx context.Context, state *State, estimate int64, throttle *compaction.Throttle) (rewrite.Base, error)
	// Delete deletes the measured segments, which the base of state replaces. Collect deletes the other bases
	// that are no longer needed.
	Delete(ctx context.Context, state *State, m Measured) error
	Collect(ctx context.Context, state *State) error
	// Oldest returns when the first message in the log's segments was appended, in ms since the epoch.
	// It is 0 if there is none.
	Oldest(ctx context.Context) (ms int64, err error)
	// CheckSpace returns an error if Iggy's disk is known to be too full for so many bytes.
	CheckSpace(ctx context.Context, bytes int64) error
	// Trim moves the log start offset, unless state is no longer current.
	Trim(ctx context.Context, state *State, before int64) error
}

// Measured is a measurement of a log's sealed segments, with what is needed to tell whether it still holds.
type Measured struct {
	rewrite.Segments
	Sample Sample
	// Truncations is how many truncations of the log had been accepted at the time of the measurement.
	Truncations int
	// Appended is when the last measured message was appended, in ms since the epoch. It is 0 until the
	// measurement is stored.
	Appended int64
}

// ErrMiscounted means that a copy has other records than the last pass has seen.
var ErrMiscounted = errors.New("the copy is discarded, because it does not have the records that compaction has kept")

const (
	// stepsPerRound keeps one partition from delaying the others for long.
	stepsPerRound = 32
	// copyBackoff follows a roll, a copy or a deletion that Iggy has rejected, as it does if its disk is full.
	copyBackoff = time.Minute
	// sizeMemory is how long the cleaner remembers how large a copy had grown when the disk became too full.
	// During that time, it does not begin another copy unless the disk has room for that much.
	sizeMemory = time.Hour
	// holdAllowance is how long a rewrite may wait for transactions before it is reported as overdue.
	holdAllowance = time.Minute
)

// rewriting is what the cleaner remembers of a partition that is rewritten, or has a base.
type rewriting struct {
	state *State // the state that the cleaner last read or saved; the other fields hold only for it

	// measurement is the count of sealed segments that the rewrite in progress is to delete, or nil. Measure and
	// Roll set it, and facts can recall an earlier leader's. It becomes nil again in these cases:
	//
	//   - Its segments have been deleted (do).
	//   - The Rewriter reports that it is stale (do and hold).
	//   - The log has grown, and the measurement is of no more use (rest).
	//   - Something else has replaced the state (refresh).
	measurement *Measured
	// lastMeasuredEnd is the log end offset of this leader's last Measure or Roll, or 0 if a Delete has since
	// succeeded or returned ErrStale. It outlasts a measurement that rest or hold discards, so that the log is not
	// measured again in vain in every round. It becomes
	// rewrite.Facts.Measured, which is thus an offset, unlike the type Measured.
	lastMeasuredEnd int64

	recalled   bool // the measurement of an earlier leader has been looked for
	collected  bool // the bases that are no longer needed have been deleted since the last copy
	miscounted bool // the last copy failed with ErrMiscounted, and no pass has followed
	maxKeys    int  // replaces Options.MaxKeys after a pass has made the state too large, unless it is 0

	// These hold the latest failure of Roll, Copy and Delete, which delays the next attempt at that step.
	rolling, copying, deleting failure
	// The last copy that the disk had no room for needed at least leastBytes. It was given up at leastAt.
	leastBytes int64
	leastAt    time.Time

	// With these caches, an idle partition causes no requests to Iggy.
	oldest    cached[int64, int64]    // the append time of the log's first message, by its offset
	afterBase cached[int64, int64]    // the append time of the first record after the base, by its offset
	sizes     cached[sizesKey, sizes] // the result of estimate
	retention retained                // see retention.go
}

// cached remembers the value of the last key that was asked for.
type cached[K comparable, V any] struct {
	key   K
	value V
	valid bool
}

func (c *cached[K, V]) get(key K, load func() (V, error)) (_ V, err error) {
	if !c.valid || c.key != key {
		c.value, err = load()
		c.key, c.valid = key, err == nil
	}
	return c.value, err
}

// failure is the error of a step that must not be repeated for a while.
type failure struct {
	err     error
	retryAt time.Time
}

// pending returns the error, until the step may be repeated.
func (f *failure) pending(now time.Time) error {
	if now.Before(f.retryAt) {
		return f.err
	}
	return nil
}

// note records the result of the step. Only an error that is likely to recur starts a backoff.
func (f *failure) note(err error, now time.Time) {
	*f = failure{}
	transient := errors.Is(err, backend.ErrUnavailable) || errors.Is(err, backend.ErrOutcomeUnknown) || errors.Is(err, ErrStale)
	if err != nil && !transient {
		*f = failure{err, now.Add(copyBackoff)}
	}
}

// sizesKey is what an estimate of sizes depends on: the state, and the log start offset.
type sizesKey struct {
	state *State
	start int64
}

// sizes has the bytes that a copy would write (live), and those that it would free (garbage).
type sizes struct{ live, garbage int64 }

// rewriteRound is one round of a partition that is rewritten, or has a base. It gathers the facts, and carries
// out the steps that rewrite.Next chooses. It also applies the partition's retention (retention.go).
type rewriteRound struct {
	*Cleaner   // has the options, and runs the passes
	*rewriting // has what must outlast the round, such as the state and the measurement
	p          Partition
	passNotes  *notes // what the cleaner remembers of any partition, such as the result of its last pass
	// available is what the other partitions leave of Options.MaxStateBytes.
	available int64
	extent    Extent // read while rewriting.state was current
}

// run applies retention.ms (expire), runs a pass if one is due, and applies retention.bytes (evict). A failure
// of those does not stop the round. It then takes up to stepsPerRound steps of a rewrite, until one has to wait or
// fails. After a failure of Roll or Delete that delays that step, the other steps still go on.
func (r *rewriteRound) run(ctx context.Context) error {
	if err := r.refresh(ctx); err != nil {
		return err
	}
	failed := r.expire(ctx)
	if r.p.Settings().Config.Compact && !r.crowded() {
		failed = errors.Join(failed, r.pass(ctx, false))
	}
	failed = errors.Join(failed, r.evict(ctx))
	for range stepsPerRound {
		facts, err := r.facts(ctx)
		if err != nil {
			return errors.Join(failed, err)
		}
		step := rewrite.Next(facts)
		err = r.do(ctx, step, facts)
		if step == rewrite.Wait || step == rewrite.Hold {
			return errors.Join(failed, r.rolling.pending(r.opts.Now()), r.deleting.pending(r.opts.Now()), err)
		}
		if err != nil {
			return errors.Join(failed, err)
		}
	}
	return failed
}

// refresh reads the state and the extent. It forgets all notes if something else has replaced the state.
func (r *rewriteRound) refresh(ctx context.Context) (err error) {
	if state := r.p.Log.State(); state != r.state {
		*r.rewriting = rewriting{state: state}
		r.passNotes.dirty = dirtyPart{}
		r.passNotes.keptBytes = 0
	}
	r.extent, err = r.p.Log.Extent(ctx)
	if err == nil && r.p.Log.State() != r.state { // reading the extent has adopted a base
		return r.refresh(ctx)
	}
	return err
}

// crowded reports whether a copy has to shorten the list of hidden offsets. That is so if the list takes
// half of one partition's limit, or if the lists of all partitions together take over half of theirs.
func (r *rewriteRound) crowded() bool {
	size := stateSize(r.state)
	return r.enabled() && size > minStateBytes && (size >= maxStateBytes/2 || r.available-size < r.opts.MaxStateBytes/2)
}

// enabled reports whether the topic is to be rewritten, and the cleaner may delete its segments.
func (r *rewriteRound) enabled() bool {
	s := r.p.Settings()
	return s.Config.Rewrite && s.SegmentSize > 0
}

// facts gathers the input of rewrite.Next.
func (r *rewriteRound) facts(ctx context.Context) (f rewrite.Facts, err error) {
	if err := r.refresh(ctx); err != nil {
		return f, err
	}
	settings, e, now := r.p.Settings(), r.extent, r.opts.Now()
	// A copy is checked against the last pass's count of the visible records, which begins at the log start offset of
	// that time. So Counted is false if that offset has moved since, or if a copy has disagreed with the count.
	f = rewrite.Facts{
		Enabled:     r.enabled(),
		CanRoll:     settings.Config.BatchFormat && r.rolling.pending(now) == nil,
		SegmentSize: settings.SegmentSize,
		Base:        r.state.Base(),
		Start:       e.Start,
		Stored:      e.Stored,
		Clean:       max(r.state.Clean(), e.Start),
		Hidden:      r.state.HiddenEnd(),
		Counted:     r.state.Start() == e.Start && !r.miscounted,
		Crowded:     r.crowded(),
		Blocked:     r.deleting.pending(now) != nil,
		Measured:    r.lastMeasuredEnd,
		Collected:   r.collected,
	}
	if !f.Enabled {
		return f, nil
	}
	if !r.recalled {
		r.measurement, err = r.p.Rewriter.Recall(ctx)
		if err != nil {
			return f, err
		}
		r.recalled = true
	}
	if r.measurement != nil {
		f.Segments = new(r.measurement.At(e.End))
		if f.Clean < f.Segments.End {
			if f.Cleanable, err = cleanable(ctx, r.p, e, now.UnixMilli()); err != nil {
				return f, err
			}
		}
	}
	// The deadline matters only if max.compaction.lag.ms is set, and there may be a record to erase.
	if lag := settings.Config.MaxCompactionLagMs; lag < math.MaxInt64 && f.Removed() > 0 {
		if err := r.checkDeadline(ctx, &f, now.UnixMilli()-lag); err != nil {
			return f, err
		}
	}
	s, err := r.sizes.get(sizesKey{r.state, e.Start}, func() (sizes, error) { return r.estimate(ctx, max(f.Clean, f.Base.Cut)) })
	f.Live, f.Garbage = s.live, s.garbage
	return f, err
}

// checkDeadline sets f.Late and f.Expired. A record that was appended before ms has reached max.compaction.lag.ms.
func (r *rewriteRound) checkDeadline(ctx context.Context, f *rewrite.Facts, ms int64) error {
	oldest, err := r.oldest.get(f.Stored, func() (int64, error) { return r.p.Rewriter.Oldest(ctx) })
	f.Late = oldest < ms
	if err != nil || !f.Late {
		return err
	}
	baseHasExpiredRecords := f.Base.Records > 0 && f.Base.Start < f.Start
	afterBase := max(f.Base.Cut, f.Stored)
	if !baseHasExpiredRecords || afterBase >= r.extent.End {
		return nil
	}
	appended, err := r.afterBase.get(afterBase, func() (int64, error) {
		first, _, err := r.p.Log.FirstAppended(ctx, afterBase, r.extent.End)
		return first, err
	})
	f.Expired = appended < ms
	return err
}

// estimate returns how many bytes a copy up to end would write, and how many it would free.
func (r *rewriteRound) estimate(ctx context.Context, end int64) (sizes, error) {
	e, first, hidden := r.extent, r.extent.Stored, r.state.Count(r.extent.Start)
	if base := r.state.Base(); base.Exists() {
		first = base.Start
	}
	// No stored record is hidden or lies before the log start offset, so a copy would free nothing.
	if hidden == 0 && e.Start <= first {
		return sizes{}, nil
	}
	all, err := r.p.Log.Size(ctx, first, end, math.MaxInt64, r.throttle())
	retained := all
	if err == nil && e.Start > first {
		retained, err = r.p.Log.Size(ctx, e.Start, end, math.MaxInt64, r.throttle())
	}
	live := r.passNotes.keptBytes
	if live == 0 {
		// An earlier leader has made the last pass, so only the numbers of kept and hidden records are known.
		kept := float64(r.state.Kept())
		live = int64(float64(retained) * kept / max(kept+float64(hidden), 1))
	}
	live = min(live, retained)
	return sizes{live, all - live}, err
}

func (r *rewriteRound) throttle() *compaction.Throttle { return compaction.NewThrottle(r.opts.Rate) }

// do carries out one step. An error ends the partition's round.
func (r *rewriteRound) do(ctx context.Context, step rewrite.Step, f rewrite.Facts) (err error) {
	switch step {
	case rewrite.Wait:
		err = r.rest(ctx, f)
	case rewrite.Hold:
		err = r.hold(ctx, f)
	case rewrite.Roll:
		err = r.write(ctx, &r.rolling, f.SegmentSize, func() error { return r.keep(r.p.Rewriter.Roll(ctx, f.SegmentSize, r.throttle())) })
		if r.rolling.err != nil {
			return nil // a copy may need less space, and free some
		}
	case rewrite.Measure:
		err = r.keep(r.p.Rewriter.Measure(ctx))
	case rewrite.Pass:
		err = r.pass(ctx, true)
	case rewrite.Copy:
		estimate := cmp.Or(f.Live, r.passNotes.keptBytes, f.Base.Bytes)
		if r.opts.Now().Sub(r.leastAt) < sizeMemory {
			estimate = max(estimate, r.leastBytes)
		}
		err = r.write(ctx, &r.copying, estimate, func() error { return r.copy(ctx, estimate) })
	case rewrite.Delete:
		err = r.p.Rewriter.Delete(ctx, r.state, *r.measurement)
		r.deleting.note(err, r.opts.Now())
		// Either the segments are gone, or the log has changed. In both cases the measurement no longer holds.
		if err == nil || errors.Is(err, ErrStale) {
			r.measurement = nil
			r.lastMeasuredEnd = 0
			r.oldest.valid = false
		} else if r.deleting.err != nil {
			return nil // the other steps go on
		}
	case rewrite.Collect:
		err = r.p.Rewriter.Collect(ctx, r.state)
		r.collected = err == nil
	case rewrite.Drop:
		r.collected = false
		err = r.save(ctx, r.state.WithBase(r.state.Base().Dropped()))
	}
	return err
}

// write runs a step that needs about so many bytes of disk space. It returns an error instead if the step
// has just failed, or the disk lacks that space.
func (r *rewriteRound) write(ctx context.Context, last *failure, bytes int64, step func() error) error {
	err := last.pending(r.opts.Now())
	if err != nil {
		return err
	}
	if err = r.p.Rewriter.CheckSpace(ctx, bytes); err == nil {
		err = step()
	}
	last.note(err, r.opts.Now())
	return err
}

// keep makes the result of Measure or Roll the measurement in use, unless that step has failed.
func (r *rewriteRound) keep(m Measured, err error) error {
	if err == nil {
		r.measurement, r.lastMeasuredEnd = &m, m.End
	}
	return err
}

// hold ends a round in which a rewrite has to wait for min.compaction.lag.ms or an open transaction. The first
// time, it stores the measurement. Later, it returns errOverdue if the lag can no longer be the reason.
func (r *rewriteRound) hold(ctx context.Context, f rewrite.Facts) error {
	// Appended is 0 until the measurement is stored.
	if r.measurement.Appended == 0 {
		m, err := r.p.Rewriter.Remember(ctx, *r.measurement)
		r.measurement = &m
		if errors.Is(err, ErrStale) {
			r.measurement = nil
		}
		return err
	}
	if !f.Late {
		return nil
	}
	ageBeyondAllowance := r.opts.Now().Add(-holdAllowance).UnixMilli() - r.measurement.Appended
	if ageBeyondAllowance > r.p.Settings().Config.MinCompactionLagMs {
		return errOverdue
	}
	return nil
}

// rest ends a round in which nothing more is due.
func (r *rewriteRound) rest(ctx context.Context, f rewrite.Facts) error {
	// If the log has grown since the measurement, that is discarded, because a new one will let the next deletion
	// include more segments. But a measurement that has segments to delete is still needed in these cases:
	//
	//   - Rolled: it comes from a roll, which could be repeated without it.
	//   - copied: the base already covers its segments, so only their deletion remains.
	//   - Wasteful: a copy would free enough space to be due.
	//   - Late: the oldest message has reached max.compaction.lag.ms, so a copy is due once a record is hidden.
	if s := f.Segments; s != nil && s.End < r.extent.End {
		copied := s.End <= f.Base.Cut
		stillNeeded := s.Rolled || copied || f.Wasteful() || f.Late
		if s.Sealed == 0 || !stillNeeded {
			r.measurement = nil
		}
	}
	if !f.Enabled && !f.Base.Exists() && f.Base != (rewrite.Base{}) { // the dropped base has been collected, so its name can go
		return r.save(ctx, r.state.WithBase(rewrite.Base{}))
	}
	return nil
}

// save stores the next state. It also notes it as the cleaner's own, so that refresh keeps the other notes.
func (r *rewriteRound) save(ctx context.Context, next *State) error {
	err := r.p.Log.SaveState(ctx, r.state, next)
	if err == nil {
		r.state = next
	}
	return err
}

// pass runs a compaction pass, if one is due or forced. In a rewritten topic, the list of hidden offsets may
// exceed the partition's usual limit, because a copy will soon shorten it. If the list is too long even so,
// the pass is repeated with half as many keys. Each pass that succeeds doubles that number again.
func (r *rewriteRound) pass(ctx context.Context, forced bool) error {
	limits := passLimits{forced: forced, rewritten: r.enabled(), stateBytes: stateLimit(r.state, r.available)}
	if limits.rewritten {
		limits.stateBytes = stateLimit(r.state, r.available+r.opts.MaxStateBytes/2)
	}
	for {
		limits.keys = cmp.Or(r.maxKeys, r.opts.MaxKeys)
		next, err := r.compact(ctx, r.p, r.passNotes, r.state, r.extent, limits)
		if errors.Is(err, errStateTooLarge) && limits.rewritten && limits.keys > 1 {
			r.maxKeys = limits.keys / 2
			continue
		}
		if next != r.state {
			r.state = next
			r.miscounted = false
			r.maxKeys = min(2*r.maxKeys, r.opts.MaxKeys)
		}
		return err
	}
}

// copy writes a base and commits it.
func (r *rewriteRound) copy(ctx context.Context, estimate int64) error {
	r.collected = false
	base, err := r.p.Rewriter.Copy(ctx, r.state, estimate, r.throttle())
	if full, ok := errors.AsType[diskguard.SpaceError](err); ok {
		r.leastBytes, r.leastAt = full.Least, r.opts.Now()
	}
	r.miscounted = errors.Is(err, ErrMiscounted)
	if err != nil {
		return err
	}
	next, err := r.state.rewritten(base)
	if err != nil {
		return err
	}
	if err := r.save(ctx, next); err != nil {
		return err
	}
	r.passNotes.keptBytes = base.Bytes
	r.leastBytes = 0
	r.opts.Log.Debug("rewritten", zap.String("topic", r.p.Topic), zap.Int32("partition", r.p.ID.Index),
		zap.Stringer("base", base.Name), zap.Int64("records", base.Records), zap.Int64("bytes", base.Bytes))
	return nil
}
