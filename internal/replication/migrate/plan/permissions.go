package plan

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file predicts which permissions a run would lack, mostly from the authorized operations that brokers report.

// operations is a set of authorized operations (KIP-430).
type operations int32

// unknownOperations comes from brokers before Kafka 2.3.
const unknownOperations operations = math.MinInt32

// lacks returns the names of the needed operations that are known to be denied.
func (o operations) lacks(needed ...kmsg.ACLOperation) (names []string) {
	for _, op := range needed {
		if o != unknownOperations && o&(1<<op) == 0 {
			names = append(names, op.String())
		}
	}
	return names
}

// topicOperations returns the operations that the client may perform on each topic. The topics need not exist.
func topicOperations(ctx context.Context, c *cluster.Cluster, names []string) (map[string]operations, error) {
	all := map[string]operations{}
	for chunk := range slices.Chunk(names, cluster.NamesPerRequest) {
		req := kmsg.NewPtrMetadataRequest()
		req.IncludeTopicAuthorizedOperations = true
		for _, name := range chunk {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
			all[name] = unknownOperations
		}
		if err := c.Retry(ctx, func() error {
			resp, err := req.RequestWith(ctx, c.Client)
			if err != nil {
				return err
			}
			for _, t := range resp.Topics {
				if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
					t.AuthorizedOperations = 0
				}
				if t.Topic != nil && t.ErrorCode != kerr.InvalidTopicException.Code {
					all[*t.Topic] = operations(t.AuthorizedOperations)
				}
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// topicPermissions reports what a run or finish would be denied on each topic.
func (p *planner) topicPermissions(ctx context.Context, _ *Plan) error {
	var names []string
	for _, t := range p.snapshot.Topics {
		names = append(names, t.Name)
	}
	onSource, err := topicOperations(ctx, p.Source, names)
	if err != nil {
		return err
	}
	names = append(names, p.Options.StateTopic)
	onTarget, err := topicOperations(ctx, p.Target, names)
	if err != nil {
		return err
	}
	for _, name := range names {
		allowed := onTarget[name]
		missing := allowed.lacks(kmsg.ACLOperationRead, kmsg.ACLOperationWrite)
		if name != p.Options.StateTopic {
			needed := []kmsg.ACLOperation{kmsg.ACLOperationRead, kmsg.ACLOperationDescribeConfigs}
			if p.snapshot.SourceMetadata.Unknown[name] != nil { // without DESCRIBE, the source reveals no other permission
				needed = []kmsg.ACLOperation{kmsg.ACLOperationDescribe}
			}
			p.reportMissing(name, p.Source, onSource[name].lacks(needed...))
			missing = append(missing, allowed.lacks(kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs)...)
		}
		existing, exists := p.snapshot.TargetMetadata.Topics[name]
		if create := allowed.lacks(kmsg.ACLOperationCreate); !exists && len(create) > 0 {
			if _, err := p.profile.Validate(ctx, name, 1, nil); cluster.Denied(err) { // CREATE on the cluster would do too
				missing = append(missing, create...)
			}
		} else if exists && len(existing.Leaders) < len(p.snapshot.SourceMetadata.Topics[name].Leaders) {
			missing = append(missing, allowed.lacks(kmsg.ACLOperationAlter)...)
		}
		p.reportMissing(name, p.Target, missing)
	}
	return nil
}

// pluginRefusals reports the topics whose imports a plugin on the target would refuse.
func (p *planner) pluginRefusals(ctx context.Context, _ *Plan) error {
	var open []string
	for _, t := range p.snapshot.Topics {
		if p.SameOffsets() && !t.Promoted() {
			open = append(open, t.Name)
		}
	}
	for names := range slices.Chunk(open, cluster.NamesPerRequest) {
		refusals, err := p.Target.ProbeImports(ctx, names)
		if err != nil {
			return err
		}
		for i, why := range refusals {
			if errors.Is(why, kerr.PolicyViolation) { // clusterPermissions reports a denial
				p.denied[names[i]] = true
				p.findings.Add(assess.Error, names[i], "the target will refuse the records: %v", why)
			}
		}
	}
	return nil
}

func (p *planner) reportMissing(subject string, side *cluster.Cluster, missing []string) {
	if len(missing) > 0 {
		p.denied[subject] = true
		p.findings.Add(assess.Error, subject, "missing permissions on the %s: %s", side.Name, strings.Join(missing, ", "))
	}
}

// groupPermissions checks that the client has READ on the target's group. The group may not exist yet, so the only way
// to find out is a request that needs READ. It sends a heartbeat for a member that does not exist, which changes
// nothing.
func (p *planner) groupPermissions(ctx context.Context, g *observe.Group) error {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.MemberID = g.Name, "kafka-gateway-migrate-plan"
	resp, err := req.RequestWith(ctx, p.Target.Client)
	if cluster.Denied(err) || err == nil && cluster.Denied(kerr.ErrorForCode(resp.ErrorCode)) {
		p.reportMissing(g.Subject(), p.Target, []string{"READ"})
	}
	return ctx.Err()
}

// clusterPermissions reports the missing permissions on the two clusters that no other check reveals.
func (p *planner) clusterPermissions(ctx context.Context, plan *Plan) error {
	allowed := func(c *cluster.Cluster) operations {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeClusterAuthorizedOperations = true
		if resp, err := req.RequestWith(ctx, c.Client); err == nil && resp.ErrorCode == 0 {
			return operations(resp.ClusterAuthorizedOperations)
		}
		return unknownOperations
	}
	if len(allowed(p.Source).lacks(kmsg.ACLOperationDescribe)) > 0 {
		p.findings.Add(assess.Warning, "cluster", "missing permission on the source: DESCRIBE; groups that the user may not describe are invisible, and not copied")
	}
	if plan.ACLs > 0 || p.SameOffsets() { // imports need it too
		p.reportMissing("cluster", p.Target, allowed(p.Target).lacks(kmsg.ACLOperationAlter))
	}
	return ctx.Err()
}
