package provision

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// MaxMessageBytes is the config that limits the size of a batch.
const MaxMessageBytes = "max.message.bytes"

const (
	cleanupPolicy   = "cleanup.policy"
	timestampBefore = "message.timestamp.before.max.ms"
	timestampAfter  = "message.timestamp.after.max.ms"
)

// held are the configs that a topic with translated offsets has until it is finished. With them the target accepts
// every record that the source has ever accepted, and neither changes nor removes any.
var held = cluster.Configs{
	cleanupPolicy:            "delete",
	"retention.ms":           "-1",
	"retention.bytes":        "-1",
	"message.timestamp.type": "CreateTime",
	timestampBefore:          strconv.FormatInt(math.MaxInt64, 10),
	timestampAfter:           strconv.FormatInt(math.MaxInt64, 10),
	MaxMessageBytes:          strconv.Itoa(128 << 20),
}

// TopicConfigs are the overrides, or topic-level configs, that a source topic's copy gets on the target.
type TopicConfigs struct {
	// WhileCopying apply until the topic is finished, and Final afterwards.
	Final, WhileCopying cluster.Configs
}

// ConfigsFor chooses the overrides that make a target topic behave as the source's does: the source's
// own overrides, and its defaults where the target's differ. The source's configs must be known.
func (p *Profile) ConfigsFor(ctx context.Context, t *observe.Topic, f *assess.Findings) (TopicConfigs, error) {
	c, source := TopicConfigs{Final: cluster.Configs{}}, t.SourceConfigs.Value
	for name, value := range source.Effective.WithImpliedDefaults() {
		_, overridden := source.Overrides[name]
		needed := overridden || p.defaultMayDiffer(name, value)
		if !needed || cluster.IsClusterSpecific(name) {
			continue
		}
		switch why, err := p.refuses(ctx, name, value); {
		case err != nil:
			return c, err
		case why != nil:
			f.Add(assess.Warning, t.Name, "%s=%s is not copied: %v", name, value, why)
		default:
			c.Final[name] = value
		}
	}
	c.WhileCopying = maps.Clone(c.Final)
	if t.SameOffsets() {
		// Retention and limits do not apply to a mirror, so it has its final configs from the start. After the
		// promotion the target refuses mirror.source, and so refuses a late change with these configs as a whole.
		c.WhileCopying[mirror.SourceConfig] = t.MirrorSource
		return c, nil
	}
	for name, value := range held {
		switch why, err := p.refuses(ctx, name, value); {
		case err != nil:
			return c, err
		case why == nil:
			c.WhileCopying[name] = value
		case name != MaxMessageBytes && p.Defaults[name] != "":
			c.WhileCopying[name] = value // the copy needs it, so keep it, and let the target refuse the topic
		}
	}
	return c, nil
}

// defaultMayDiffer reports whether the target's default for a config differs from the source's. If the target's
// defaults are unknown, it assumes so for the held configs, which decide what a topic accepts and keeps.
func (p *Profile) defaultMayDiffer(name, sourceDefault string) bool {
	if len(p.Defaults) == 0 {
		return held[name] != ""
	}
	targetDefault, known := p.Defaults[name]
	return known && targetDefault != sourceDefault
}

// SetConfigs gives a target topic the wanted overrides, and removes all others.
func (t Target) SetConfigs(ctx context.Context, topic string, wanted cluster.Configs) error {
	present, err := t.Pair.Target.DescribeTopic(ctx, topic)
	if err != nil {
		return err
	}
	var changes []kadm.AlterConfig
	for name := range present.Overrides {
		if _, set := wanted[name]; !set && !cluster.IsClusterSpecific(name) {
			changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
		}
	}
	return t.AlterTopic(ctx, topic, append(changes, Setting(wanted)...))
}

// Setting returns the changes that set some configs.
func Setting(configs cluster.Configs) (changes []kadm.AlterConfig) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: new(configs[name])})
	}
	return changes
}
