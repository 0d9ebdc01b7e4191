package host

import (
	"context"
	"hash/maphash"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/coordinator/transaction/internal/state"
)

// Inputs tells a host which records applications may have read before it started.
type Inputs interface {
	// Snapshot notes where all partitions end now. The host calls it at most once, and it must
	// return within a few seconds.
	Snapshot(ctx context.Context)
	// HadRecords reports whether a partition had a record at or after an offset at the time of the
	// snapshot. It is called only after Snapshot has returned.
	HadRecords(ctx context.Context, p transaction.Partition, from int64) (bool, error)
}

// UseInputs must be called before the host starts. Without it, the host assumes that every partition
// had uncommitted records at the restart; see "Stale offsets" in the package's documentation.
func (h *Host) UseInputs(inputs Inputs) { h.inputs = inputs }

const (
	// maxEvidence bounds the consumers, and the partitions of groups, that are remembered. Forgetting
	// one can cost another refusal.
	maxEvidence = 1 << 16
	// snapshotWait is how long a start waits for the snapshot. Records that arrive before it is
	// complete may count as old.
	snapshotWait = time.Second
)

// The keys are hashes, because the IDs in them can have 32 KiB each.
type (
	consumerKey uint64
	inputKey    uint64 // a group and a partition
)

// evidence holds what is known about consumers and their partitions since the restart; see restart.go.
type evidence struct {
	restart     time.Time
	inputs      Inputs        // may be nil
	snapshotted chan struct{} // closed when the snapshot is complete
	seed        maphash.Seed

	mu sync.Mutex
	// trusted holds the time from which each consumer has had no old input.
	trusted    *simplelru.LRU[consumerKey, time.Time]
	partitions *simplelru.LRU[inputKey, *groupInput]
}

// groupInput is one group's progress in one partition.
type groupInput struct {
	// from is at most the committed offset at the restart.
	from int64
	// caughtUp is set once it is known that no record followed that offset.
	caughtUp bool
	// last is the latest offset that was accepted, or nil.
	last *sending
}

// sending is one offset of a request.
type sending struct {
	consumer consumerKey
	offset   int64
	began    time.Time // the start of its transaction
	trusted  bool      // its consumer holds no input from before the restart
}

func newEvidence(restart time.Time, inputs Inputs) *evidence {
	trusted, _ := simplelru.NewLRU[consumerKey, time.Time](maxEvidence, nil) // fails only without a size
	partitions, _ := simplelru.NewLRU[inputKey, *groupInput](maxEvidence, nil)
	return &evidence{
		restart: restart, inputs: inputs, snapshotted: make(chan struct{}), seed: maphash.MakeSeed(),
		trusted: trusted, partitions: partitions,
	}
}

func (v *evidence) snapshot(ctx context.Context) {
	defer close(v.snapshotted)
	if v.inputs != nil {
		v.inputs.Snapshot(ctx)
	}
}

// awaitSnapshot waits for the snapshot, for at most snapshotWait.
func (v *evidence) awaitSnapshot() {
	select {
	case <-v.snapshotted:
	case <-time.After(snapshotWait):
	}
}

// consumerOf identifies the consumer that has read a partition for a request. One that assigns itself
// partitions has no name, but it is their only reader. A subscriber that the request does not name is
// known only by its producer.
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

// trusts reports whether a consumer had no old input when a transaction began. It may have handed
// such input to several producers before the first of them was refused.
func (v *evidence) trusts(consumer consumerKey, began time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	since, ok := v.trusted.Get(consumer)
	return ok && !began.Before(since)
}

func (v *evidence) sinceRestart(c state.Committed) bool { return c.Time > v.restart.UnixMilli() }

// input returns a group's progress; mu is held. At the first call, committed is its committed offset, or zero.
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

// record notes an offset that was accepted.
func (v *evidence) record(group string, p transaction.Partition, sent sending) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.input(group, p, state.Committed{}).last = &sent
}

// overlaps reports whether another consumer has evidently processed the same records. That can happen to
// new records too, because a consumer keeps fetching until a heartbeat tells it of the restart. Between
// two trusted consumers, the membership check is enough, as in Kafka.
func (v *evidence) overlaps(group string, p transaction.Partition, sent sending, committed state.Committed, pending bool) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	last := v.input(group, p, committed).last
	if last == nil || last.consumer == sent.consumer || last.trusted && sent.trusted {
		return false
	}
	overlap := pending || v.sinceRestart(committed) && (sent.offset <= committed.Offset || sent.began.UnixMilli() < committed.Time)
	if overlap {
		last.trusted = true // otherwise a consumer that repeats an idle partition's offset would never pass
	}
	return overlap
}

// hadInput reports whether a group may have had uncommitted records in a partition at the restart.
func (v *evidence) hadInput(ctx context.Context, group string, p transaction.Partition) bool {
	v.mu.Lock()
	in := v.input(group, p, state.Committed{})
	caughtUp := in.caughtUp
	v.mu.Unlock()
	if caughtUp || v.inputs == nil {
		return !caughtUp
	}
	select {
	case <-v.snapshotted:
	case <-ctx.Done():
		return true
	}
	if had, err := v.inputs.HadRecords(ctx, p, in.from); had || err != nil {
		return true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	in.caughtUp = true
	return false
}
