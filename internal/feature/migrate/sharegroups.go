package migrate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

// shareGroup is what a share group has beside its start offsets. Unlike a consumer group, it takes
// its settings from the broker, including where it starts in a partition without an offset.
type shareGroup struct {
	// missing are the source's group configs that the target lacks.
	missing      configs
	fromEarliest bool
	// unplaced names a partition with records in which the source does not tell the group's position.
	unplaced string
}

func isShare(g kadm.ListedGroup) bool {
	return strings.EqualFold(g.GroupType, "share") || g.ProtocolType == "share"
}

// startOffsets returns a share group's start offsets in the form of committed offsets.
func startOffsets(ctx context.Context, c *cluster.Cluster, name string) (kadm.OffsetResponses, error) {
	described, err := c.Admin.DescribeShareGroupOffsets(ctx, name)
	offsets := kadm.OffsetResponses{}
	for _, partitions := range described[name].Offsets {
		for _, o := range partitions {
			offsets.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset}, Err: o.Err})
		}
	}
	return offsets, cmp.Or(err, described[name].Err)
}

func (gs *groups) readShareGroup(ctx context.Context, name string) (*shareGroup, error) {
	wanted, err := groupOverrides(ctx, gs.source, name)
	g := &shareGroup{missing: wanted, fromEarliest: wanted["share.auto.offset.reset"] == "earliest"}
	if err == nil && len(wanted) > 0 {
		var present configs
		present, err = groupOverrides(ctx, gs.target, name)
		for config := range present { // the target's own value may be deliberate
			delete(g.missing, config)
		}
	}
	if err != nil && !fatal(ctx, err) {
		gs.findings.add(Error, groupPrefix+name, "its configs cannot be read: %v", needing(err, "DESCRIBE_CONFIGS on the group"))
		return g, nil
	}
	return g, err
}

// promoted reports whether all topics of a share group are promoted, so that its configs are the
// target's own. A group without start offsets may read any topic.
func (g *group) promoted(s *survey) bool {
	if len(g.offsets) > 0 {
		return !slices.ContainsFunc(g.offsets, func(o groupOffset) bool { return !o.promoted })
	}
	return len(s.topics) > 0 && !slices.ContainsFunc(s.topics, func(t *topic) bool { return !t.promoted() })
}

func groupOverrides(ctx context.Context, c *cluster.Cluster, name string) (configs, error) {
	req, overrides := kmsg.NewPtrDescribeConfigsRequest(), configs{}
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}}
	return overrides, c.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, c.Client)
		if err != nil || len(resp.Resources) == 0 {
			return cmp.Or(err, error(kerr.UnknownServerError))
		}
		for _, config := range resp.Resources[0].Configs {
			if config.Source == kmsg.ConfigSourceGroupConfig && config.Value != nil {
				overrides[config.Name] = *config.Value
			}
		}
		return cluster.Refusal(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
	})
}

// copyShareGroup sets a share group's configs and start offsets. The target refuses the offsets while it has members.
func copyShareGroup(ctx context.Context, target *cluster.Cluster, g *group, offsets kadm.Offsets, mirrors map[string]cluster.Mirror) error {
	if len(g.share.missing) > 0 {
		resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.name}
		for name, value := range g.share.missing.pointers() {
			resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value})
		}
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = append(req.Resources, resource)
		resp, err := req.RequestWith(ctx, target.Client)
		if err == nil && len(resp.Resources) > 0 {
			err = cluster.Refusal(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
		}
		if err != nil {
			return needing(err, "ALTER_CONFIGS on the group")
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	return target.SetStartOffsets(ctx, g.name, offsets, mirrors)
}
