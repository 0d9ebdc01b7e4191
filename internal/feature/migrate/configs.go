package migrate

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/common/mirror"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

// configs are topic configs by name.
type configs map[string]string

func valuesOf(described kadm.ResourceConfig) configs {
	values := configs{}
	for _, c := range described.Configs {
		values[c.Key] = c.MaybeValue()
	}
	return values
}

func (c configs) pointers() map[string]*string {
	pointers := make(map[string]*string, len(c))
	for name, value := range c {
		pointers[name] = &value
	}
	return pointers
}

const (
	maxMessageBytes = "max.message.bytes"
	cleanupPolicy   = "cleanup.policy"
)

// held are the configs of a topic until it is finished. With them the target takes every record
// that the source has ever taken, and neither changes nor removes any.
var held = configs{
	cleanupPolicy:                     "delete",
	"retention.ms":                    "-1",
	"retention.bytes":                 "-1",
	"message.timestamp.type":          "CreateTime",
	"message.timestamp.before.max.ms": strconv.FormatInt(math.MaxInt64, 10),
	"message.timestamp.after.max.ms":  strconv.FormatInt(math.MaxInt64, 10),
	maxMessageBytes:                   strconv.Itoa(128 << 20),
}

// profile is what the target is and accepts. What the target does not tell has a default.
type profile struct {
	target       *cluster.Cluster
	probe        string // a name for topics that are validated and never created
	replication  int16
	brokers      int
	gateway      bool
	iggy         bool
	requestLimit int
	freeBytes    int64               // of the first broker; 0 if unknown
	defaults     configs             // of a new topic; empty if unknown
	refusals     map[[2]string]error // by name and value; nil if accepted
}

func (m *Migration) profile(ctx context.Context, target cluster.Metadata) (*profile, error) {
	p := &profile{
		target: m.target, probe: m.options.StateTopic + "-probe", replication: m.options.ReplicationFactor, brokers: len(target.Brokers),
		requestLimit: 100 << 20, defaults: configs{}, refusals: map[[2]string]error{},
	}
	for _, ask := range []func(context.Context, int32) error{p.readBroker, p.readStorage, p.readDefaults} {
		if err := m.target.Retry(ctx, func() error { return ask(ctx, target.Brokers[0]) }); fatal(ctx, err) {
			return nil, err
		}
	}
	return p, nil
}

func (p *profile) readBroker(ctx context.Context, broker int32) error {
	described, err := p.target.Admin.DescribeBrokerConfigs(ctx, broker)
	if err != nil || len(described) == 0 {
		return err
	}
	values := valuesOf(described[0])
	if limit, err := strconv.Atoi(values["socket.request.max.bytes"]); err == nil && limit > 0 {
		p.requestLimit = limit
		p.gateway = values["num.network.threads"] == "" // every Kafka broker has both
	}
	return nil
}

func (p *profile) readStorage(ctx context.Context, broker int32) error {
	dirs, err := p.target.Admin.DescribeBrokerLogDirs(ctx, broker, kadm.TopicsSet{p.probe: {0: {}}})
	for name, dir := range dirs {
		p.iggy, p.freeBytes = p.iggy || strings.HasPrefix(name, "iggy://"), p.freeBytes+max(0, dir.UsableBytes)
	}
	return err
}

func (p *profile) readDefaults(ctx context.Context, _ int32) error {
	created, err := p.validate(ctx, p.probe, 1, nil)
	for name, c := range created.Configs {
		p.defaults[name] = c.MaybeValue()
	}
	return err
}

// validate asks whether a topic could be created.
func (p *profile) validate(ctx context.Context, name string, partitions int, c configs) (kadm.CreateTopicResponse, error) {
	created, err := p.target.Admin.ValidateCreateTopics(ctx, int32(partitions&math.MaxInt32), p.replication, c.pointers(), name)
	if err != nil {
		return kadm.CreateTopicResponse{}, err
	}
	return created[name], refusal(created[name].Err, created[name].ErrMessage)
}

// refusal joins an error of kadm and the broker's message.
func refusal(err error, message string) error {
	if code := (*kerr.Error)(nil); errors.As(err, &code) {
		return cluster.Refusal(code.Code, &message)
	}
	return err
}

// refuses returns why the target does not take a config, or nil.
func (p *profile) refuses(ctx context.Context, name, value string) (why, err error) {
	if replicas, _ := strconv.Atoi(value); name == "min.insync.replicas" && !p.gateway && replicas > p.brokers {
		return errors.New("the target has fewer brokers"), nil
	}
	key := [2]string{name, value}
	if why, known := p.refusals[key]; known {
		return why, nil
	}
	err = p.target.Retry(ctx, func() error {
		_, why = p.validate(ctx, p.probe, 1, configs{name: value})
		return why
	})
	if fatal(ctx, err) {
		return nil, err
	}
	if !errors.Is(why, kerr.InvalidConfig) && !errors.Is(why, kerr.PolicyViolation) || len(p.defaults) == 0 && !errors.Is(why, kerr.InvalidConfig) {
		why = nil // not about the config
	}
	p.refusals[key] = why
	return why, nil
}

// topicConfigs is how the target gets a source topic's configs.
type topicConfigs struct {
	// effective are the source's values.
	effective configs
	// final are the target's overrides after finish, and copying those before.
	final, copying configs
}

// configsFor chooses the overrides that make a target topic behave as the source's does: the source's
// own overrides, and its defaults where the target's differ.
func (p *profile) configsFor(ctx context.Context, source kadm.ResourceConfig, f *findings) (topicConfigs, error) {
	t := topicConfigs{effective: configs{}, final: configs{}}
	for _, c := range source.Configs {
		if c.Value == nil || local(c.Key) {
			continue
		}
		t.effective[c.Key] = *c.Value
		byDefault, known := p.defaults[c.Key]
		differs := known && byDefault != *c.Value || len(p.defaults) == 0 && held[c.Key] != ""
		if c.Source != kmsg.ConfigSourceDynamicTopicConfig && !differs {
			continue
		}
		switch why, err := p.refuses(ctx, c.Key, *c.Value); {
		case err != nil:
			return t, err
		case why != nil:
			f.add(Warning, source.Name, "%s=%s is not copied: %v", c.Key, *c.Value, why)
		default:
			t.final[c.Key] = *c.Value
		}
	}
	t.copying = maps.Clone(t.final)
	for name, value := range held {
		switch why, err := p.refuses(ctx, name, value); {
		case err != nil:
			return t, err
		case why == nil:
			t.copying[name] = value
		case name != maxMessageBytes && p.defaults[name] != "":
			t.copying[name] = value // essential, so the topic is refused
		}
	}
	return t, nil
}

// setConfigs gives a target topic the wanted overrides, and removes all others.
func (m *Migration) setConfigs(ctx context.Context, topic string, wanted configs) error {
	present, err := describeConfigs(ctx, m.target, topic)
	if err != nil {
		return err
	}
	var changes []kadm.AlterConfig
	for _, c := range present.Configs {
		if _, set := wanted[c.Key]; !set && c.Source == kmsg.ConfigSourceDynamicTopicConfig && !local(c.Key) {
			changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: c.Key})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: new(wanted[name])})
	}
	return m.alterTopic(ctx, topic, changes)
}

// local reports whether a config belongs to one cluster.
func local(config string) bool {
	return strings.HasSuffix(config, ".replication.throttled.replicas") || config == mirror.SourceConfig || config == topicconfig.Format
}

// description is a topic's configs, or why they cannot be read.
type description struct {
	configs configs
	err     error
}

// describeTopics returns the named configs of many topics, or all of them. It retries.
func describeTopics(ctx context.Context, c *cluster.Cluster, topics []string, names ...string) (map[string]description, error) {
	all := map[string]description{}
	for chunk := range slices.Chunk(topics, topicsPerRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, topic := range chunk {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names})
			all[topic] = description{err: errors.New("the response omits the topic")}
		}
		if err := c.Retry(ctx, func() error {
			resp, err := req.RequestWith(ctx, c.Client)
			if err != nil {
				return err
			}
			for _, r := range resp.Resources {
				d := description{configs{}, cluster.Refusal(r.ErrorCode, r.ErrorMessage)}
				if cluster.Temporary(d.err) && !errors.Is(d.err, kerr.UnknownTopicOrPartition) {
					return d.err
				}
				for _, config := range r.Configs {
					if config.Value != nil {
						d.configs[config.Name] = *config.Value
					}
				}
				all[r.ResourceName] = d
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// describeConfigs returns a topic's configs. It retries.
func describeConfigs(ctx context.Context, c *cluster.Cluster, name string) (config kadm.ResourceConfig, err error) {
	err = c.RetryTopic(ctx, name, func() error {
		described, err := c.Admin.DescribeTopicConfigs(ctx, name)
		if err == nil {
			config, err = described.On(name, nil)
		}
		if err == nil {
			err = refusal(config.Err, config.ErrMessage)
		}
		return err
	})
	return config, err
}

func (m *Migration) configsOf(ctx context.Context, p *profile, t *topic, f *findings) (topicConfigs, error) {
	source, err := describeConfigs(ctx, m.source, t.name)
	if err != nil {
		return topicConfigs{}, err
	}
	c, err := p.configsFor(ctx, source, f)
	if t.mirror != "" && err == nil {
		// Retention and limits do not apply to a mirror. The target refuses this config, and so all of them, after the promotion.
		c.copying = maps.Clone(c.final)
		c.copying[mirror.SourceConfig] = t.mirror
	}
	return c, err
}
