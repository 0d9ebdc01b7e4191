package fetch

import (
	"context"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/common/leaderepoch"
)

// This file handles leader epochs in Fetch (KIP-320, KIP-595). They let a consumer detect that the
// log was truncated, or that the partition has a new leader.

// epochs are the leader epochs of the store.
type epochs struct {
	backend.LeaderEpochs
	constant bool // true if the store exposes no leader epochs
}

func newEpochs(store Store) epochs {
	_, capable := backend.As[backend.LeaderEpochs](store)
	return epochs{leaderepoch.Of(store), !capable}
}

// hideEpochs rewrites the leader epoch of batches to 0 if the store does not expose leader
// epochs, and so counts as always being in epoch 0. A store wrapper without Unwrap hides the
// capability but still returns batches of later epochs. A consumer would commit such an epoch,
// and the partition's next consumer would reset its offset because the epoch is unknown.
func (e epochs) hideEpochs(batches []byte) {
	if e.constant {
		leaderepoch.Stamp(batches, func(b record.Batch) int32 { return min(b.LeaderEpoch, 0) })
	}
}

// leader is a topic and its leader epoch when the request arrived. With several gateways,
// each partition has an epoch of its own instead.
type leader struct {
	topic uuid.UUID
	epoch int32
}

// currentEpoch returns the leader epoch of an entry's partition, if this gateway leads it.
func (w *fetchState) currentEpoch(e *entry) (int32, error) {
	if w.leaders.Several() {
		return w.leaders.Epoch(e.partition)
	}
	return w.topics[e.topic].leader.epoch, nil
}

// checkEpochs checks that this gateway is the leader, and compares the epochs that the
// client sent with the log's. As in Kafka, a negative epoch is not checked.
func (w *fetchState) checkEpochs(ctx context.Context, e *entry) {
	current, err := w.currentEpoch(e)
	if err != nil {
		w.fail(e, err)
		return
	}
	last := e.requested.LastFetchedEpoch
	e.epoch = current
	e.code = errcode.LeaderEpoch(max(e.requested.CurrentLeaderEpoch, -1), current)
	switch {
	case e.code != 0:
	case last > current:
		e.code = kerr.OffsetOutOfRange.Code
	case last >= 0 && last < current:
		if err := w.findDivergence(ctx, e); err != nil {
			w.fail(e, err)
		}
		w.failed = w.failed || e.diverging != nil
		return
	default:
		return
	}
	w.failed = true
}

// findDivergence sets e.diverging if the client's position is not in the log's
// history (KIP-595).
func (w *fetchState) findDivergence(ctx context.Context, e *entry) error {
	end, err := w.epochs.EpochEnd(ctx, e.partition, e.requested.LastFetchedEpoch)
	if err != nil || end.Epoch == e.requested.LastFetchedEpoch && end.Offset >= e.requested.FetchOffset {
		return err
	}
	if e.bounds, err = w.store.Bounds(ctx, e.partition); err != nil {
		return err
	}
	if e.requested.FetchOffset < e.bounds.Start {
		return backend.ErrOffsetOutOfRange
	}
	e.diverging = &end
	return nil
}

// recheckEpochs fails the partitions whose leader epoch increased while the request was being
// served. A fetch is often what makes a backend notice a truncation. The result then comes from the
// new log, and the client must validate its position before it uses that result.
func (w *fetchState) recheckEpochs() {
	if w.leaders.Several() {
		w.recheckLeaders()
		return
	}
	for topic := range w.topics {
		if l := w.topics[topic].leader; w.epochs.LeaderEpoch(l.topic) <= l.epoch {
			continue
		}
		for i := range w.entries {
			if e := &w.entries[i]; e.topic == topic && e.fromLog() {
				e.fence()
			}
		}
	}
}

// recheckLeaders is recheckEpochs for several gateways, where a partition can also move away.
func (w *fetchState) recheckLeaders() {
	for i := range w.entries {
		e := &w.entries[i]
		if !e.fromLog() {
			continue
		}
		if epoch, err := w.leaders.Epoch(e.partition); err != nil {
			w.fail(e, err)
		} else if epoch > e.epoch {
			e.fence()
		}
	}
}

// fromLog reports whether an entry's outcome depends on what the log holds.
func (e *entry) fromLog() bool { return e.code == 0 || e.code == kerr.OffsetOutOfRange.Code }

// fence sets FENCED_LEADER_EPOCH, unless the client sent no leader epoch.
func (e *entry) fence() {
	if e.requested.CurrentLeaderEpoch >= 0 {
		e.code = kerr.FencedLeaderEpoch.Code
	}
}
