package partition

import (
	"fmt"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// This file translates the state of partitions into the problems that `cluster health` reports.

var unsaved = problem.Cause{
	Kind: problem.StorageFailed, Message: "takes no records, because the Iggy server failed to write to its disk",
	Remedy: "free disk space and restart the Iggy server",
}

var refusedByIggy = problem.Cause{
	Kind: problem.RefusedByStorage, Message: "is not served, because Iggy keeps refusing its requests", Remedy: driver.RefusalRemedy,
}

var missingStart = problem.Cause{
	Kind: problem.LostRecords, Message: "has lost its first records: Iggy lacks them, although neither the topic's configs nor a Kafka request allowed their deletion",
	Remedy: "restore Iggy's files, or stop the Iggy node that lacks them, or " + problem.AcceptLostStart,
}

// undeleted maps the cleaner's reasons for not deleting segments to the problems that are reported for them.
var undeleted = map[cleaner.Problem]problem.Cause{
	cleaner.Unpinned: {
		Kind: problem.DiskNotFreed, Message: "frees no disk space, because an Iggy node that is down or behind could delete too much",
		Remedy: "start or reconnect that node, which doctor and the gateway's log name",
	},
	cleaner.Unanswered: {
		Kind: problem.DiskNotFreed, Message: "frees no disk space, because an unanswered request to delete segments may still reach Iggy",
		Remedy: fmt.Sprintf("wait %.0f minutes for the next request; if this recurs, check the network and Iggy's load", logstart.RequestLifetime.Minutes()),
	},
}

// Outages returns the partitions that cannot take records, serve them, or free their disk space. It sends no request.
func (l *Logs) Outages() (outages []problem.Outage) {
	for p := range l.all() {
		if found := p.loss.KnownLoss(); found.Cause != "" {
			outages = append(outages, problem.Outage{Cause: l.causeOf(found), Partition: p.ID})
		}
		status := p.Cleanup()
		if status.Missing.Any() {
			outages = append(outages, problem.Outage{Cause: l.repairFirst(missingStart), Partition: p.ID})
		}
		if cause, ok := undeleted[cleaner.Problem(status.Problem)]; ok {
			outages = append(outages, problem.Outage{Cause: cause, Partition: p.ID})
		}
		if refusals := l.env.caps.Refusals; refusals != nil && refusals.Refused(p.IggyTopic, p.Index) {
			outages = append(outages, problem.Outage{Cause: refusedByIggy, Partition: p.ID})
		}
		if l.env.Guard.Rejects(p.ID) {
			outages = append(outages, problem.Outage{Cause: unsaved, Partition: p.ID})
		}
	}
	return outages
}

// repairFirst returns a cause whose remedy begins with the steps that give no record up.
func (l *Logs) repairFirst(c problem.Cause) problem.Cause {
	c.Remedy = l.env.caps.RepairFirst(c.Remedy)
	return c
}

func (l *Logs) causeOf(found loss.Finding) problem.Cause {
	c := problem.Cause{
		Kind: problem.UnreadableRecords, Message: "consumers wait before records that cannot be read",
		Remedy: "restore Iggy's files, or give the records up with topics accept-loss",
	}
	switch {
	case found.Refused && found.Cause == loss.Hole:
		c.Message += ", and it takes no new ones"
	case found.Refused:
		c.Kind, c.Message = problem.LostRecords, fmt.Sprint("is not served: KAFKA_STORAGE_ERROR, because ", found.Cause)
	}
	if found.Cause == loss.Truncated || found.Cause == loss.TruncatedAfterBase {
		return c // the log is shorter, and not unreadable
	}
	return l.repairFirst(c)
}
