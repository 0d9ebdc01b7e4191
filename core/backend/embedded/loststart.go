package embedded

import (
	"context"
	"fmt"
	"iter"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// This file reports a partition that has lost its first records, and lets an operator accept that loss. Package
// recovery detects it. The partition is served in the meantime, because the loss causes no offset to be reused.

var _ backend.LossRecovery = (*Store)(nil)

var lostStart = problem.Cause{
	Kind: problem.LostRecords,
	Message: "has lost its first records: their segment files are missing or empty, although nothing has deleted them; " +
		"a power failure without storage.sync can cause that",
	Remedy: "stop the gateway and restore the files, or " + problem.AcceptLostStart,
}

// unacceptedLosses yields each partition whose loss nobody has accepted, with that loss.
func unacceptedLosses(topics []*partition.Topic) iter.Seq2[*partition.Log, schema.LostStart] {
	return func(yield func(*partition.Log, schema.LostStart) bool) {
		for _, t := range topics {
			for _, p := range t.Logs() {
				if lost, _ := p.LostStart(); lost.Any() && !yield(p, lost) {
					return
				}
			}
		}
	}
}

// lostStarts returns an outage for each unaccepted loss.
func lostStarts(topics []*partition.Topic) (outages []problem.Outage) {
	for p := range unacceptedLosses(topics) {
		outages = append(outages, problem.Outage{Cause: lostStart, Partition: p.ID().Partition})
	}
	return outages
}

// describeLostStarts is lostStarts for a Report.
func describeLostStarts(topics []*partition.Topic) (losses []Problem) {
	for p, lost := range unacceptedLosses(topics) {
		description := fmt.Sprintf("%s: its first records are lost (offsets %d to %d)", p.ID(), lost.From, lost.To-1)
		losses = append(losses, Problem{Path: p.Topic.Dir, Description: description})
	}
	return losses
}

// PendingLoss implements backend.LossRecovery.
func (s *Store) PendingLoss(_ context.Context, id backend.Partition) (backend.Loss, error) {
	lost, err := onPartition(s, id, (*partition.Log).LostStart)
	if err != nil {
		return backend.Loss{}, err
	}
	return problem.LostStart(lost.From, lost.To), nil
}

// AcceptLoss implements backend.LossRecovery.
func (s *Store) AcceptLoss(_ context.Context, id backend.Partition, principal string) (backend.Loss, error) {
	return onPartition(s, id, func(p *partition.Log) (backend.Loss, error) {
		lost, err := p.AcceptLostStart()
		if lost.Any() {
			p.ID().Logger(s.log).Warn("an operator has accepted the loss of the first records of a partition",
				zap.Int64("first", lost.From), zap.Int64("last", lost.To-1), zap.String("principal", principal))
		}
		return problem.LostStart(lost.From, lost.To), err
	})
}
