package provision

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// Profile describes the target: what kind of broker it is, its limits, and which topic configs it accepts. A field
// keeps a default value if the target does not reveal it.
type Profile struct {
	Brokers int
	// Gateway is true if the target is a gateway and not Kafka. Iggy is true if it stores its records in Iggy.
	Gateway, Iggy bool
	// RequestLimit is the size of the largest request that the target accepts.
	RequestLimit int
	// FreeBytes is the free disk space of the first broker, or 0 if that is unknown.
	FreeBytes int64
	// Defaults are the configs of a new topic, or empty if they are unknown.
	Defaults cluster.Configs

	target      *cluster.Cluster
	probe       string // a name for topics that are validated and never created
	replication int16
	refusals    map[[2]string]error // the results of refuses, by a config's name and value
}

// Profile reads the target's Profile. It fails if the migration needs mirrors, and the target has none.
func (t Target) Profile(ctx context.Context, target cluster.Metadata) (*Profile, error) {
	o := t.Pair.Options
	p := &Profile{
		Brokers: len(target.Brokers), RequestLimit: 100 << 20, Defaults: cluster.Configs{},
		target: t.Pair.Target, probe: o.StateTopic + "-probe", replication: o.ReplicationFactor, refusals: map[[2]string]error{},
	}
	for _, ask := range []func(context.Context, int32) error{p.readBroker, p.readStorage, p.readDefaults} {
		err := p.target.RetryBrokers(ctx, target.Brokers, func(ids []int32) error { return ask(ctx, ids[0]) })
		if cluster.IsFatal(ctx, err) {
			return nil, err
		}
	}
	if !t.Pair.SameOffsets() {
		return p, nil
	}
	why, err := p.refuses(ctx, mirror.SourceConfig, "probe")
	if why != nil {
		return nil, fmt.Errorf("--offsets same needs a gateway whose release and backend support mirror topics, but the target responds: %w", why)
	}
	return p, err
}

func (p *Profile) readBroker(ctx context.Context, broker int32) error {
	described, err := p.target.Admin.DescribeBrokerConfigs(ctx, broker)
	if err != nil || len(described) == 0 {
		return err
	}
	values := cluster.Configs{}
	for _, c := range described[0].Configs {
		values[c.Key] = c.MaybeValue()
	}
	if limit, err := strconv.Atoi(values["socket.request.max.bytes"]); err == nil && limit > 0 {
		p.RequestLimit = limit
		p.Gateway = values.AreOfGateway()
	}
	return nil
}

func (p *Profile) readStorage(ctx context.Context, broker int32) error {
	dirs, err := p.target.Admin.DescribeBrokerLogDirs(ctx, broker, kadm.TopicsSet{p.probe: {0: {}}})
	for name, dir := range dirs {
		p.Iggy = p.Iggy || cluster.OnIggy(name)
		p.FreeBytes += max(0, dir.UsableBytes)
	}
	return err
}

// ReadDefaults reads the Defaults again. It returns only a fatal error.
func (p *Profile) ReadDefaults(ctx context.Context) error {
	err := p.target.Retry(ctx, func() error { return p.readDefaults(ctx, 0) })
	if cluster.IsFatal(ctx, err) {
		return err
	}
	return nil
}

// readDefaults validates a topic without configs, because the response lists the configs that it would get.
func (p *Profile) readDefaults(ctx context.Context, _ int32) error {
	created, err := p.Validate(ctx, p.probe, 1, nil)
	for name, c := range created.Configs {
		p.Defaults[name] = c.MaybeValue()
	}
	return err
}

// Validate asks whether a topic could be created.
func (p *Profile) Validate(ctx context.Context, name string, partitions int, c cluster.Configs) (kadm.CreateTopicResponse, error) {
	created, err := p.target.Admin.ValidateCreateTopics(ctx, int32(partitions&math.MaxInt32), p.replication, c.Pointers(), name)
	if err != nil {
		return kadm.CreateTopicResponse{}, err
	}
	return created[name], cluster.PermanentIfFull(cluster.Explained(created[name].Err, created[name].ErrMessage))
}

// refuses returns why the target does not accept a config, or nil. It finds out by validating a topic with only that
// config, and remembers the answer. err is a fatal error.
func (p *Profile) refuses(ctx context.Context, name, value string) (why, err error) {
	if p.needsMoreBrokers(name, value) {
		return errors.New("the target has fewer brokers"), nil
	}
	key := [2]string{name, value}
	if why, known := p.refusals[key]; known {
		return why, nil
	}
	err = p.target.Retry(ctx, func() error {
		_, why = p.Validate(ctx, p.probe, 1, cluster.Configs{name: value})
		return why
	})
	if cluster.IsFatal(ctx, err) {
		return nil, err
	}
	if !p.isAboutConfig(why) {
		why = nil
	}
	p.refusals[key] = why
	return why, nil
}

// needsMoreBrokers reports whether a config demands more in-sync replicas than a Kafka target has brokers.
func (p *Profile) needsMoreBrokers(name, value string) bool {
	replicas, _ := strconv.Atoi(value)
	return name == "min.insync.replicas" && !p.Gateway && replicas > p.Brokers
}

// isAboutConfig reports whether the target has refused the probe topic because of its one config. A policy may also
// refuse the topic for something else, such as its name. So POLICY_VIOLATION counts only if the target is known to
// accept the same topic without configs, which is how the Defaults were read.
func (p *Profile) isAboutConfig(refusal error) bool {
	acceptsPlainProbe := len(p.Defaults) > 0
	return errors.Is(refusal, kerr.InvalidConfig) || (errors.Is(refusal, kerr.PolicyViolation) && acceptsPlainProbe)
}
