package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// baseChecker makes sure that a partition is served only while its base exists and reaches the log. If
// the journal has lost the commit of a base, it adopts that base. See package rewrite.
type baseChecker struct {
	p    *Partition
	busy part.Mutex // held during a repair
	// opened is when this gateway got the partition. A base whose commit is lost is older.
	opened time.Time
	// listed is true once Iggy's bases have been compared with the log. That precedes the first append.
	listed atomic.Bool
	// searched is a first offset of the log that no base is needed for.
	searched atomic.Int64
	refusal  atomic.Pointer[baseRefusal]
}

// baseRefusal is why a partition is not served, as last seen.
type baseRefusal struct {
	recovery.LossError
	at time.Time
}

// check returns nil if the partition can be served. It usually sends no request.
func (c *baseChecker) check(ctx context.Context) error {
	// Not the effective config, which depends on a cleanup.policy that may be lost with the journal.
	if t := c.p.Topic(); t == nil || !topicconfig.Rewrites(t.Info.Overrides) && !c.p.hidden.Compacted.Load().Base().Exists() {
		return nil
	}
	if s := c.p.bounds.Snapshot(); c.listed.Load() && c.refusal.Load() == nil && knowsHead(s) {
		state := c.p.hidden.Compacted.Load() // after the bounds, because a commit precedes its deletion
		if b := state.Base(); c.reaches(state, s.Head.Offset) && (!b.Exists() || c.p.bases.IsOpen(b.Name)) {
			return nil
		}
	}
	if err := c.busy.Lock(ctx); err != nil {
		return err
	}
	defer c.busy.Unlock()
	before := c.refusal.Load()
	if before != nil && time.Since(before.at) < bounds.LossTTL && !recovery.HasConsent(ctx, c.p.ID) {
		return before.LossError
	}
	err := c.repair(ctx)
	for errors.Is(err, cleaner.ErrStale) {
		err = c.repair(ctx)
	}
	if refused, ok := errors.AsType[baseRefusal](err); ok {
		if c.refusal.Store(&refused); before == nil {
			c.p.Log.Error("a partition is not served", zap.Error(err))
		}
		return refused.LossError
	}
	if err == nil {
		c.listed.Store(true)
		c.refusal.Store(nil)
	}
	return part.NotSent(err)
}

func knowsHead(s bounds.State) bool { return !s.StartAt.IsZero() && s.Head.Position == s.Start }

// reaches reports whether a state accounts for all offsets before the first one in the log's segments.
func (c *baseChecker) reaches(state *cleaner.State, head int64) bool {
	trimmed := c.p.hidden.Trimmed.Load()
	start := state.LogStart(trimmed, head)
	if b := state.Base(); b.Exists() {
		return b.Reaches(start, head)
	}
	return start <= max(trimmed, state.Start()) || head == c.searched.Load()
}

// repair polls what check needs. It returns cleaner.ErrStale if it has to be repeated, as it does
// after it has changed the base.
func (c *baseChecker) repair(ctx context.Context) error {
	p := c.p
	if s := p.bounds.Snapshot(); !knowsHead(s) || !s.Numbered() || c.refusal.Load() != nil {
		if err := c.probe(ctx); err != nil {
			return err
		}
	}
	s, state := p.bounds.Snapshot(), p.hidden.Compacted.Load()
	head, current := s.Head.Offset, state.Base()
	start := state.LogStart(p.hidden.Trimmed.Load(), head)
	// A log that has lost all its messages only seems sound. It ends too early, or continues after a gap
	// that its head leaves out.
	_, guessed := p.hidden.Holes.First(func(h bounds.Hole) bool { return h.Accepted && h.First < s.Start })
	if guessed && current.Exists() {
		first, err := p.format.OffsetAt(ctx, s.Start)
		if head = max(head, first); err != nil {
			return err
		}
	}
	var unusable error
	if current.Exists() {
		if _, unusable = p.bases.View(ctx, state); unusable != nil && !errors.Is(unusable, base.ErrUnusable) {
			return unusable
		}
	}
	sound := unusable == nil && c.reaches(state, head)
	padder := p.loss.Padder
	if sound && padder != nil && current.Exists() && s.Start == s.End && head == current.Cut {
		// The server may skip offsets before the next message, and that gap would look like deleted segments.
		if err := padder.Anchor(ctx, s.End); err != nil {
			return err
		}
		return cmp.Or(c.probe(ctx), cleaner.ErrStale)
	}
	if sound && c.listed.Load() {
		return nil
	}
	after := time.Now()
	if sound && !guessed { // every partition asks once
		after = c.opened
	}
	names, err := p.bases.ListAfter(ctx, after)
	if err != nil && !(sound && errors.Is(err, backend.ErrStorage)) { // without the permission, no base was written
		return err
	}
	last := current.Name
	for _, name := range names {
		if name.Generation <= current.Name.Generation || sound && !guessed && name.Cut <= s.Tail.Offset {
			continue
		}
		later, err := p.bases.Describe(ctx, name)
		if err == nil {
			return c.adopt(ctx, state, later)
		}
		if !errors.Is(err, base.ErrUnusable) {
			return err
		}
		if !sound && !current.Exists() && unusable == nil && name.Cut >= head { // it may have been complete
			unusable, last, start = err, name, max(p.hidden.Trimmed.Load(), state.Start())
		}
	}
	switch t := p.Topic(); {
	case sound:
		return nil
	case p.hidden.Compacted.Load() != state:
		return cleaner.ErrStale
	case t == nil:
		return backend.ErrUnknownTopic
	case !current.Exists() && unusable == nil: // the log start has moved for another reason
		c.searched.Store(head)
		return nil
	case current.Exists() && (unusable != nil && start >= current.Cut || head > current.Cut && !catalog.Unlimited(t.Retention)):
		// Retention has passed the base, in the gateway or in Iggy.
		return cmp.Or(cleanerLog{p}.SaveState(ctx, state, state.On(current.Dropped())), cleaner.ErrStale)
	case unusable != nil:
		next := rewrite.Base{Name: last}
		if current.Exists() && recovery.HasConsent(ctx, p.ID) {
			if salvaged, err := p.bases.Salvage(ctx, current); err == nil {
				next = salvaged
			} else if !errors.Is(err, base.ErrUnusable) {
				return err
			}
		}
		return c.lose(ctx, state, next, start, max(current.Cut, head), unusable)
	}
	var padded bool
	if padder != nil {
		if _, padded, err = padder.Begins(ctx, s.Start); err != nil {
			return err
		}
	}
	bridged, from, cause := current, max(start, current.Cut), "Iggy has lost the end of the log"
	switch bridged.Cut = head; {
	case padded:
		return cmp.Or(c.replace(ctx, state, bridged), cleaner.ErrStale)
	case !guessed:
		cause = "Iggy has deleted or lost segments that were not copied"
		p.segments.ReportOverrun(ctx)
	case state.Covers() <= from || p.env.cfg.AcceptTruncation: // otherwise a pass has seen records in the gap
		return cmp.Or(c.replace(ctx, state, bridged), cleaner.ErrStale)
	}
	return c.lose(ctx, state, bridged, from, head, fmt.Errorf("%w: %s", backend.ErrStorage, cause))
}

// probe polls the bounds. That finds a loss, and accepts it if that is allowed.
func (c *baseChecker) probe(ctx context.Context) error {
	_, err := c.p.log.Probe(ctx)
	if err == nil {
		err = c.p.format.Refresh(ctx)
	}
	if stored.AtHole(err) && knowsHead(c.p.bounds.Snapshot()) { // it hides only the end
		return nil
	}
	return err
}

// adopt commits a base whose first commit is lost.
func (c *baseChecker) adopt(ctx context.Context, state *cleaner.State, b rewrite.Base) error {
	if c.p.hidden.Compacted.Load() != state { // the cleaner has just committed it
		return cleaner.ErrStale
	}
	// The log may have lost its end too. No append may come before that is known.
	c.p.bounds.Losses.RequireOffset(b.Cut)
	err := c.replace(ctx, state, b)
	if err == nil {
		c.p.Log.Warn("the internal stream did not have the latest compacted records of a partition, as after a power failure; they are served from their copy",
			zap.Stringer("copy", b.Name))
	}
	c.p.bounds.Sends.ForgetStart()
	return cmp.Or(err, cleaner.ErrStale)
}

// replace commits a base that no pass has led to. The transactions are read from the log again, because
// the index depends on what was hidden.
func (c *baseChecker) replace(ctx context.Context, state *cleaner.State, b rewrite.Base) error {
	if err := c.p.txns.Restart(ctx); err != nil {
		return err
	}
	err := cleanerLog{c.p}.SaveState(ctx, state, new(cleaner.State).On(b))
	c.p.ForgetRecords()
	return err
}

// lose refuses the partition. If an operator accepts the loss, it continues with another base instead.
func (c *baseChecker) lose(ctx context.Context, state *cleaner.State, next rewrite.Base, from, to int64, cause error) error {
	p, loss := c.p, backend.Loss{From: from, To: to, Unreadable: true}
	if !recovery.HasConsent(ctx, p.ID) {
		return baseRefusal{at: time.Now(), LossError: recovery.NewLossError(loss, fmt.Errorf(
			"partition %d of topic %s lacks the offsets from %d to %d: %w; restore them from a backup, or give them up with `kafka-gateway topics accept-loss`",
			p.ID.Index, p.At.Name, from, to-1, cause))}
	}
	if err := c.replace(ctx, state, next); err != nil {
		return err
	}
	p.Log.Warn("consumers skip compacted records that are lost, because an operator has accepted that",
		zap.Int64("first", from), zap.Int64("last", to-1), zap.Int64("compacted_records_left", next.Records),
		zap.String("principal", recovery.UseConsent(ctx, p.ID, loss)))
	return cleaner.ErrStale
}

// damage returns the offsets of a part of the base that Iggy cannot read. If an operator accepts their
// loss, it hides them.
func (c *baseChecker) damage(ctx context.Context) (backend.Loss, error) {
	p, state := c.p, c.p.hidden.Compacted.Load()
	if !state.Base().Exists() {
		return backend.Loss{}, nil
	}
	view, err := p.bases.View(ctx, state)
	if err != nil {
		return backend.Loss{}, err
	}
	loss, err := view.Damage(ctx, p.CachedBounds().Start)
	if err != nil || loss.Empty() || !recovery.HasConsent(ctx, p.ID) {
		return loss, err
	}
	next, err := state.Hiding(loss.From, loss.To)
	if err == nil {
		err = cleanerLog{p}.SaveState(ctx, state, next)
	}
	if err != nil {
		return backend.Loss{}, part.NotSent(err)
	}
	p.Log.Warn("consumers skip compacted records that are lost, because an operator has accepted that",
		zap.Int64("first", loss.From), zap.Int64("last", loss.To-1), zap.String("principal", recovery.UseConsent(ctx, p.ID, loss)))
	return loss, nil
}
