package storedconfigs

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/storage/format"
)

const maxGroups = 10_000

// GroupLimits returns the ranges of the group configs, as Kafka's broker configs.
func GroupLimits(c coordinator.Config) map[string]string {
	return groupconfig.TimeoutLimits(groupconfig.ConsumerTimeouts, c)
}

var groupConfigTypes = map[groupconfig.Type]kmsg.ConfigType{
	groupconfig.String: kmsg.ConfigTypeString, groupconfig.Boolean: kmsg.ConfigTypeBoolean, groupconfig.Int: kmsg.ConfigTypeInt,
	groupconfig.Long: kmsg.ConfigTypeLong, groupconfig.List: kmsg.ConfigTypeList,
}

func groupEntry(d groupconfig.Definition, broker settings.Broker) topicconfig.Entry {
	e := topicadmin.StaticEntry(broker, d.BrokerName())
	e.Name, e.Value, e.Type, e.Documentation = d.Name, d.Default, groupConfigTypes[d.Type], d.Documentation
	e.Synonyms[0].Value = e.Value
	return e
}

func groupSchema(cfg coordinator.Config, broker settings.Broker) schema {
	var defaults []topicconfig.Entry
	for _, d := range groupconfig.Definitions(cfg) {
		defaults = append(defaults, groupEntry(d, broker))
	}
	return schema{
		kind: format.KindGroupConfigs, noun: "Group", source: kmsg.ConfigSourceGroupConfig, limit: maxGroups, defaults: defaults,
		emptyName: topicadmin.Refuse(kerr.InvalidRequest, "Default group resources are not allowed."),
		unknown: func(name string) topicadmin.Fault {
			return topicadmin.Refuse(kerr.InvalidConfig, "Unknown group config name: %s", name)
		},
		validate: func(c configs) topicadmin.Fault {
			if err := groupconfig.Validate(groupconfig.Values(c), cfg); err != nil {
				return topicadmin.Refuse(kerr.InvalidConfig, "%v", err)
			}
			return topicadmin.Fault{}
		},
	}
}

// GroupConfigs implements groupconfig.Source.
func (s *Store) GroupConfigs(group string) groupconfig.Values {
	return groupconfig.Values(s.tables[kmsg.ConfigResourceTypeGroupConfig].get(group))
}

// ConsumerTimeouts implements coordinator.GroupSettings.
func (s *Store) ConsumerTimeouts(group string) (session, heartbeat time.Duration) {
	return groupconfig.ConsumerTimeouts.In(s.GroupConfigs(group), s.groups)
}
