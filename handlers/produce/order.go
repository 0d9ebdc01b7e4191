package produce

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/requests"
)

// Producer ordering
//
// An idempotent producer numbers its records for each partition, and keeps several batches in
// flight. The store checks that a batch continues the producer's sequence, but only once it knows
// the producer: from an unknown producer it accepts any first sequence. Suppose that a new producer
// sends batches A and B. A gets a retriable error, and B is stored. The retry of A is now out of
// order forever, and librdkafka reports it as delivered. The records are silently lost. Here, a
// "refused" batch is one that got a retriable error, so its producer will send it again. The code
// in this file, refusals.go and overlap.go maintains these invariants:
//
//  1. No batch overtakes a refused batch of the same producer, epoch and partition, whether
//     the store, the handler or middleware refused it.
//  2. A batch that is out of order only because it follows a refused batch gets a retriable
//     error too, NOT_ENOUGH_REPLICAS. After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka bumps its
//     epoch for all partitions, and every batch whose outcome it does not know is then stored
//     twice.
//  3. A batch that will not be sent again does not block the producer. When a transactional
//     batch gets a non-retriable error, librdkafka and Sarama abort the transaction and
//     continue with the next sequence, so the partition must accept that gap. A producer that
//     repeats a later batch without retrying the refused one has also given up, and gets the real
//     error.
//  4. A batch that got a non-retriable error is not stored later from a connection that its
//     producer has abandoned; see copies.go.
//
// The state is the refusals table, which despite its name also covers permanent failures. For each
// principal, topic, partition and producer with a failed batch, it holds the lowest batch that must
// be retried and the sequences of the latest transactional batches that failed permanently. A
// producer without errors has no entry. The principal is part of the key because a batch can be
// refused before it is authorized, and one client must not be able to block another's producer.
//
// A request takes these steps:
//
//  1. If there is middleware, order.observe runs outside it and saves the batches as the
//     client sent them. Middleware can refuse a batch without calling the handler, or pass the
//     handler another topic name or principal.
//  2. After validation, order.enforce fails each batch that comes after a refused one, unless
//     the partition knows the producer and so checks the sequence itself. It also tells the
//     store which gap a new transaction may skip.
//  3. The store appends the batches. Once it has queued them, the connection's next request
//     may start, before the results are known. The table cannot yet protect that request's
//     batches, so they are marked as backend.Append.Follows, and the store fails them if it
//     still does not know the producer; see overlap.go.
//  4. In request order, order.recordResults records the results in the table, and replaces the error of
//     each batch that must wait. It runs in the handler, and again in observe on the response
//     that the client will get.
//
// The table is in memory and local to one gateway. If the partition moves, another gateway may
// store the retry without this one seeing it; failedBatches.retriedElsewhere detects that. The
// table is also bounded. If a refusal does not fit, the connection is closed, which drops the
// requests in flight and makes the producer send them again in order.
//
// The rejected alternative is to require that an unknown producer starts at sequence 0, which
// needs no table. But a partition also forgets producers, for example after
// producer.id_expiration, and such a producer correctly continues with a later sequence.
// Failing its batch would cause the duplicates that invariant 2 prevents. Closing the connection
// after every retriable error would keep the order too, but it hides the error code and fails
// the requests for all other partitions, so it is only the fallback for a full table.

// errTooManyRefusals closes a connection if the refusals table is full. Closing it also keeps the
// batches in order, because the requests in flight are dropped and the producer sends them again.
var errTooManyRefusals = errors.New("too many producers have refused batches to retry")

// sentBatch describes one batch of an idempotent producer in a request: its topic, its producer and
// partition (key), and its sequence numbers (span).
type sentBatch struct {
	topic   string
	topicID [16]byte
	key     sequenceKey
	span
	transactional bool
}

func spanOf(b record.Batch) span { return span{b.ProducerEpoch, b.BaseSequence, b.LastSequence()} }

// order keeps a producer's later batches from being stored before an earlier batch that the
// producer has to retry.
type order struct {
	refusals *refusals
	logs     backend.Logs
}

// scope hashes a principal and a topic into one number, which this file calls a scope. With a
// partition and a producer ID, it forms a key of the refusals table.
func (o order) scope(principal security.Principal, topic string, topicID [16]byte) uint64 {
	type scope struct {
		principal security.Principal
		topic     string
		topicID   [16]byte
	}
	return maphash.Comparable(o.refusals.seed, scope{principal, topic, topicID})
}

// batches lists the batches of idempotent producers in a request.
func (o order) batches(principal security.Principal, req *kmsg.ProduceRequest) []sentBatch {
	var all []sentBatch
	for i := range req.Topics {
		t := &req.Topics[i]
		scope := o.scope(principal, t.Topic, t.TopicID)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			// Only the batches of idempotent producers have a producer ID and a sequence number.
			if b, _, err := record.Parse(p.Records); err == nil && b.ProducerID >= 0 && b.BaseSequence >= 0 {
				all = append(all, sentBatch{t.Topic, t.TopicID, sequenceKey{scope, p.Partition, b.ProducerID}, spanOf(b), b.Transactional()})
			}
		}
	}
	return all
}

// originalBatchesKey is the context key for the batches as the client sent them.
type originalBatchesKey struct{}

// originalBatches returns the batches as the client sent them, which observe has saved in the
// context. It returns nil if there is no middleware.
func originalBatches(ctx context.Context) []sentBatch {
	batches, _ := ctx.Value(originalBatchesKey{}).([]sentBatch)
	return batches
}

// observe runs around all middleware. It saves the request's original batches, and afterwards
// records the results that the client will see. Without it, the table would miss a batch that
// middleware refuses.
func (o order) observe(
	ctx context.Context, call handler.Call, req *kmsg.ProduceRequest, next handler.Handler,
) (kmsg.Response, error) {
	batches := o.batches(call.Principal, req) // before middleware changes the request
	// If the producer has an entry in the table, a successful response must be recorded too,
	// because a stored batch may clear the entry.
	hasRefusals := func() bool {
		return slices.ContainsFunc(batches, func(b sentBatch) bool { return o.refusals.has(b.key.producerID) })
	}
	if len(batches) > 0 {
		ctx = context.WithValue(ctx, originalBatchesKey{}, batches)
	}
	resp, err := next.Handle(ctx, call, req)
	call.AwaitTurn() // wait for the connection's earlier requests, to record results in request order
	if produced, ok := resp.(*kmsg.ProduceResponse); ok && produced != nil && err == nil && (hasErrors(produced) || hasRefusals()) {
		err = o.recordResults(ctx, batches, produced)
	}
	return resp, err
}

// recordResults records the result of each batch in the refusals table. If a batch is out of order
// only because an earlier one must be retried, recordResults changes its error in resp to the
// retriable NOT_ENOUGH_REPLICAS. It returns an error, which closes the connection, if the table is
// full.
func (o order) recordResults(ctx context.Context, batches []sentBatch, resp *kmsg.ProduceResponse) error {
	type partition struct {
		topic   string
		topicID [16]byte
		index   int32
	}
	batchOf := make(map[partition]*sentBatch, len(batches)) // if a partition repeats, its last batch wins
	for i := range batches {
		b := &batches[i]
		batchOf[partition{b.topic, b.topicID, b.key.partition}] = b
	}
	var err error
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			b := batchOf[partition{t.Topic, t.TopicID, p.Partition}]
			if b == nil {
				continue
			}
			if p.ErrorCode == kerr.OutOfOrderSequenceNumber.Code && o.postpone(b) {
				p.ErrorCode, p.ErrorMessage = kerr.NotEnoughReplicas.Code, kmsg.StringPtr(problem.AwaitsEarlierBatch)
			}
			if !o.recordResult(b, p.ErrorCode, requests.ConnectionOf(ctx)) {
				// handler.Refusal is unrelated to the table. It makes the server log the error at
				// debug level only.
				err = &handler.Refusal{Err: errTooManyRefusals}
			}
		}
	}
	return err
}

// recordLeaderTerms runs after recordResults. For each refused batch, it records the partition's
// leader epoch (its "term"), so that a later change of leader can be detected. e.term is 0 unless
// several gateways are active.
func (o order) recordLeaderTerms(principal security.Principal, entries []entry) {
	for i := range entries {
		if e := &entries[i]; e.term != 0 && e.batch.ProducerID >= 0 && retriable(e.code) {
			key := sequenceKey{o.scope(principal, e.topic.Topic, e.topic.TopicID), e.index, e.batch.ProducerID}
			o.refusals.update(key, func(f *failedBatches) {
				if f.firstRefused.span == spanOf(e.batch) {
					f.term = e.term
				}
			})
		}
	}
}

// postpone reports whether an out-of-order batch should get a retriable error, because it must wait
// for the retry of an earlier one. It returns true only once for each batch: a producer that
// repeats the batch without retrying the earlier one has given up on that one (invariant 3).
func (o order) postpone(b *sentBatch) (postponed bool) {
	o.refusals.update(b.key, func(f *failedBatches) { postponed = f.postpone(b.span) })
	return postponed
}

// recordResult records a batch's error code in the table. It returns false if the batch will be
// sent again, in this epoch or the next, and the table has no space to remember that.
func (o order) recordResult(b *sentBatch, code int16, on requests.Connection) bool {
	recorded := o.refusals.update(b.key, func(f *failedBatches) {
		switch {
		case code == 0:
			f.markStored(b.span)
		case retriable(code):
			f.mustRetry(b.span, time.Now())
		default:
			// The error is permanent, so stop waiting for a retry of this batch. If the batch is
			// transactional, the producer's next transaction may skip its sequences.
			f.abandon(b.span)
			f.markRejected(b.span, on, time.Now())
			if b.transactional && !slices.Contains(producerErrors, code) {
				f.markSkippable(b.span, time.Now())
			}
		}
	})
	willBeResent := retriable(code) || code == kerr.OutOfOrderSequenceNumber.Code
	return recorded || !willBeResent
}

// producerErrors are the error codes that concern a producer's state, and not the contents of its
// batch. A later transaction may not skip the sequences of a batch that failed with one of them.
var producerErrors = []int16{
	kerr.OutOfOrderSequenceNumber.Code, kerr.DuplicateSequenceNumber.Code, kerr.UnknownProducerID.Code,
	kerr.InvalidProducerEpoch.Code, kerr.ProducerFenced.Code, kerr.InvalidProducerIDMapping.Code,
}

func hasErrors(resp *kmsg.ProduceResponse) bool {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			if t.Partitions[i].ErrorCode != 0 {
				return true
			}
		}
	}
	return false
}

// retriable reports whether at least one Kafka client retries a batch after this error code.
func retriable(code int16) bool {
	return kerr.IsRetriable(kerr.ErrorForCode(code)) || code == kerr.ConcurrentTransactions.Code
}

// hasRefusals reports whether any valid batch of the request comes from a producer that is in the
// refusals table.
func (o order) hasRefusals(entries []entry) bool {
	for i := range entries {
		if e := &entries[i]; e.code == 0 && o.refusals.has(e.batch.ProducerID) {
			return true
		}
	}
	return false
}

// enforce is step 2 at the top of this file. entries are the partitions of the request. It fails
// each valid batch that would overtake a refused one. It also sets entry.follows if the producer's
// previous batch is still in progress, and entry.skipped if the batch may skip the sequences of
// batches that failed permanently. txns is nil if transactions are disabled. It is then never used,
// because all transactional batches have already failed validation. An error closes the connection.
func (o order) enforce(ctx context.Context, call handler.Call, req *kmsg.ProduceRequest, txns transaction.Describer, entries []entry) error {
	anyRefusals := o.hasRefusals(entries)
	if !anyRefusals && call.Overlap == nil {
		return nil
	}
	renamed := o.originalScopes(ctx, call.Principal, req)
	for i := range entries {
		e := &entries[i]
		if e.code != 0 || e.batch.ProducerID < 0 {
			continue
		}
		// Look the batch up under its current principal and topic, and under those that the client
		// sent, if middleware has changed them.
		keyIn := func(scope uint64) sequenceKey { return sequenceKey{scope, e.index, e.batch.ProducerID} }
		scopes := append([]uint64{o.scope(call.Principal, e.topic.Topic, e.topic.TopicID)},
			renamed[renamedBatchID{e.index, e.batch.ProducerID, spanOf(e.batch)}]...)
		connectionAbandoned := func(scope uint64) bool { // invariant 4
			return o.refusals.get(keyIn(scope)).rejected.rulesOut(e.batch.ProducerEpoch, requests.ConnectionOf(ctx))
		}
		if anyRefusals && slices.ContainsFunc(scopes, connectionAbandoned) {
			return &handler.Refusal{Err: errSuperseded}
		}
		// call.Overlap is nil unless several requests of the connection may be in progress. Its
		// Claimed method reports whether an earlier, unfinished request has the batch that directly
		// precedes this one.
		e.follows = call.Overlap != nil && slices.ContainsFunc(scopes, func(scope uint64) bool {
			return call.Overlap.Claimed(o.claim(keyIn(scope), e.batch.ProducerEpoch, e.batch.BaseSequence))
		})
		// If the previous batch is still in progress, it may be the very retry that the table is
		// waiting for. So skip the table in that case, and let the store decide.
		for _, scope := range scopes {
			if anyRefusals && !e.follows && e.code == 0 {
				o.enforceKey(ctx, req, txns, keyIn(scope), e)
			}
		}
	}
	return nil
}

// renamedBatchID is what identifies a batch after middleware has changed its topic or principal.
type renamedBatchID struct {
	partition  int32
	producerID int64
	span
}

// originalScopes returns the scopes under which the client sent the batches that middleware has
// renamed.
func (o order) originalScopes(ctx context.Context, principal security.Principal, req *kmsg.ProduceRequest) map[renamedBatchID][]uint64 {
	batches := originalBatches(ctx)
	if len(batches) == 0 {
		return nil
	}
	present := make(map[uint64]bool, len(req.Topics))
	for i := range req.Topics {
		present[o.scope(principal, req.Topics[i].Topic, req.Topics[i].TopicID)] = true
	}
	scopes := map[renamedBatchID][]uint64{}
	for _, b := range batches {
		// Middleware has renamed a batch if its original scope is no longer in the request. Batches
		// for different topics can have the same renamedBatchID, although that is rare, so an ID
		// has a list of scopes. The length of that list is limited, to bound the work for one
		// request.
		id := renamedBatchID{b.key.partition, b.key.producerID, b.span}
		if !present[b.key.scope] && len(scopes[id]) < maxOriginalScopes {
			scopes[id] = append(scopes[id], b.key.scope)
		}
	}
	return scopes
}

// maxOriginalScopes limits how many original topics are considered for one renamed batch.
const maxOriginalScopes = 64

// enforceKey checks one batch against the table's entry for key. It either fails the batch, lets it
// skip the sequences that failed in an earlier transaction, or leaves it unchanged.
func (o order) enforceKey(ctx context.Context, req *kmsg.ProduceRequest, txns transaction.Describer, key sequenceKey, e *entry) {
	// f.firstRefused is the lowest batch that the producer must retry. f.skippable is the range of
	// sequences of its latest transactional batches that failed permanently.
	f, batch := o.refusals.get(key), spanOf(e.batch)
	// ofEarlierTransaction reports whether the failure r happened before the producer's current
	// transaction began.
	ofEarlierTransaction := func(r refusal) bool { return e.batch.Transactional() && beganAfter(ctx, req, txns, r.at) }
	if f.firstRefused.exists() && batch.after(f.firstRefused.span) && !f.retriedElsewhere(batch, e.term) {
		if !ofEarlierTransaction(f.firstRefused) {
			o.refuseIfProducerUnknown(ctx, req.Version, e, f.firstRefused)
			return
		}
		// The refused batch belongs to an earlier transaction, so the producer will never retry it.
		// Treat it as a permanent failure, which allows the new batch to skip its sequences.
		abandoned := f.firstRefused
		o.refusals.update(key, func(current *failedBatches) {
			current.abandon(abandoned.span)
			current.markSkippable(abandoned.span, abandoned.at)
			f = *current
		})
	}
	if f.skippable.exists() && batch.follows(f.skippable.span) && ofEarlierTransaction(f.skippable) {
		e.skipped = f.skippable.count()
	}
}

// refuseIfProducerUnknown fails a batch if the partition does not know its producer. Otherwise the
// partition's own sequence check decides, because the refused batch may have been stored after
// all, or may have been a late duplicate of a stored one.
func (o order) refuseIfProducerUnknown(ctx context.Context, version int16, e *entry, refused refusal) {
	known, err := o.logs.DescribeProducers(ctx, e.partition())
	if err != nil {
		e.code = topicCode(version, err, errcode.ForPartition(err))
	} else if !slices.ContainsFunc(known, func(p backend.ProducerState) bool { return p.ID == e.batch.ProducerID }) {
		e.fail(kerr.OutOfOrderSequenceNumber, "The batch with sequence %d was refused, and must be sent again before sequence %d.",
			refused.first, e.batch.BaseSequence)
	}
}

// beganAfter reports whether the producer's current transaction began after the given time. It
// always returns false from Produce version 12 on, where each transaction has a new producer epoch
// and restarts its sequences.
func beganAfter(ctx context.Context, req *kmsg.ProduceRequest, txns transaction.Describer, at time.Time) bool {
	if req.Version >= implicitAddVersion {
		return false
	}
	current, code := txns.Describe(ctx, *req.TransactionID)
	return code == transaction.None && current.Started.After(at)
}
