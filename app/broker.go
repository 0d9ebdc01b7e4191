package app

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"strconv"

	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/configs/storedconfigs"
)

// brokerSettings returns this node's configs for DescribeConfigs, under Kafka's names. Each config
// comes from a key of the gateway's own configuration, and is marked as set if the user set that
// key. Keys without a Kafka equivalent are omitted, because admin tools could not interpret them.
func (l loaded) brokerSettings(topics *topicconfig.Catalog) settings.Broker {
	// Report the values in effect: the limit on open files may lower max_connections.
	b := brokerConfigs(l.fittedToFileLimit(), func(key string) bool { _, set := l.origin[key]; return set })
	defaults := brokerConfigs(DefaultConfig(), func(string) bool { return false }).Values
	// For a config that the user set, DescribeConfigs also lists the default value, as a synonym.
	b.Defaults = map[string]string{}
	for name := range b.Set {
		if value, ok := defaults[name]; ok && name != "broker.id" && name != "node.id" {
			b.Defaults[name] = value
		}
	}
	// Show the defaults of these topic configs under their broker names, such as log.retention.ms.
	for _, name := range []string{"retention.ms", "retention.bytes", "cleanup.policy", "message.timestamp.type", "min.insync.replicas"} {
		definition, _ := topics.Lookup(name)
		b.Values[definition.Broker] = definition.Default
	}
	return b.Broker
}

// brokerView is the gateway's configuration, expressed as Kafka broker configs.
type brokerView struct {
	settings.Broker
	keys map[string]string // the gateway's configuration key for each Kafka config name
}

// brokerConfigs translates a configuration to Kafka's broker configs. isSet reports whether the
// user set one of the gateway's keys.
func brokerConfigs(c Config, isSet func(key string) bool) brokerView {
	b := brokerView{settings.Broker{Values: map[string]string{}, Set: map[string]bool{}}, map[string]string{}}
	show := func(name, key, value string) {
		b.Values[name], b.keys[name] = value, key
		if isSet(key) {
			b.Set[name] = true
		}
	}
	node := strconv.Itoa(int(c.NodeID))
	show("broker.id", "node_id", node)
	show("node.id", "node_id", node)
	show("broker.rack", "rack", c.Rack)
	show("num.partitions", "topics.default_partitions", fmt.Sprint(c.Topics.DefaultPartitions))
	show("auto.create.topics.enable", "topics.auto_create", fmt.Sprint(c.Topics.AutoCreate))
	show("delete.topic.enable", "topics.delete_enable", fmt.Sprint(c.Topics.DeleteEnable))
	show("message.max.bytes", "message.max_bytes", fmt.Sprint(c.Message.MaxBytes))
	show("socket.request.max.bytes", "max_frame_size", fmt.Sprint(c.Server.MaxFrameSize))
	show("connections.max.idle.ms", "idle_timeout", fmt.Sprint(c.Server.IdleTimeout.Milliseconds()))
	show("fetch.max.bytes", "fetch.max_bytes", fmt.Sprint(c.Fetch.MaxBytes))
	show("offset.metadata.max.bytes", "offsets.metadata_max", fmt.Sprint(c.Offsets.MetadataMax))
	show("group.min.session.timeout.ms", "groups.min_session_timeout", fmt.Sprint(c.Groups.MinSessionTimeout.Milliseconds()))
	show("group.max.session.timeout.ms", "groups.max_session_timeout", fmt.Sprint(c.Groups.MaxSessionTimeout.Milliseconds()))
	show("group.initial.rebalance.delay.ms", "groups.initial_rebalance_delay", fmt.Sprint(c.Groups.InitialRebalanceDelay.Milliseconds()))
	show("group.max.size", "groups.max_members", fmt.Sprint(c.Groups.MaxMembers))
	show("producer.id.expiration.ms", "producer.id_expiration", fmt.Sprint(c.Producer.IDExpiration.Milliseconds()))
	show("max.connections", "max_connections", fmt.Sprint(c.Server.MaxConnections))
	show("max.connections.per.ip", "max_connections_per_address", fmt.Sprint(cmp.Or(c.Server.MaxConnectionsPerAddress, math.MaxInt32)))
	show("max.request.partition.size.limit", "describe_partitions_max", fmt.Sprint(c.DescribePartitionsMax))
	show("telemetry.max.bytes", "telemetry.max_bytes", fmt.Sprint(c.Telemetry.MaxBytes))
	show("transaction.max.timeout.ms", "transactions.max_timeout", fmt.Sprint(c.Transactions.MaxTimeout.Milliseconds()))
	show("transactional.id.expiration.ms", "transactions.id_expiration", fmt.Sprint(c.Transactions.IDExpiration.Milliseconds()))

	groups := c.Groups.WithDefaults()
	show("group.consumer.max.size", "groups.max_members", fmt.Sprint(groups.MaxMembers))
	show("group.consumer.session.timeout.ms", "groups.consumer_session_timeout", fmt.Sprint(groups.ConsumerSessionTimeout.Milliseconds()))
	show("group.consumer.heartbeat.interval.ms", "groups.consumer_heartbeat_interval", fmt.Sprint(groups.ConsumerHeartbeatInterval.Milliseconds()))
	maps.Copy(b.Values, storedconfigs.GroupLimits(groups))
	show("offsets.retention.check.interval.ms", "groups.offsets_check_interval", fmt.Sprint(groups.OffsetsCheckInterval.Milliseconds()))
	show("offsets.retention.minutes", "groups.offsets_retention", fmt.Sprint(int64(math.Ceil(groups.EffectiveOffsetsRetention().Minutes()))))
	if groups.Coordinator == "memory" { // the memory coordinator never expires offsets
		b.Values["offsets.retention.minutes"] = fmt.Sprint(math.MaxInt32)
	}
	switch chosen.Choice(c.Storage.Backend) {
	case chosen.Embedded, chosen.Memory:
		show("log.retention.check.interval.ms", "storage.retention_interval", fmt.Sprint(c.Storage.RetentionInterval.Milliseconds()))
	case chosen.Iggy:
		b.Values["log.retention.check.interval.ms"] = fmt.Sprint(iggy.RetentionInterval.Milliseconds())
	}

	// These values are not configurable.
	maps.Copy(b.Values, map[string]string{
		"default.replication.factor":               "1",
		"offsets.topic.num.partitions":             "1",
		"offsets.topic.replication.factor":         "1",
		"transaction.state.log.min.isr":            "1",
		"transaction.state.log.replication.factor": "1",
		"log.retention.hours":                      "168",
		"log.retention.minutes":                    "",
		"log.roll.hours":                           "168",
	})
	return b
}
