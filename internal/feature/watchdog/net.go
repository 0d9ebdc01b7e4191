package watchdog

import (
	"context"
	"math"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/common/problem"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	tick         = time.Second
	probeTimeout = 10 * time.Second
	// maxProbes and maxProbeBytes bound the memory of the probes, if every partition fails.
	maxProbes     = 32
	maxProbeBytes = 1 << 20
)

// net watches calls, and probes the suspects.
type net struct {
	suspects
	calls  inFlight
	store  backend.Backend
	probes *semaphore.Weighted
}

func newNet(store backend.Backend) *net {
	return &net{suspects: suspects{all: map[subject]*suspect{}}, store: store, probes: semaphore.NewWeighted(maxProbes)}
}

// watch runs a call.
func (n *net) watch(ctx context.Context, c *call, run func() error) {
	c.began = n.now.Load()
	shard, slot := n.calls.add(c)
	err := errPanicked
	defer func() {
		shard.remove(slot)
		n.observe(ctx, c, err)
	}()
	err = run()
}

// result is watch for a call with one result.
func result[T any](ctx context.Context, n *net, c *call, run func() (T, error)) (value T, err error) {
	n.watch(ctx, c, func() error {
		value, err = run()
		return err
	})
	return value, err
}

// lookedUp notes and returns the error of a lookup. Those are too frequent and too short to be
// registered. One that hangs shows when its client leaves, and a probe ends its suspect.
func (n *net) lookedUp(ctx context.Context, s subject, began ticks, err error) error {
	if err != nil {
		n.observe(ctx, &call{subject: s, began: began}, err)
	}
	return err
}

// advance counts a tick, notes the overdue calls, and starts the probes that are due.
func (n *net) advance(running *tasks.Group, ours func(backend.Partition) bool) {
	for _, c := range n.calls.begunBy(n.now.Add(1) - overdue - 1) { // a tick may have followed a call at once
		n.failed(&c, errOverdue)
	}
	for _, s := range n.review(ours) {
		running.Go(func(ctx context.Context) {
			if n.probes.Acquire(ctx, 1) != nil {
				return
			}
			defer n.probes.Release(1)
			began := n.now.Load()
			n.probed(s, began, n.probe(ctx, s.call))
		})
	}
}

// probe repeats a call, or does as much of it as leaves no trace.
func (n *net) probe(ctx context.Context, c call) (err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	defer func() {
		if recover() != nil { // the gateway survives a panic in a client's call too
			err = errPanicked
		} else if err != nil && ctx.Err() != nil {
			err = errOverdue
		}
	}()
	txns, transactional := backend.As[backend.Transactions](n.store)
	switch c.op {
	case opRead:
		_, _, err = n.store.Read(ctx, backend.Read{Partition: c.partition, Offset: c.offset, MaxBytes: min(c.maxBytes, maxProbeBytes), AtLeastOne: true})
	case opAvailable:
		_, _, err = n.store.Available(ctx, c.partition, c.offset, 1)
	case opStable:
		_, err = txns.Stable(ctx, c.partition)
	case opTopics:
		_, err = n.store.AllTopics(ctx)
	case opNewProducerID:
		_, err = n.store.NewProducerID(ctx)
	case opCommitOffsets:
		if err = backend.Healthy(ctx, n.store); err == nil {
			err = n.store.CommitOffsets(ctx, c.name, nil)
		}
	case opChangeEntries:
		if err = backend.Healthy(ctx, n.store); err == nil {
			err = n.store.ChangeEntries(ctx, c.name, nil)
		}
	case opAppend, opGuardAppend, opWriteMarkers:
		if transactional {
			return n.dryRun(ctx, c.partition)
		}
		fallthrough
	case opBounds:
		_, err = n.store.Bounds(ctx, c.partition)
	}
	return err
}

// dryRun appends a transactional batch without a guard. It passes the decorators, the checks and
// the partition's queue, and the backend must refuse it just before it would be stored.
func (n *net) dryRun(ctx context.Context, p backend.Partition) error {
	var b record.Builder
	b.Begin(nil, record.Start{BaseTimestamp: time.Now().UnixMilli(), ProducerID: math.MaxInt64, Transactional: true})
	b.Add(new(record.Record))
	batch, _, err := record.Parse(b.Finish(0))
	if err != nil {
		return err
	}
	err = n.store.Append(ctx, []backend.Append{{Partition: p, Batch: batch}})[0].Err
	if prober, ok := backend.As[problem.Prober](n.store); ok && isAny(err, backend.ErrInvalidTxnState) {
		return prober.ProbeWrite(ctx, p)
	}
	return err
}
