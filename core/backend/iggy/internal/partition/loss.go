package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// lossRecovery handles a log that has lost records: it was truncated, or recreated.
//
// Invariant: an offset that a client has seen never gets another record, unless the operator has
// accepted that loss or set iggy.accept_truncation. Until then, every use of the partition fails.
type lossRecovery struct {
	*identity
	bounds        *logBounds
	hidden        *hiddenOffsets
	txns          *txnIndex
	forgetRecords func() // drops what is cached about the log's content

	recreating iolock.Mutex // held while a new incarnation is handled, before logBounds.truncating
}

// handleTruncation handles a log that ends below an offset that it has reached. It acts
// once, however many polls have seen that. Unless the truncation is accepted, it returns
// a backend.ErrStorage, which every use of the partition then gets.
func (r *lossRecovery) handleTruncation(ctx context.Context, before pollStart, end int64) error {
	r.bounds.truncating.Lock()
	defer r.bounds.truncating.Unlock()
	if r.env.cfg.AcceptTruncation || consentFor(ctx, r.id) != nil {
		if err := r.env.checkpointing.Acquire(ctx, 1); err != nil {
			return errors.Join(backend.ErrUnavailable, err)
		}
		defer r.env.checkpointing.Release(1)
	}
	if r.bounds.truncationCount() != before.truncations {
		return errTruncatedMeanwhile
	}
	if err := r.notServed(); err != nil { // the poll may have reached a new topic of the same name
		return err
	}
	r.bounds.checkpoint.observe(before.floor)
	err := r.checkEnd(ctx, end)
	if err == nil {
		err = r.fenceReaders(ctx, end)
	}
	changed := r.txns.observeLoss(end, err)
	if changed {
		r.forgetRecords()
		r.invalidate()
	}
	if changed && err != nil {
		r.env.Log.Error("a partition is not served", zap.Error(err))
	}
	return err
}

// checkEnd compares the log end offset that Iggy reports with the known one. If it is
// lower, checkEnd either returns a backend.ErrStorage or accepts and stores it.
func (r *lossRecovery) checkEnd(ctx context.Context, end int64) error {
	known := r.bounds.knownEnd()
	if end >= known {
		return nil
	}
	loss, fields := backend.Loss{From: end, To: known}, r.fields(zap.Int64("end", end), zap.Int64("had_reached", known))
	switch consent := consentFor(ctx, r.id); {
	case consent != nil:
		consent.usedFor = loss
		r.env.Log.Warn("a partition has lost records; their offsets are reused because an operator has accepted the loss",
			append(fields, zap.String("principal", consent.principal))...)
	case r.env.cfg.AcceptTruncation:
		r.env.Log.Warn("a partition has lost records; their offsets are reused because iggy.accept_truncation is set", fields...)
	default:
		return r.refusal(loss)
	}
	r.bounds.checkpoint.rewind(end)
	r.bounds.checkpoint.saved.Store(end)
	// Nothing that hides offsets may apply to the records that will get them.
	return r.env.Meta.Commit(ctx, slices.Concat(r.hidden.truncate(end), r.txns.invalidation(), []journal.Change{r.endChange(end)}))
}

// lossError is the backend.ErrStorage of a partition whose loss has not been accepted.
type lossError struct {
	error
	loss backend.Loss
}

func (e lossError) Unwrap() error { return e.error }

func (r *lossRecovery) refusal(loss backend.Loss) error {
	name := "TOPIC"
	if t := r.Topic(); t != nil {
		name = t.Info.Name // the name in Iggy may differ
	}
	return lossError{loss: loss, error: fmt.Errorf(
		"%w: partition %d of topic %s ends at offset %d in Iggy but had reached %d: records were lost, or all had expired when Iggy restarted; "+
			"the gateway does not reuse their offsets; run `kafka-gateway topics accept-loss %s --partition %d` to continue at %d, "+
			"or, if all had expired, recreate the topic, because Iggy does not recover from that",
		backend.ErrStorage, r.id.Index, r.at.Name, loss.From, loss.To, name, r.id.Index, loss.From)}
}

// consent is an operator's permission to accept one loss of one partition. It travels in the
// context of AcceptLoss, so no other caller's poll can use it, and it ends with that call.
type consent struct {
	principal string
	usedFor   backend.Loss
}

type consentKey struct{ backend.Partition }

// consentFor returns the unused consent that ctx carries for a partition, or nil.
func consentFor(ctx context.Context, id backend.Partition) *consent {
	if c, ok := ctx.Value(consentKey{id}).(*consent); ok && c.usedFor.Empty() {
		return c
	}
	return nil
}

// PendingLoss implements backend.LossRecovery.
func (l *Logs) PendingLoss(ctx context.Context, id backend.Partition) (backend.Loss, error) {
	p, err := l.Get(ctx, id)
	if err == nil {
		_, err = p.Bounds(ctx)
	}
	if refused, ok := errors.AsType[lossError](err); ok {
		return refused.loss, nil
	}
	return backend.Loss{}, err
}

// AcceptLoss implements backend.LossRecovery. It polls the log, so records that have come back
// since the loss was seen are kept.
func (l *Logs) AcceptLoss(ctx context.Context, id backend.Partition, principal string) (backend.Loss, error) {
	given := &consent{principal: principal}
	ctx = context.WithValue(ctx, consentKey{id}, given)
	p, err := l.Get(ctx, id) // the poll for a first fence may already use the consent
	if err == nil {
		_, err = p.log.probe(ctx)
	}
	if err != nil {
		return backend.Loss{}, err
	}
	return given.usedFor, nil
}

// fenceReaders raises the topic's epoch if clients may have seen offsets at or after end,
// which a truncation is about to give to other records. checkpointing is held.
func (r *lossRecovery) fenceReaders(ctx context.Context, end int64) error {
	if r.bounds.stored().End <= end {
		return nil
	}
	return r.env.Epochs.Raise(ctx, r.env.Meta, r.env.Now(), r.id.Topic)
}

// A native client can remove a topic's last partitions and add them again. The topic keeps its
// id, and a new log may soon be longer than the old one. Only the server's incarnation tells
// them apart, so it is stored with the first fence or log end offset.

// handleRecreation treats a recreated partition as one that has lost all its records. After nil,
// the caller polls again.
func (r *lossRecovery) handleRecreation(ctx context.Context, before pollStart, recreated *driver.Recreated) error {
	r.recreating.Lock()
	defer r.recreating.Unlock()
	if r.env.caps.Incarnations.Incarnation(r.at, r.index) == recreated.Incarnation {
		return nil // another poll has handled it
	}
	switch err := r.handleTruncation(ctx, before, 0); {
	case err != nil && !errors.Is(err, errTruncatedMeanwhile):
		return fmt.Errorf("%w: %w", recreated, err)
	case err == nil:
		return r.switchIncarnation(ctx, recreated.Incarnation)
	}
	return nil
}

// switchIncarnation stores an incarnation before the driver may use it. After an error, the next
// poll finds the partition recreated again. The locks keep a fence or a checkpoint from storing
// the former incarnation afterwards.
func (r *lossRecovery) switchIncarnation(ctx context.Context, incarnation uint64) error {
	r.bounds.truncating.Lock()
	defer r.bounds.truncating.Unlock()
	if err := r.env.checkpointing.Acquire(ctx, 1); err != nil {
		return errors.Join(backend.ErrUnavailable, err)
	}
	defer r.env.checkpointing.Release(1)
	if err := r.env.Meta.Commit(ctx, []journal.Change{r.incarnationChange(incarnation)}); err != nil {
		return notSent(err)
	}
	r.env.caps.Incarnations.SetIncarnation(r.at, r.index, incarnation)
	return nil
}

func (p *identity) storedIncarnation() uint64 {
	return uint64(p.storedNumber(metastore.KeyIncarnation, "incarnation"))
}

func (p *identity) loadIncarnation() {
	if incarnations := p.env.caps.Incarnations; incarnations != nil && p.storedIncarnation() != 0 {
		incarnations.SetIncarnation(p.at, p.index, p.storedIncarnation())
	}
}

func (p *identity) incarnationChange(incarnation uint64) journal.Change {
	return metastore.SetNumber(p.key(metastore.KeyIncarnation), int64(incarnation))
}

// unsavedIncarnation returns the change that stores the incarnation, if the journal has none.
func (p *identity) unsavedIncarnation() []journal.Change {
	if p.env.caps.Incarnations == nil || p.storedIncarnation() != 0 {
		return nil
	}
	return []journal.Change{p.incarnationChange(p.env.caps.Incarnations.Incarnation(p.at, p.index))}
}
