package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/transactions/host/internal/state"
	"github.com/iggykafka/gateway/internal/transactions/producerid"
)

// This file serves the transaction requests. Each transactional ID has an entry with a lock and an
// immutable state, which is nil for an unknown ID. A request computes the next state, and
// h.transition saves it. Offsets that are committed in a transaction are "pending" until it ends,
// and h.pending indexes them by group.

// Init implements transaction.Coordinator.
func (h *Host) Init(ctx context.Context, r transaction.InitRequest) (transaction.Producer, transaction.Code) {
	if validID(r.ID) && (r.Timeout <= 0 || r.Timeout > h.cfg.MaxTimeout) {
		h.log.Warn("a producer's transaction.timeout.ms is not positive, or exceeds transactions.max_timeout; change one of them",
			zap.String("transactional_id", r.ID), zap.Duration("timeout", r.Timeout), zap.Duration("max_timeout", h.cfg.MaxTimeout))
		return transaction.NoProducer(), transaction.InvalidTransactionTimeout
	}
	producer := transaction.NoProducer()
	code := h.withEntry(ctx, r.ID, func(ctx context.Context, e *entry) transaction.Code {
		if e.state.Load() == nil { // a new ID; at transactions.max_ids, an idle one must expire first
			if code := h.evictIdle(ctx, e); code != transaction.None {
				return code
			}
		}
		for {
			s := e.state.Load()
			env, err := h.initEnv(ctx, s)
			if err != nil {
				return h.unavailable(ctx, e, err)
			}
			next, code := s.Init(env, r)
			if next == s {
				return code
			}
			if transitionCode := h.transition(ctx, e, next); transitionCode != transaction.None {
				return transitionCode
			}
			if code == transaction.None {
				producer = next.Producer
				return code
			}
			// s.Init has aborted an ongoing transaction. Call it again, so that the client need not retry.
		}
	})
	return producer, code
}

// Add implements transaction.Coordinator.
func (h *Host) Add(ctx context.Context, r transaction.AddRequest) transaction.Code {
	return h.withEntry(ctx, r.ID, func(ctx context.Context, e *entry) transaction.Code {
		next, code := e.state.Load().Add(time.Now(), r)
		if code != transaction.None {
			return code
		}
		// After a failover, a partition may have an open transaction of this producer that the
		// coordinator does not know (an orphan). It must not become part of this transaction.
		if err := h.endOrphansBeforeAdd(ctx, e, r); err != nil {
			return h.unavailable(ctx, e, err)
		}
		return h.transition(ctx, e, next)
	})
}

// Verify implements transaction.Coordinator.
func (h *Host) Verify(ctx context.Context, id string, p transaction.Producer, partitions []transaction.Partition) []transaction.Code {
	var s *state.State
	code := h.withEntry(ctx, id, func(_ context.Context, e *entry) transaction.Code {
		s = e.state.Load()
		return s.Check(p)
	})
	codes := make([]transaction.Code, len(partitions))
	for i, partition := range partitions {
		codes[i] = code
		if code == transaction.None && !s.Has(partition) {
			codes[i] = transaction.TransactionAbortable
		}
	}
	return codes
}

// CommitOffsets implements transaction.Coordinator.
func (h *Host) CommitOffsets(ctx context.Context, r transaction.OffsetsRequest) transaction.Code {
	return h.withEntry(ctx, r.ID, func(ctx context.Context, e *entry) transaction.Code {
		s := e.state.Load()
		if code := s.Check(r.Producer); code != transaction.None {
			return code
		}
		partitions := lists.Map(r.Offsets, func(o transaction.Offset) transaction.Partition { return o.Partition })
		committed, err := h.fetchCommitted(ctx, r.Group, partitions)
		if err != nil {
			return h.unavailable(ctx, e, err)
		}
		next, code := s.CommitOffsets(time.Now(), r, committed)
		if code != transaction.None {
			return code
		}
		// Transactions survive a restart, but groups that the previous run did not save do not. Another
		// consumer may then have read the same records, so committing these offsets could process
		// them twice.
		check, needed := h.newInputCheck(e, r, next)
		if needed {
			if err := check.run(ctx, committed); err != nil {
				check.noteRefusal(ctx)
				h.warn(ctx, "refusing offsets that may be stale; the application must abort the transaction", e, err)
				return transaction.UnknownMemberID
			}
		}
		if code := h.admitOffsets(ctx, e, next, r.Group); code != transaction.None {
			return code
		}
		// Mark the offsets as pending before the membership check, so that a consumer that takes over
		// the partitions after the check waits for them.
		h.pending.replace(e.id, s, next)
		if r.CheckMember != nil {
			code = r.CheckMember(ctx)
		}
		if code == transaction.None {
			code = h.transition(ctx, e, next)
		}
		if e.state.Load() != next { // the offsets were refused, so they are no longer pending
			h.pending.replace(e.id, next, s)
		} else if needed {
			check.noteAcceptance()
		}
		return code
	})
}

// admitOffsets checks in advance that the store has capacity for a group's pending offsets, which it
// must store when the transaction commits.
func (h *Host) admitOffsets(ctx context.Context, e *entry, s *state.State, group string) transaction.Code {
	g, _ := s.Group(group)
	switch err := h.store.AdmitOffsets(ctx, group, lists.Map(g.Offsets, toCommitted)); {
	case errors.Is(err, ErrOffsetLimit):
		return h.overLimit(ctx, e, fmt.Errorf("%w: %w", errSharedLimit, err))
	case err != nil:
		return h.unavailable(ctx, e, err)
	}
	return transaction.None
}

// DropPending implements transaction.Coordinator.
func (h *Host) DropPending(ctx context.Context, group string, partitions []transaction.Partition) (dropped bool, _ transaction.Code) {
	if !h.loaded.Load() {
		return false, transaction.CoordinatorLoadInProgress
	}
	requested := make(map[transaction.Partition]bool, len(partitions))
	for _, p := range partitions {
		requested[p] = true
	}
	for _, id := range h.pending.transactionalIDs(group) {
		code := h.withEntry(ctx, id, func(ctx context.Context, e *entry) transaction.Code {
			s := e.state.Load()
			next := s.DropOffsets(group, func(p transaction.Partition) bool { return partitions == nil || requested[p] })
			dropped = dropped || next != s
			return h.transition(ctx, e, next)
		})
		if code != transaction.None {
			return dropped, transaction.CoordinatorNotAvailable
		}
	}
	return dropped, transaction.None
}

// End implements transaction.Coordinator.
func (h *Host) End(ctx context.Context, r transaction.EndRequest) (transaction.Producer, transaction.Code) {
	producer := transaction.NoProducer()
	code := h.withEntry(ctx, r.ID, func(ctx context.Context, e *entry) transaction.Code {
		s := e.state.Load()
		if s == nil {
			return h.refuseUnknownProducer(e, r.Commit) // before transitionEnv allocates a producer ID
		}
		// librdkafka sends an abort even if a limit kept the transaction from beginning (e.hitLimit).
		// There is nothing to abort, so report success.
		if e.hitLimit && !r.Commit && !r.BumpEpoch && !s.Open() && r.Producer == s.Producer {
			producer = s.Producer
			return transaction.None
		}
		env, err := h.transitionEnv(ctx, s)
		if err != nil {
			return h.unavailable(ctx, e, err)
		}
		next, code := s.End(env, r)
		if code == transaction.InvalidProducerIDMapping {
			return h.refuseUnknownProducer(e, r.Commit)
		}
		if code = cmp.Or(code, h.transition(ctx, e, next)); code == transaction.None {
			producer = next.NextProducer()
		}
		return code
	})
	return producer, code
}

// Describe implements transaction.Coordinator.
func (h *Host) Describe(_ context.Context, id string) (transaction.Description, transaction.Code) {
	if !h.loaded.Load() {
		return transaction.Description{}, transaction.CoordinatorLoadInProgress
	}
	if s := h.table.state(id); s != nil {
		return s.Describe(id), transaction.None
	}
	return transaction.Description{}, transaction.TransactionalIDNotFound
}

// List implements transaction.Coordinator.
func (h *Host) List(context.Context) ([]transaction.Description, transaction.Code) {
	if !h.loaded.Load() {
		return nil, transaction.CoordinatorLoadInProgress
	}
	entries := h.table.all()
	slices.SortFunc(entries, func(a, b *entry) int { return cmp.Compare(a.id, b.id) })
	list := make([]transaction.Description, 0, len(entries))
	for _, e := range entries {
		if s := e.state.Load(); s != nil {
			list = append(list, s.Describe(e.id))
		}
	}
	return list, transaction.None
}

// Pending implements transaction.Coordinator.
func (h *Host) Pending(group string) (map[transaction.Partition]bool, transaction.Code) {
	if !h.loaded.Load() {
		return nil, transaction.CoordinatorLoadInProgress
	}
	// The argument false includes all open transactions, not only those loaded at startup.
	return h.pending.partitions(group, false), transaction.None
}

// loggedIDPrefix is how many bytes the log shows of an ID that is too long.
const loggedIDPrefix = 64

func validID(id string) bool { return id != "" && len(id) <= MaxIDLength }

// withEntry does the work that all requests share. It validates the ID, locks its entry, finishes any
// outstanding save, tries to complete a transaction whose outcome is decided, and then calls request
// with the locked entry.
func (h *Host) withEntry(ctx context.Context, id string, request func(context.Context, *entry) transaction.Code) transaction.Code {
	switch {
	case id == "":
		return transaction.InvalidRequest
	case len(id) > MaxIDLength:
		h.log.Warn("a transactional ID exceeds the maximum length; shorten the producer's transactional.id",
			zap.String("prefix", id[:loggedIDPrefix]), zap.Int("bytes", len(id)), zap.Int("max_bytes", MaxIDLength))
		return transaction.InvalidRequest
	case !h.loaded.Load():
		if err := h.recoveryError.Load(); err != nil {
			cause.Note(ctx, *err)
		}
		return transaction.CoordinatorLoadInProgress
	case h.ctx.Err() != nil:
		return transaction.CoordinatorNotAvailable
	}
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	e, err := h.table.lock(ctx, id)
	if err != nil {
		return transaction.ConcurrentTransactions
	}
	defer h.scheduleAndUnlock(e)
	if code := h.finishOutstanding(ctx, e); code != transaction.None {
		return code
	}
	code := request(ctx, e)
	if code == transaction.InvalidProducerIDMapping && e.state.Load() == nil {
		h.log.Warn("a producer uses an unknown transactional ID, which may have been idle for transactions.id_expiration, "+
			"or have expired early at transactions.max_ids; the application must create a new producer",
			zap.String("transactional_id", id), zap.Duration("id_expiration", h.cfg.IDExpiration))
	}
	return code
}

// transitionEnv returns the current time and, if the ID is new or its epochs are exhausted, a new
// producer ID. A state transition that may bump the epoch needs these.
func (h *Host) transitionEnv(ctx context.Context, s *state.State) (env state.Env, err error) {
	if s.NeedsProducerID() {
		env.NewProducerID, err = h.store.NewProducerID(ctx)
		h.countsFromZero.Store(err == nil && producerid.FromZero(env.NewProducerID))
	}
	env.Now = time.Now()
	return env, err
}

// initEnv is transitionEnv for Init. It replaces a producer ID that an earlier release has counted
// from 0, because a client of another cluster may hold it too. A store that still counts from 0 has
// no better one.
func (h *Host) initEnv(ctx context.Context, s *state.State) (state.Env, error) {
	if s == nil || !producerid.FromZero(s.Producer.ID) || h.countsFromZero.Load() {
		return h.transitionEnv(ctx, s)
	}
	env, err := h.transitionEnv(ctx, nil)
	env.Renumber = !producerid.FromZero(env.NewProducerID)
	return env, err
}

// unavailable logs a storage error and returns its code.
func (h *Host) unavailable(ctx context.Context, e *entry, err error) transaction.Code {
	cause.Note(ctx, err)
	h.warn(ctx, "transaction request failed in the store; the client gets a retriable error", e, err)
	return transaction.CoordinatorNotAvailable
}

// overLimit logs the limit that a request exceeds and returns its code.
func (h *Host) overLimit(ctx context.Context, e *entry, err error) transaction.Code {
	e.hitLimit = true
	if errors.Is(err, errSharedLimit) { // a limit on all transactions together, so a retry may succeed
		cause.Note(ctx, err)
		h.warn(ctx, "transaction request exceeds a limit; the client gets a retriable error", e, err)
		return transaction.CoordinatorNotAvailable
	}
	h.warn(ctx, "transaction exceeds a limit; the application must abort it", e, err)
	return transaction.PolicyViolation
}

// warn logs an error, unless ctx was cancelled because the client has left or the host has stopped.
func (h *Host) warn(ctx context.Context, message string, e *entry, err error) {
	if ctx.Err() != context.Canceled {
		h.log.Warn(message, zap.String("transactional_id", e.id), zap.Error(err))
	}
}
