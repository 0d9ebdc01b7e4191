package host

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/transactions/host/internal/state"
)

// This file protects exactly-once processing when the gateway restarts and loses its groups, as it
// does with the memory group coordinator, and once when a persistent coordinator replaces that one.
//
// A consume-transform-produce application reads records (its "input"), writes results in a
// transaction, and commits the input's offsets in that same transaction. Suppose that:
//
//  1. Instance A reads offsets 0 to 9 of a partition, and begins a transaction.
//  2. The gateway restarts. The transaction survives, but the group does not.
//  3. Instance B joins the new group, is assigned the partition, and also reads offsets 0 to 9.
//
// If both transactions committed, those records would be processed twice. The usual check of the
// group's generation is not enough: TxnOffsetCommit may name no group member, or one that has since
// rejoined. Nor need the transaction be open at the restart, because clients begin one without telling
// the coordinator. So the request is refused if its consumer may have read the input before the restart.
// The application then aborts, and rewinds its consumer.
//
// Refusals must be rare, however. Spring Kafka takes another producer from a pool for each attempt, and skips a record
// after ten attempts. Other frameworks exit at the first refusal. So a refusal needs evidence, namely that the
// partition had uncommitted records at the restart. And after an abort, the host trusts the consumer that has rewound,
// whichever producer it uses next.
//
// A consumer does not notice the restart at once. It keeps fetching until it is told that its group does not know it.
// It then rejoins, and reads the same records again from the committed offset. If the application keeps its transaction
// open meanwhile, the transaction has the results twice, and yet names a valid member. So the records that arrive until
// a group's last consumer has been told count as old input too.
//
// This file makes the decision (inputCheck), and follows each producer's history (producerInput). evidence.go keeps what
// is known about consumers and partitions, and snapshots.go notes where the partitions ended.

var (
	errOpenAtRestart = errors.New("the transaction was open when the gateway restarted and lost its groups")
	errOldInput      = errors.New("the consumer may have read these records before it learned that the gateway restarted and lost its groups")
	errTwoConsumers  = errors.New("a partition has had two consumers since the gateway restarted and lost its groups")
)

// inputStatus is what a producer's own history says about its input. The values go from the safest to the least safe,
// and the code relies on that order.
//
// Offsets that TxnOffsetCommit added before the restart (which are "pending" until the transaction
// ends) may still commit. They passed the generation check then, and consumers that require stable
// offsets (KIP-447) have been waiting for them since.
type inputStatus int8

const (
	// inputAfterRestart means that the producer has been initialized since the restart. An application
	// that starts must not be refused.
	inputAfterRestart inputStatus = iota
	// inputRewound means that the producer has aborted, so its consumer has rewound, but the host does not know which
	// member that is. It assumes the next member that the producer names, because a classic member rejoins under a new
	// ID.
	inputRewound
	// inputUnknown means that the producer is older than the restart. The evidence about its consumer decides.
	inputUnknown
	// inputBeforeRestart means that the ongoing transaction was already open at the restart.
	inputBeforeRestart
)

// producerInput is an entry's part of this check.
type producerInput struct {
	status inputStatus
	// accepted is set once the producer has had offsets accepted since the restart.
	accepted bool
	// refused holds the consumers that will rewind when the ongoing transaction aborts.
	refused []consumerKey
	// refusedMember is set if the refused request named a current member of its group.
	refusedMember bool
}

// loadedInput returns the value for a transaction state that was loaded from the store.
func loadedInput(s *state.State) producerInput {
	if s.Phase == transaction.Ongoing {
		return producerInput{status: inputBeforeRestart}
	}
	return producerInput{status: inputUnknown}
}

// advance follows the transactional ID to the state next, which is nil if the ID is removed. It returns
// the consumers that have rewound.
func (in *producerInput) advance(next *state.State) (rewound []consumerKey) {
	switch {
	case next == nil, next.Phase == transaction.Empty:
		in.status, rewound = inputAfterRestart, in.refused
	case next.Phase == transaction.PrepareAbort && in.refusedMember:
		// The member that rewinds is known, and the caller trusts it. With inputRewound, the next member to use this
		// producer would be trusted too, although in a pool that may be one that has not rewound.
		in.status, rewound = min(in.status, inputUnknown), in.refused
	case next.Phase == transaction.PrepareAbort:
		in.status, rewound = min(in.status, inputRewound), in.refused
	case next.Phase == transaction.PrepareCommit:
		// The old transaction is over, but the application may have buffered more old input.
		in.status = min(in.status, inputUnknown)
	default:
		return nil
	}
	in.refused, in.refusedMember = nil, false
	return rewound
}

// inputCheck is the check of one TxnOffsetCommit request. The producer's entry must be locked.
type inputCheck struct {
	request  transaction.OffsetsRequest
	producer *producerInput
	evidence *evidence
	pending  *pendingOffsets
	// began is the start of the transaction.
	began time.Time
	// late is set once the restart is longer ago than any transaction may take.
	late bool
}

// newInputCheck returns the check of a request that leads to the state next. It returns false if none is needed.
func (h *Host) newInputCheck(e *entry, r transaction.OffsetsRequest, next *state.State) (inputCheck, bool) {
	v := h.evidence.Load()
	if v == nil { // no producer is older than the restart
		return inputCheck{}, false
	}
	// VolatileGroup means that this restart has lost the groups. Otherwise they have been saved since SavedSince, but a
	// transaction that is older than that has outlived an earlier restart, which did lose them. In that second case
	// there are no snapshots, so every partition counts as having had uncommitted records.
	groupsWereLost := r.VolatileGroup || v.openBefore(r.SavedSince)
	if !groupsWereLost {
		return inputCheck{}, false
	}
	return inputCheck{
		request: r, producer: &e.input, evidence: v, pending: &h.pending,
		began: next.Started, late: time.Since(h.started) >= h.cfg.MaxTimeout,
	}, true
}

// run returns an error if the offsets may be for input from before the restart, or conflict with such
// offsets. committed holds the group's committed offsets for the request's partitions.
func (c inputCheck) run(ctx context.Context, committed map[transaction.Partition]state.Committed) error {
	if c.producer.status == inputBeforeRestart {
		return errOpenAtRestart
	}
	group := c.request.Group
	const onlyLoaded = true // only the transactions that were loaded at startup
	pendingAtRestart := c.pending.partitions(group, onlyLoaded)
	pending := c.pending.partitions(group, !onlyLoaded)
	var conflict error
	for _, o := range c.request.Offsets {
		if pendingAtRestart[o.Partition] { // this consumer may have read the same records
			return errTwoConsumers
		}
		sent := c.sending(o)
		// The loop goes on after a conflict, so that settleOverlap sees every partition. Otherwise each overlap would
		// cost a refusal of its own.
		overlapped := c.evidence.settleOverlap(group, o.Partition, sent, committed[o.Partition], pending[o.Partition])
		if overlapped {
			conflict = errTwoConsumers
		}
		switch {
		case conflict != nil, sent.trusted, !c.evidence.hadInput(ctx, group, o.Partition, sent):
			// The request is refused already, or this offset is not for old input.
		case !c.late:
			conflict = errOldInput
		case pending[o.Partition], c.evidence.sinceRestart(committed[o.Partition]):
			// Long after the restart, old input is refused only if the partition has had an offset since.
			conflict = errTwoConsumers
		}
	}
	return conflict
}

// sending describes one offset of the request. Its consumer is trusted in three cases:
//
//   - The producer's status is inputAfterRestart or inputRewound. Not every abort leads to the latter (see advance),
//     and it lasts only until a member's offsets are accepted (see noteAcceptance).
//   - The restart is long ago, and the producer has had offsets accepted since.
//   - The evidence trusted the consumer itself when the transaction began.
func (c inputCheck) sending(o transaction.Offset) sending {
	consumer := c.evidence.consumerOf(c.request, o.Partition)
	trusted := c.producer.status <= inputRewound || c.late && c.producer.accepted || c.evidence.trusts(consumer, c.began)
	return sending{consumer: consumer, member: c.request.MemberID != "", offset: o.Offset, began: c.began, trusted: trusted}
}

// noteRefusal records whose input the producer's abort will discard. A member that the group does not
// know is left out, because it goes on reading partitions that it has lost.
func (c inputCheck) noteRefusal(ctx context.Context) {
	r := c.request
	if r.CheckMember != nil && r.CheckMember(ctx) != transaction.None {
		return
	}
	consumers := lists.Map(r.Offsets, func(o transaction.Offset) consumerKey { return c.evidence.consumerOf(r, o.Partition) })
	c.producer.refused, c.producer.refusedMember = lists.Distinct(consumers), r.MemberID != ""
}

// noteAcceptance records offsets that have become pending. A member that passed only because these
// partitions had no old input is not trusted yet, because its other partitions may have some.
func (c inputCheck) noteAcceptance() {
	c.producer.accepted = true
	isMember := c.request.MemberID != ""
	for _, o := range c.request.Offsets {
		sent := c.sending(o)
		c.evidence.record(c.request.Group, o.Partition, sent)
		if isMember && sent.trusted {
			c.evidence.trust(sent.consumer, c.began)
		}
	}
	// This member is taken for the one that has rewound, and is now trusted by its ID. The producer's abort says nothing
	// about any other member.
	if isMember && c.producer.status == inputRewound {
		c.producer.status = inputUnknown
	}
}
