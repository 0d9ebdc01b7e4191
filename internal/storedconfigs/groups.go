package storedconfigs

import (
	"cmp"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/format"
)

const (
	maxGroups         = 10_000
	sessionTimeout    = "consumer.session.timeout.ms"
	heartbeatInterval = "consumer.heartbeat.interval.ms"
)

// timeout is a group config. Its range is Kafka's, widened to include the gateway's default.
type timeout struct {
	name, documentation string
	fallback, min, max  time.Duration
}

func timeouts(c coordinator.Config) (heartbeat, session timeout) {
	c = c.WithDefaults()
	h, s := c.ConsumerHeartbeatInterval, c.ConsumerSessionTimeout
	return timeout{heartbeatInterval, "Time between the heartbeats of a member.", h, min(h, 5*time.Second), max(h, 15*time.Second)},
		timeout{sessionTimeout, "Time without a heartbeat after which a member is removed.", s, min(s, 45*time.Second), max(s, time.Minute)}
}

// GroupLimits returns the ranges of the group configs, as Kafka's broker configs.
func GroupLimits(c coordinator.Config) map[string]string {
	heartbeat, session := timeouts(c)
	return map[string]string{
		"group.consumer.min.heartbeat.interval.ms": millis(heartbeat.min), "group.consumer.max.heartbeat.interval.ms": millis(heartbeat.max),
		"group.consumer.min.session.timeout.ms": millis(session.min), "group.consumer.max.session.timeout.ms": millis(session.max),
	}
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// duration returns a config in milliseconds, or 0 if it is not set.
func (c configs) duration(name string) time.Duration {
	value, set := c[name]
	if !set {
		return 0
	}
	ms, _ := strconv.ParseInt(value, 10, 32)
	return time.Duration(ms) * time.Millisecond
}

func (t timeout) entry(broker settings.Broker) topicconfig.Entry {
	e := topicadmin.StaticEntry(broker, "group."+t.name)
	e.Name, e.Value, e.Type, e.Documentation = t.name, millis(t.fallback), kmsg.ConfigTypeInt, t.documentation
	e.Synonyms[0].Value = e.Value
	return e
}

func (t timeout) validate(c configs) topicadmin.Fault {
	value, set := c[t.name]
	switch d := c.duration(t.name); {
	case set && d <= 0:
		return topicadmin.Refuse(kerr.InvalidConfig, "Invalid value %s for configuration %s: Value must be at least 1", value, t.name)
	case set && (d < t.min || d > t.max):
		return topicadmin.Refuse(kerr.InvalidConfig, "%s must be in the range %s to %s inclusive.", t.name, millis(t.min), millis(t.max))
	}
	return topicadmin.Fault{}
}

func groupSchema(cfg coordinator.Config, broker settings.Broker) schema {
	heartbeat, session := timeouts(cfg)
	return schema{
		kind: format.KindGroupConfigs, noun: "Group", source: kmsg.ConfigSourceGroupConfig, limit: maxGroups,
		defaults:  []topicconfig.Entry{heartbeat.entry(broker), session.entry(broker)},
		emptyName: topicadmin.Refuse(kerr.InvalidRequest, "Default group resources are not allowed."),
		unknown: func(name string) topicadmin.Fault {
			return topicadmin.Refuse(kerr.InvalidConfig, "Unknown group config name: %s", name)
		},
		validate: func(c configs) topicadmin.Fault {
			fault := cmp.Or(heartbeat.validate(c), session.validate(c))
			if fault.OK() && cmp.Or(c.duration(sessionTimeout), session.fallback) <= cmp.Or(c.duration(heartbeatInterval), heartbeat.fallback) {
				return topicadmin.Refuse(kerr.InvalidConfig, "%s must be greater than %s", sessionTimeout, heartbeatInterval)
			}
			return fault
		},
	}
}

// ConsumerTimeouts implements coordinator.GroupSettings. It ignores configs that have become
// invalid because the gateway's defaults changed.
func (s *Store) ConsumerTimeouts(group string) (session, heartbeat time.Duration) {
	t := s.tables[kmsg.ConfigResourceTypeGroupConfig]
	c := t.get(group)
	if c == nil || !t.validate(c).OK() {
		return 0, 0
	}
	return c.duration(sessionTimeout), c.duration(heartbeatInterval)
}
