package clusterhealth

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/topicname"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// commitsPartition only presents a gateway's commits, so no problem names it.
const commitsPartition = topicname.ConsumerOffsets + "/0"

// listProblems presents the problems of a gateway. listed is false for Kafka and for an earlier
// release, of which only the other checks can tell anything.
func (e *examination) listProblems(ctx context.Context, gateway kmsg.Requestor) (listed bool, err error) {
	problems, listed, err := problem.Ask(ctx, gateway)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, p := range problems {
		f := Finding{Check: partitions, Status: Fail, Message: p.Message, Since: p.Since.UTC(), Remedy: p.Remedy}
		for _, subject := range p.Partitions {
			f.Subject = subject.String()
			e.findings, e.explained[f.Subject] = append(e.findings, f), true
		}
		switch p.Kind {
		case problem.StorageFailed, problem.DiskFull, problem.FailingWrites, problem.FailingReads:
			e.storageListed[p.Gateway] = true
			e.explained[commitsPartition] = true
		case problem.GatewayDown:
			if p.Message != problem.CannotJoin { // checkGateways finds the others at once, with their addresses
				continue
			}
			e.explained[p.Subject()] = true
		}
		if len(p.Partitions) == 0 {
			f.Check, f.Subject = gateways, p.Subject()
			e.findings = append(e.findings, f)
		}
	}
	return listed, err
}
