package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/provision"
)

// This file predicts which of a run's changes of topics and groups the target will refuse. Where Kafka can validate a
// request without carrying it out, the plan sends the request that the run would.

// stateRefusal reports a state topic that cannot be created.
func (p *planner) stateRefusal(ctx context.Context, _ *Plan) error {
	name := p.Options.StateTopic
	if p.snapshot.TargetMetadata.MayHave(name) || p.denied[name] {
		return nil
	}
	err := p.Target.Retry(ctx, func() error {
		return p.creationRefusal(ctx, name, 1, provision.Target{Pair: p.Pair}.StateConfigs())
	})
	if cluster.IsFatal(ctx, err) {
		return err
	}
	if err != nil {
		p.findings.Add(assess.Error, name, "the state topic cannot be created: %v", err)
	}
	return nil
}

// creationRefusal returns why the target would refuse to create a topic that the snapshot lacks, or nil. A running
// replica may have created the topic since the snapshot, which is no obstacle.
func (p *planner) creationRefusal(ctx context.Context, name string, partitions int, configs cluster.Configs) error {
	_, refusal := p.profile.Validate(ctx, name, partitions, configs)
	if !errors.Is(refusal, kerr.TopicAlreadyExists) {
		return refusal
	}
	target, err := p.Target.Metadata(ctx)
	if err != nil || target.MayHave(name) {
		return err
	}
	return refusal // something that is not listed has the name, such as an Iggy topic without partitions
}

// topicRefusal returns why the target would refuse to give a topic its partitions or the configs for the copy, or nil.
func (p *planner) topicRefusal(ctx context.Context, t *observe.Topic, configs cluster.Configs) error {
	partitions := len(t.Partitions)
	if !t.Target.Present() {
		return p.creationRefusal(ctx, t.Name, partitions, configs)
	}
	if t.Stored == nil {
		if err := p.Target.ValidateConfigs(ctx, configs.ChangeToSet(kmsg.ConfigResourceTypeTopic, t.Name)); err != nil {
			return fmt.Errorf("the configs cannot be set: %w", err)
		}
	}
	if t.Promoted() || partitions <= t.Target.Value.PartitionCount() {
		return nil
	}
	grown, err := p.Target.Admin.ValidateUpdatePartitions(ctx, partitions, t.Name)
	if err = cmp.Or(err, cluster.Explained(grown[t.Name].Err, grown[t.Name].ErrMessage)); err != nil {
		return fmt.Errorf("partitions cannot be added: %w", cluster.PermanentIfFull(err))
	}
	return nil
}

// metadataLimit is the broker config that limits the metadata of a commit.
const metadataLimit = "offset.metadata.max.bytes"

// groupRefusals reports the groups whose offsets or configs the target would refuse.
func (p *planner) groupRefusals(ctx context.Context, _ *Plan) error {
	target := p.Target.WithRetryLimit(observe.CommandRetries)
	brokers, err := target.DescribeBrokers(ctx, p.snapshot.TargetMetadata.Brokers, []string{metadataLimit})
	if err != nil {
		return err
	}
	limit := int64(-1) // the highest of all brokers, because it is unknown which one will coordinate a group
	for _, b := range brokers {
		limit = max(limit, b.Effective.Int(metadataLimit))
	}
	for _, g := range p.snapshot.Groups {
		var refusal error
		switch {
		case !g.Known(), g.ActiveOnTarget():
		case g.Share != nil:
			refusal = shareGroupRefusal(ctx, target, g)
		case limit >= 0:
			refusal = metadataRefusal(g, limit)
		}
		if cluster.IsFatal(ctx, refusal) {
			return refusal
		}
		if refusal != nil {
			p.findings.Add(assess.Error, g.Subject(), "its offsets cannot be copied, because %v", refusal)
		}
	}
	return nil
}

func shareGroupRefusal(ctx context.Context, target *cluster.Cluster, g *observe.Group) error {
	_, err := target.StartOffsets(ctx, g.Name)
	if cluster.Unsupported(err) || errors.Is(err, kerr.UnsupportedVersion) {
		return errors.New("the target has no share groups")
	}
	if len(g.Share.MissingConfigs) == 0 {
		return nil
	}
	err = target.Retry(ctx, func() error {
		return cluster.WithPermissionHint(target.ValidateConfigs(ctx, g.Share.MissingConfigs.ChangeToSet(kmsg.ConfigResourceTypeGroupConfig, g.Name)), "ALTER_CONFIGS on the group")
	})
	if err != nil {
		return fmt.Errorf("its configs (%s) are refused: %w", describeConfigs(g.Share.MissingConfigs), err)
	}
	return nil
}

func metadataRefusal(g *observe.Group, limit int64) error {
	for _, o := range g.Offsets {
		// Despite the config's name, Kafka counts the characters of a Java string.
		if size := len(utf16.Encode([]rune(o.Source.Metadata))); int64(size) > limit && !o.TopicPromoted {
			return fmt.Errorf("the metadata of its commit for %s has %d characters, and the target's %s is %d", o.Partition, size, metadataLimit, limit)
		}
	}
	return nil
}

// groupConfigs reports the configs of consumer and streams groups that the target lacks, because no run copies them.
func (p *planner) groupConfigs(ctx context.Context, _ *Plan) error {
	var names []string
	for _, g := range p.snapshot.Groups {
		if g.Known() && g.Share == nil {
			names = append(names, g.Name)
		}
	}
	// A broker before Kafka 4.0 has no such configs, and responds with errors.
	source, err := p.Source.WithRetryLimit(observe.CommandRetries).Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, names)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return len(source[name].Overrides) == 0 })
	target, err := p.Target.WithRetryLimit(observe.CommandRetries).Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, names)
	if err != nil {
		return err
	}
	for _, name := range names {
		missing := source[name].Overrides
		maps.DeleteFunc(missing, func(config, value string) bool { return target[name].Effective[config] == value })
		if len(missing) > 0 {
			p.findings.Add(assess.Warning, observe.GroupSubjectPrefix+name, "run does not copy its configs, so set them on the target: %s", describeConfigs(missing))
		}
	}
	return p.shareDefaults(ctx)
}

func describeConfigs(c cluster.Configs) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		all = append(all, name+"="+c[name])
	}
	return strings.Join(all, ", ")
}
