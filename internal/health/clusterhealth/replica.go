package clusterhealth

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// checkReplica asks for the verdict of a gateway with replica.source. It tries all gateways, because
// they may differ in that setting or in their release.
func (e *examination) checkReplica(ctx context.Context, m *kmsg.MetadataResponse) {
	if len(e.up) == 0 {
		e.add(replica, Unknown, "", "no gateway can be asked")
		return
	}
	for _, id := range slices.Sorted(maps.Keys(e.up)) {
		switch status, err := replicastatus.Ask(ctx, e.gateway(id)); {
		case denied(err):
			e.add(replica, Unknown, "", "its problems are hidden without DESCRIBE on the cluster")
			return
		case err != nil:
			e.add(replica, Unknown, gatewayName(id), "does not say whether it is a replica: %s", brief(err))
		case status != nil:
			for _, p := range status.Problems {
				severity := Warn
				if p.Error {
					severity = Fail
				}
				e.add(replica, severity, p.Subject, "%s", p.Message)
			}
			e.summary[replica] = "it has the state " + string(status.State) + ", and the source " + status.Source
			if len(status.LeftOut) > 0 {
				e.summary[replica] += "; it leaves out " + replicastatus.DescribeLeftOut(status.LeftOut)
			}
			return
		}
	}
	e.summary[replica] = "no gateway has replica.source"
	if slices.ContainsFunc(m.Topics, func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == pair.DefaultStateTopic }) {
		e.checkMirrors(ctx, m)
	}
}

// checkMirrors finds the mirrors that a migrate command copies. Only a client of their source can
// tell whether they are current.
func (e *examination) checkMirrors(ctx context.Context, m *kmsg.MetadataResponse) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range m.Topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: *t.Topic, ConfigNames: []string{topicconfig.MirrorSource},
		})
	}
	resp, err := req.RequestWith(ctx, e.seed())
	for _, r := range cmp.Or(resp, new(kmsg.DescribeConfigsResponse)).Resources {
		err = cmp.Or(err, kerr.ErrorForCode(r.ErrorCode))
		if slices.ContainsFunc(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return c.Value != nil && *c.Value != "" }) {
			e.add(replica, Unknown, r.ResourceName, "is a mirror that no gateway copies by itself; check it with migrate status")
		}
	}
	if err != nil {
		e.add(replica, Unknown, "", "migrate has run here, and without the topics' configs it cannot be told whether mirrors remain: %s", brief(err))
	}
}
