package describeconfigs

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// describeBroker returns the configs of this node, or an error code and message in the result's
// fault field. name is the broker ID. An empty name asks for the dynamic configs of the whole
// cluster.
func (s server) describeBroker(req *kmsg.DescribeConfigsRequest, name string) resource {
	var dynamic []topicconfig.Entry
	if s.Stored != nil {
		dynamic, _ = s.Stored.Describe(kmsg.ConfigResourceTypeBroker, name)
	}
	if name == "" {
		return resource{configs: configsOf(req, dynamic)}
	}
	id, err := strconv.ParseInt(name, 10, 32)
	switch {
	case err != nil:
		return resource{fault: topicadmin.Refuse(kerr.InvalidRequest, "Broker id must be an integer, but it is: %s", name)}
	case int32(id) != s.Node.ID:
		return resource{fault: topicadmin.Refuse(kerr.InvalidRequest,
			"Unexpected broker id, expected %d or empty string, but received %s", s.Node.ID, name)}
	}
	// Start with the static configs, and let the dynamic ones override them.
	byName := map[string]topicconfig.Entry{}
	for _, broker := range []settings.Broker{s.Broker, listenerConfigs(s.Node)} {
		for name := range broker.Values {
			e := topicadmin.StaticEntry(broker, name)
			e.Type = brokerConfigType(name)
			byName[name] = e
		}
	}
	for _, e := range dynamic {
		byName[e.Name] = e
	}
	configs := configsOf(req, slices.SortedFunc(maps.Values(byName), func(a, b topicconfig.Entry) int { return strings.Compare(a.Name, b.Name) }))
	for i := range configs {
		c := &configs[i]
		c.ReadOnly = s.Stored == nil || !s.Stored.Dynamic(c.Name) // a dynamic config can be changed at run time
		if c.ReadOnly && *c.Value == "" {                         // an empty static value means that the config is not set
			c.Value, c.ConfigSynonyms = nil, nil
		}
	}
	return resource{configs: configs}
}

// listenerConfigs returns the broker configs that describe the open listeners. The listener named
// "default" is reported under the name of its security protocol, as in Kafka's default
// configuration, unless another listener has that name.
func listenerConfigs(node *settings.Node) settings.Broker {
	listeners := node.Listeners()
	var bound, advertised, protocols, mechanisms []string
	for _, l := range listeners {
		name := strings.ToUpper(l.Name)
		if name == "DEFAULT" && !slices.ContainsFunc(listeners, func(other settings.Listener) bool { return strings.EqualFold(other.Name, l.Protocol) }) {
			name = l.Protocol
		}
		host := l.Host
		if strings.Contains(host, ":") {
			host = "[" + host + "]"
		}
		bound = append(bound, name+"://"+node.BoundAddress(l.Name))
		advertised = append(advertised, fmt.Sprintf("%s://%s:%d", name, host, l.Port))
		protocols = append(protocols, name+":"+l.Protocol)
		mechanisms = append(mechanisms, l.Mechanisms...)
	}
	slices.Sort(mechanisms)
	// Set marks the configs that were set explicitly, as opposed to defaults.
	b := settings.Broker{Values: map[string]string{}, Set: map[string]bool{}}
	for name, items := range map[string][]string{
		"listeners": bound, "advertised.listeners": advertised, "listener.security.protocol.map": protocols,
		"sasl.enabled.mechanisms": slices.Compact(mechanisms),
	} {
		if len(items) > 0 {
			b.Values[name], b.Set[name] = strings.Join(items, ","), true
		}
	}
	return b
}

// brokerConfigType returns the type that Kafka 4.4 gives for a broker config.
func brokerConfigType(name string) kmsg.ConfigType {
	switch name {
	case "auto.create.topics.enable", "delete.topic.enable":
		return kmsg.ConfigTypeBoolean
	case "log.cleanup.policy", "listeners", "advertised.listeners", "sasl.enabled.mechanisms":
		return kmsg.ConfigTypeList
	case "log.message.timestamp.type", "listener.security.protocol.map":
		return kmsg.ConfigTypeString
	case "log.retention.ms", "log.retention.bytes", "connections.max.idle.ms", "log.retention.check.interval.ms",
		"offsets.retention.check.interval.ms":
		return kmsg.ConfigTypeLong
	case "offsets.topic.replication.factor", "transaction.state.log.replication.factor":
		return kmsg.ConfigTypeShort
	}
	return kmsg.ConfigTypeInt
}
