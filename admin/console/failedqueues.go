package console

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// This file finds the share groups whose failed jobs need an operator, for the overview.

// failedQueue is a topic in which a share group has open dead letters or a stopped partition.
type failedQueue struct {
	Group, Topic string
	OpenLetters  int64
	Stopped      []int32 // the partitions
}

// failedQueues are those of all share groups.
type failedQueues struct {
	Queues []failedQueue
	// Incomplete is set if the state of some group is unknown.
	Incomplete bool
	// More counts the queues that the page leaves out.
	More int
}

// None reports whether it is known that no queue needs an operator.
func (f failedQueues) None() bool { return len(f.Queues) == 0 && !f.Incomplete }

// remoteFailedQueues asks the controller, which alone knows the share groups.
const remoteFailedQueues peer.Method[struct{}, failedQueues] = "console.FailedQueues"

// findFailedQueues authorizes nothing. shares may be nil.
func findFailedQueues(ctx context.Context, shares coordinator.SharePartitions) (found failedQueues) {
	if shares == nil {
		return found
	}
	ctx, cancel := context.WithTimeout(ctx, lagTimeout)
	defer cancel()
	groups, listErr := shares.Groups(ctx)
	byGroup := make([]failedQueues, len(groups))
	err := each(ctx, len(groups), func(ctx context.Context, i int) error {
		offsets, err := shares.Offsets(ctx, groups[i])
		byGroup[i] = failedQueuesOf(groups[i], offsets)
		byGroup[i].Incomplete = byGroup[i].Incomplete || err != nil
		return nil // one group must not hide the others
	})
	found.Incomplete = listErr != nil || err != nil
	for _, f := range byGroup {
		found.Queues = append(found.Queues, f.Queues...)
		found.Incomplete = found.Incomplete || f.Incomplete
	}
	return found
}

func failedQueuesOf(group string, offsets []coordinator.ShareOffset) (found failedQueues) {
	for _, o := range offsets {
		found.Incomplete = found.Incomplete || o.OpenLetters < 0
		if o.OpenLetters <= 0 && !o.Stopped {
			continue
		}
		at := slices.IndexFunc(found.Queues, func(q failedQueue) bool { return q.Topic == o.Topic })
		if at < 0 {
			at = len(found.Queues)
			found.Queues = append(found.Queues, failedQueue{Group: group, Topic: o.Topic})
		}
		q := &found.Queues[at]
		q.OpenLetters += max(o.OpenLetters, 0)
		if o.Stopped {
			q.Stopped = append(q.Stopped, o.Partition)
		}
	}
	return found
}

// failedQueues returns the first queues that the user may describe, beginning with those that have stopped.
func (op overviewPages) failedQueues(ctx context.Context, controller *onController) (found failedQueues) {
	switch {
	case op.groups.shares == nil:
	case controller == nil:
		found = findFailedQueues(ctx, op.groups.shares)
	case op.deployment.peers == nil:
		found.Incomplete = true
	default:
		var err error
		found, err = scaleout.Send(ctx, *op.deployment.peers, controller.ID, remoteFailedQueues, struct{}{})
		found.Incomplete = found.Incomplete || err != nil
	}
	lookups, cancel := context.WithTimeout(ctx, lagTimeout)
	defer cancel()
	found.Queues = slices.DeleteFunc(found.Queues, func(q failedQueue) bool {
		return !viewer.May(ctx, describe, viewer.Group(q.Group)) || !viewer.May(ctx, describe, viewer.Topic(q.Topic)) || op.isMirror(lookups, q.Topic)
	})
	slices.SortStableFunc(found.Queues, func(a, b failedQueue) int { return len(b.Stopped) - len(a.Stopped) })
	found.More = max(len(found.Queues)-shownRanks, 0)
	found.Queues = found.Queues[:len(found.Queues)-found.More]
	return found
}

// isMirror reports whether a topic is known to be a mirror. Its failed jobs are the source's, and can be handled only there.
func (op overviewPages) isMirror(ctx context.Context, name string) bool {
	topic, err := op.groups.store.Topic(ctx, name)
	return err == nil && topic.Config.MirrorSource != ""
}
