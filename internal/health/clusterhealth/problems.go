package clusterhealth

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/topicname"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// commitsPartition is a view of the committed offsets, and not a stored partition. No problem names it, so a problem
// of the storage is taken to explain its errors.
const commitsPartition = topicname.ConsumerOffsets + "/0"

// listProblems adds the problems that a gateway lists to the findings, and notes which subjects they explain.
// Kafka keeps no such list.
func (e *examination) listProblems(ctx context.Context, gateway kmsg.Requestor) error {
	problems, _, err := problem.Ask(ctx, gateway)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, p := range problems {
		f := Finding{Check: partitions, Status: Fail, Message: p.Message, Since: p.Since.UTC(), Remedy: p.Remedy}
		for _, subject := range p.Partitions {
			f.Subject = subject.String()
			e.findings = append(e.findings, f)
			e.explained[f.Subject] = true
		}
		switch p.Kind {
		case problem.StorageFailed, problem.DiskFull, problem.FailingWrites, problem.FailingReads:
			e.storageListed[p.Gateway] = true
			e.explained[commitsPartition] = true
		case problem.GatewayDown:
			if p.Message != problem.CannotJoin { // checkGateways finds a gateway that is down sooner, and has its address
				continue
			}
			e.explained[p.Subject()] = true
		}
		if len(p.Partitions) == 0 {
			f.Check, f.Subject = gateways, p.Subject()
			e.findings = append(e.findings, f)
		}
	}
	return err
}
