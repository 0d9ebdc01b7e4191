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

// permissiveConfigs are the configs that a topic with translated offsets has until it is finished. With them the target
// accepts every record that the source has ever accepted, and neither changes nor removes any.
var permissiveConfigs = cluster.Configs{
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
		switch refusal, err := p.refuses(ctx, name, value); {
		case err != nil:
			return c, err
		case refusal != nil:
			f.Add(assess.Warning, t.Name, "%s=%s is not copied: %v", name, value, refusal)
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
	for name, value := range permissiveConfigs {
		refusal, err := p.refuses(ctx, name, value)
		if err != nil {
			return c, err
		}
		if refusal == nil || p.isEssential(name) {
			c.WhileCopying[name] = value
		}
	}
	return c, nil
}

// isEssential reports whether a copy needs one of permissiveConfigs even if the target refuses its value. The target then
// refuses the whole topic, which is better than a copy whose records it changes or removes.
//
// A config that is not among the target's defaults is not essential, because the target may not have it at all. Neither
// is max.message.bytes: with a lower limit, a large batch fails with an error, and nothing is lost.
func (p *Profile) isEssential(name string) bool {
	return name != MaxMessageBytes && p.Defaults[name] != ""
}

// defaultMayDiffer reports whether the target's default for a config differs from the source's. If the target's
// defaults are unknown, it assumes so for permissiveConfigs, which decide what a topic accepts and keeps.
func (p *Profile) defaultMayDiffer(name, sourceDefault string) bool {
	if len(p.Defaults) == 0 {
		return permissiveConfigs[name] != ""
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
