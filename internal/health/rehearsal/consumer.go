package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
)

// sessionTimeout is short, because the group cannot be deleted while it has a member.
const sessionTimeout = 10 * time.Second

// consume runs a group member that commits after every poll.
func (w *workload) consume(ctx context.Context) error {
	// runs has the index of each partition's current run in the history. The recorder's lock guards it.
	runs := map[int32]int{}
	endRuns := func(context.Context, *kgo.Client, map[string][]int32) {
		w.recorder.update(func(*anomaly.History, *Counts) { clear(runs) })
	}
	return w.rounds(ctx, func(client *kgo.Client) error {
		defer client.AllowRebalance()
		began := time.Now()
		fetches := client.PollFetches(w.running)
		next := map[int32]kgo.EpochOffset{} // the offsets to commit
		var failure error
		for _, fetch := range fetches.Errors() {
			if _, rewound := errors.AsType[*kgo.ErrDataLoss](fetch.Err); rewound {
				// The client goes on from where the log was cut. A new one would start at the group's
				// offset, which may lie beyond that too, and get the same error.
				w.recorder.update(func(*anomaly.History, *Counts) { delete(runs, fetch.Partition) })
			} else if _, rejoins := errors.AsType[*kgo.ErrGroupSession](fetch.Err); !rejoins {
				failure = cmp.Or(failure, fetch.Err)
			}
			w.monitor.noteError(commits, fetch.Err)
		}
		for r := range fetches.RecordsAll() {
			read := decode(r)
			next[r.Partition] = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
			w.recorder.update(func(h *anomaly.History, done *Counts) {
				if _, ok := runs[r.Partition]; !ok {
					runs[r.Partition] = len(h.Runs)
					h.Runs = append(h.Runs, nil)
				}
				h.Runs[runs[r.Partition]] = append(h.Runs[runs[r.Partition]], read)
				done.Consumed++
			})
		}
		w.monitor.noteError(commits, w.checkAndCommit(ctx, client, next, began))
		return failure
	},
		kgo.ConsumerGroup(w.cluster.name), kgo.ConsumeTopics(w.cluster.name), kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(sessionTimeout), kgo.RebalanceTimeout(sessionTimeout), kgo.HeartbeatInterval(time.Second),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsRevoked(endRuns), kgo.OnPartitionsLost(endRuns),
	)
}

// checkAndCommit commits the results of a poll that started at began.
//
// A new commit would hide that the cluster has lost an earlier one. So the group's offsets are read and recorded
// before each commit. That is not enough, because a broker can hold a commit back while its storage fails and returns,
// and apply it on top of the loss. So the even and the odd partitions are committed separately, and the half that is
// not being committed keeps the evidence.
func (w *workload) checkAndCommit(ctx context.Context, client *kgo.Client, next map[int32]kgo.EpochOffset, began time.Time) error {
	for parity := range int32(2) {
		half := maps.Clone(next)
		maps.DeleteFunc(half, func(partition int32, _ kgo.EpochOffset) bool { return partition%2 != parity })
		if len(half) == 0 {
			continue
		}
		if err := w.cluster.readOffsets(ctx, client, w.recorder); err != nil {
			return err
		}
		if err := w.commit(ctx, client, half, began); err != nil {
			return err
		}
	}
	return nil
}

func (w *workload) commit(ctx context.Context, client *kgo.Client, next map[int32]kgo.EpochOffset, began time.Time) (failure error) {
	start, acknowledged := w.recorder.now(), map[int32]bool{}
	client.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{w.cluster.name: next},
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
			failure = err
			if err != nil {
				return
			}
			for _, topic := range response.Topics {
				for _, p := range topic.Partitions {
					acknowledged[p.Partition] = p.ErrorCode == 0
					failure = cmp.Or(failure, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		})
	interval := anomaly.Interval{Start: start, End: w.recorder.now()}
	for partition, offset := range next {
		commit := anomaly.Commit{Position: anomaly.Position{Partition: partition, Offset: offset.Offset}, Interval: interval, Acknowledged: acknowledged[partition]}
		w.recorder.update(func(h *anomaly.History, _ *Counts) { h.Commits = append(h.Commits, commit) })
		if commit.Acknowledged {
			w.monitor.completed(activity{commits, partition}, began)
		}
	}
	return failure
}
