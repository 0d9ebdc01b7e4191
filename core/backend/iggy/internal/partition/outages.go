package partition

import (
	"fmt"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/internal/common/problem"
)

var unsaved = problem.Cause{
	Kind: problem.StorageFailed, Message: "takes no records, because the Iggy server failed to write to its disk",
	Remedy: "free disk space and restart the Iggy server",
}

// Outages returns the partitions that cannot take or serve records, without a request.
func (l *Logs) Outages() (outages []problem.Outage) {
	for p := range l.all() {
		if found := p.loss.Known(); found.Cause != "" {
			outages = append(outages, problem.Outage{Cause: causeOf(found), Partition: p.ID})
		}
		if l.env.Guard.Rejects(p.ID) {
			outages = append(outages, problem.Outage{Cause: unsaved, Partition: p.ID})
		}
	}
	return outages
}

func causeOf(found loss.Finding) problem.Cause {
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
	return c
}
