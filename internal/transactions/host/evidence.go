package host

import (
	"context"
	"hash/maphash"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/internal/transactions/host/internal/state"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// maxEvidence bounds the consumers, the groups and their partitions that are remembered. Forgetting
// one can cost another refusal. Forgetting a partition also hides an overlap with its last offset (see settleOverlap).
const maxEvidence = 1 << 16

// The keys are hashes, because the IDs in them can have 32 KiB each.
type (
	consumerKey uint64
	groupKey    uint64
	inputKey    uint64 // a group and a partition
)

// evidence holds what the host has learned about consumers and their partitions since the restart. restart.go explains
// the problem, and uses the evidence to decide whether to refuse a transaction's offsets.
//
// Old input is a record that a consumer read with a membership from before the restart. A consumer is trusted once it
// is known to hold none, as after it has aborted and rewound.
type evidence struct {
	restart time.Time
	// firstOpen is when the oldest transaction began that was open at the restart. It is zero if none was.
	firstOpen time.Time
	atRestart *snapshot
	seed      maphash.Seed

	mu        sync.Mutex
	snapshots snapshots
	losses    map[groupKey]loss
	// trusted holds the time from which each consumer has had no old input.
	trusted    *simplelru.LRU[consumerKey, time.Time]
	partitions *simplelru.LRU[inputKey, *groupInput]
}

// loss is the last time at which a consumer of a group was told that it has lost its membership, with a snapshot from
// just after that time. Only records that the snapshot covers can be old input of the group.
type loss struct {
	at   time.Time
	ends *snapshot
}

// groupInput is one group's progress in one partition.
type groupInput struct {
	// from is at most the committed offset at the restart.
	from int64
	// caughtUp is a snapshot that is known to have no record at or after from, or nil. It saves repeating that check.
	caughtUp *snapshot
	// last is the latest offset that was accepted, or nil.
	last *sending
}

// sending is one offset of a TxnOffsetCommit request, with what is known about its sender.
type sending struct {
	consumer consumerKey
	member   bool // the request names a member
	offset   int64
	began    time.Time // the start of its transaction
	trusted  bool      // its consumer counts as having no old input, or settleOverlap has found an overlap with it
}

func newEvidence(restart, firstOpen time.Time, inputs Inputs, background *tasks.Group) *evidence {
	trusted, _ := simplelru.NewLRU[consumerKey, time.Time](maxEvidence, nil) // fails only without a size
	partitions, _ := simplelru.NewLRU[inputKey, *groupInput](maxEvidence, nil)
	v := &evidence{
		restart: restart, firstOpen: firstOpen, seed: maphash.MakeSeed(), snapshots: snapshots{inputs: inputs, tasks: background},
		losses: map[groupKey]loss{}, trusted: trusted, partitions: partitions,
	}
	v.atRestart = v.snapshots.request()
	return v
}

// firstOpen returns when the oldest of the ongoing transactions began, or the zero time.
func firstOpen(states map[string]*state.State) (first time.Time) {
	for _, s := range states {
		if s.Phase == transaction.Ongoing && (first.IsZero() || s.Started.Before(first)) {
			first = s.Started
		}
	}
	return first
}

// openBefore reports whether a transaction that began before a time was still open at the restart.
func (v *evidence) openBefore(t time.Time) bool {
	return !v.firstOpen.IsZero() && v.firstOpen.Before(t)
}

// awaitSnapshot waits for the snapshot of the restart, for at most snapshotWait.
func (v *evidence) awaitSnapshot(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, snapshotWait)
	defer cancel()
	v.atRestart.await(ctx)
}

// noteLoss records that a consumer may have been reading until now with a membership from before the restart.
func (v *evidence) noteLoss(group string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	key := groupKey(maphash.String(v.seed, group))
	if _, ok := v.losses[key]; ok || len(v.losses) < maxEvidence {
		v.losses[key] = loss{at: time.Now(), ends: v.snapshots.request()}
	}
}

// lastLoss returns a group's last loss. If it has none, the result has the snapshot of the restart. But if v.losses is
// full, a loss may have gone unrecorded, so the result has no snapshot. The caller holds v.mu.
func (v *evidence) lastLoss(group string) loss {
	last, ok := v.losses[groupKey(maphash.String(v.seed, group))]
	if !ok && len(v.losses) < maxEvidence {
		last.ends = v.atRestart
	}
	return last
}

// consumerOf identifies the consumer that has read a partition for a request:
//
//   - A member that the request names is identified by its member ID.
//   - A consumer that assigns itself partitions has no ID. It is their only reader, so the partition identifies it.
//   - A member that the request does not name is identified by the transactional ID of its producer.
func (v *evidence) consumerOf(r transaction.OffsetsRequest, p transaction.Partition) consumerKey {
	consumer := struct {
		group, member, producer string
		partition               transaction.Partition
	}{group: r.Group, member: r.MemberID}
	switch {
	case r.SelfAssigned:
		consumer.partition = p
	case r.MemberID == "":
		consumer.producer = r.ID
	}
	return consumerKey(maphash.Comparable(v.seed, consumer))
}

func (v *evidence) keyOf(group string, p transaction.Partition) inputKey {
	return inputKey(maphash.Comparable(v.seed, struct {
		group     string
		partition transaction.Partition
	}{group, p}))
}

// trust records that a consumer has had no old input since a time.
func (v *evidence) trust(consumer consumerKey, since time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.trusted.Contains(consumer) {
		v.trusted.Add(consumer, since)
	}
}

// trusts reports whether a consumer was already trusted when a transaction began. Being trusted now is not enough: the
// consumer may have handed old input to several producers before the first of them was refused.
func (v *evidence) trusts(consumer consumerKey, began time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	since, ok := v.trusted.Get(consumer)
	return ok && !began.Before(since)
}

func (v *evidence) sinceRestart(c state.Committed) bool { return c.Time > v.restart.UnixMilli() }

// input returns a group's progress in a partition, and creates it if necessary from committed, which is the group's
// committed offset or zero. The caller holds v.mu.
func (v *evidence) input(group string, p transaction.Partition, committed state.Committed) *groupInput {
	key := v.keyOf(group, p)
	in, ok := v.partitions.Get(key)
	if !ok {
		in = &groupInput{}
		if !v.sinceRestart(committed) {
			in.from = committed.Offset
		}
		v.partitions.Add(key, in)
	}
	return in
}

// record notes an offset that was accepted. It needs no committed offset, because settleOverlap has created the group's
// progress from that, earlier in the same request. If that has been evicted since, from becomes 0, which is safe.
func (v *evidence) record(group string, p transaction.Partition, sent sending) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.input(group, p, state.Committed{}).last = &sent
}

// settleOverlap reports whether another consumer has evidently processed the same records. That can happen to
// new records too, because a consumer keeps fetching until a heartbeat tells it of the restart. Between
// two trusted consumers, the membership check is enough, as in Kafka.
//
// If it finds an overlap, it marks the other consumer's offset as trusted, so that the sender passes once it has rewound
// and is trusted too. Say that A has committed offset 15 of a partition that gets no more records, and that B sends 15
// with each transaction. The committed offset always covers B's, so without the mark B would be refused every time.
func (v *evidence) settleOverlap(group string, p transaction.Partition, sent sending, committed state.Committed, pending bool) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	last := v.input(group, p, committed).last
	if last == nil || last.consumer == sent.consumer || last.trusted && sent.trusted {
		return false
	}
	// Two consumers overlap if an offset for the partition is still pending. They also do if an offset that was
	// committed since the restart either covers this one, or was committed after this transaction began.
	overlap := pending || v.sinceRestart(committed) && (sent.offset <= committed.Offset || sent.began.UnixMilli() < committed.Time)
	if overlap {
		last.trusted = true
	}
	return overlap
}

// hadInput reports whether an untrusted consumer may have read a transaction's input before it learned
// of the restart. Like record, it relies on settleOverlap to have created the group's progress in the partition.
func (v *evidence) hadInput(ctx context.Context, group string, p transaction.Partition, sent sending) bool {
	v.mu.Lock()
	in, lost := v.input(group, p, state.Committed{}), v.lastLoss(group)
	acceptedBefore := sent.member && in.last != nil && in.last.consumer == sent.consumer && !in.last.trusted
	caughtUp := in.caughtUp != nil && in.caughtUp == lost.ends
	v.mu.Unlock()
	switch {
	case acceptedBefore:
		// This member sent the partition's last accepted offset, and passed the check then without being trusted. It was
		// a current member, so it knew of the restart already. If the group has had a loss since, another consumer has
		// learned of the restart, which does not make this member's input old.
		return false
	case sent.began.Before(lost.at):
		// The transaction may span its consumer's loss. Say that the consumer read partitions 0 and 1, rejoined, and got
		// only 0. The request then names only 0, but the transaction also has results from 1. So it is not enough that
		// the named partitions had no old input.
		return true
	case caughtUp:
		return false
	case lost.ends.mayHaveRecords(ctx, p, in.from):
		return true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	in.caughtUp = lost.ends
	return false
}
