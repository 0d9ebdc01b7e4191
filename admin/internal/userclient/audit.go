package userclient

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/requests/outcome"
)

// maxDetails is how many partitions one line of the audit log lists.
const maxDetails = 64

// AuditResets returns a client that records each OffsetCommit as an administrative change, unless audit
// is nil. The dispatcher cannot do that, because it cannot tell a reset from a
// consumer's commit.
func AuditResets(client kmsg.Requestor, audit security.Audit) kmsg.Requestor {
	if audit != nil {
		return resetAuditor{client, audit}
	}
	return client
}

type resetAuditor struct {
	client kmsg.Requestor
	audit  security.Audit
}

func (a resetAuditor) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := a.client.Request(ctx, req)
	commit, ok := req.(*kmsg.OffsetCommitRequest)
	if !ok || errors.Is(err, kerr.ThrottlingQuotaExceeded) { // a throttled request is not sent
		return resp, err
	}
	codes := map[string][]int16{} // none for a topic whose outcome is unknown
	if committed, ok := resp.(*kmsg.OffsetCommitResponse); ok {
		for _, t := range committed.Topics {
			for _, p := range t.Partitions {
				codes[t.Topic] = append(codes[t.Topic], p.ErrorCode)
			}
		}
	}
	for _, t := range commit.Topics {
		distinct := slices.Compact(slices.Sorted(slices.Values(codes[t.Topic])))
		change := security.Change{ResourceType: "GROUP", Resource: commit.Group, Outcome: outcome.Of(distinct...)}
		change.Errors = slices.DeleteFunc(distinct, func(code int16) bool { return code == 0 })
		for _, p := range t.Partitions[:min(len(t.Partitions), maxDetails)] {
			change.Details = append(change.Details, fmt.Sprintf("topic %s partition %d to offset %d", t.Topic, p.Partition, p.Offset))
		}
		if more := len(t.Partitions) - maxDetails; more > 0 {
			change.Details = append(change.Details, fmt.Sprintf("and %d more", more))
		}
		a.audit.Changed(viewer.From(ctx).Who, kmsg.OffsetCommit, change)
	}
	return resp, err
}
