package assess

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file lists the broker configs that applications depend on, which are defaults for topics and limits for clients.
// For each, it says how to read its value, and how an operator can set it on the target. CompareBrokers (brokers.go)
// goes through the list.

// brokerConfig is one config to compare, under Kafka's name for it.
type brokerConfig struct {
	name string
	// gatewayKey is the name of the equivalent setting in the gateway's configuration file. It is empty for a topic
	// default, which an operator sets as a dynamic config instead. unit is the suffix that a value needs in that file,
	// such as "ms".
	gatewayKey, unit string
	// deletesMore compares two values of the config. It reports whether the first can delete records that the second keeps.
	// It is nil if the config never deletes records.
	deletesMore func(value, other string) bool
	// onlyInNewerKafka is true if older versions of Kafka do not have the config.
	onlyInNewerKafka bool
	// sharesGatewayKey is true if several of Kafka's configs have the same key. One setting cannot equal them all, so
	// it only has to be at least as high as each of them.
	sharesGatewayKey bool
}

func (c brokerConfig) isTopicDefault() bool { return c.gatewayKey == "" }

const (
	retentionMillis     = "log.retention.ms"
	retentionMinutes    = "log.retention.minutes"
	retentionHours      = "log.retention.hours"
	retentionBytes      = "log.retention.bytes"
	cleanupPolicy       = "log.cleanup.policy"
	timestampBefore     = "log.message.timestamp.before.max.ms"
	timestampAfter      = "log.message.timestamp.after.max.ms"
	timestampDifference = "log.message.timestamp.difference.max.ms"
	offsetsRetention    = "offsets.retention.minutes"
	requestBytes        = "socket.request.max.bytes"
)

var brokerConfigs = []brokerConfig{
	{name: retentionMillis, deletesMore: isLower},
	{name: retentionBytes, deletesMore: isLower},
	{name: cleanupPolicy, deletesMore: addsPolicy},
	{name: "log.cleaner.delete.retention.ms", deletesMore: isLower},
	{name: "log.cleaner.min.compaction.lag.ms", deletesMore: isLower},
	{name: "log.cleaner.max.compaction.lag.ms", onlyInNewerKafka: true},
	// With CreateTime, retention counts from the producer's timestamp, which can be old when the record arrives.
	{name: "log.message.timestamp.type", deletesMore: func(value, _ string) bool { return value == "CreateTime" }},
	{name: timestampBefore},
	{name: timestampAfter},
	{name: "compression.type"},
	{name: "message.max.bytes"},

	{name: requestBytes, gatewayKey: "max_frame_size"},
	{name: "fetch.max.bytes", gatewayKey: "fetch.max_bytes", onlyInNewerKafka: true},
	{name: "num.partitions", gatewayKey: "topics.default_partitions"},
	{name: "auto.create.topics.enable", gatewayKey: "topics.auto_create"},
	{name: "delete.topic.enable", gatewayKey: "topics.delete_enable", deletesMore: isTrue},

	{name: "group.min.session.timeout.ms", gatewayKey: "groups.min_session_timeout", unit: "ms"},
	{name: "group.max.session.timeout.ms", gatewayKey: "groups.max_session_timeout", unit: "ms"},
	{name: "group.max.size", gatewayKey: "groups.max_members", onlyInNewerKafka: true, sharesGatewayKey: true},
	{name: "group.consumer.max.size", gatewayKey: "groups.max_members", onlyInNewerKafka: true, sharesGatewayKey: true},
	{name: "group.consumer.session.timeout.ms", gatewayKey: "groups.consumer_session_timeout", unit: "ms",
		onlyInNewerKafka: true},
	{name: "group.consumer.heartbeat.interval.ms", gatewayKey: "groups.consumer_heartbeat_interval", unit: "ms",
		onlyInNewerKafka: true},
	{name: offsetsRetention, gatewayKey: "groups.offsets_retention", unit: "m"},
	{name: "offset.metadata.max.bytes", gatewayKey: "offsets.metadata_max"},

	{name: "transaction.max.timeout.ms", gatewayKey: "transactions.max_timeout", unit: "ms"},
	{name: "transactional.id.expiration.ms", gatewayKey: "transactions.id_expiration", unit: "ms"},
	{name: "producer.id.expiration.ms", gatewayKey: "producer.id_expiration", unit: "ms", onlyInNewerKafka: true},
}

// BrokerConfigNames returns the configs that [CompareBrokers] needs: those in the list, the older configs that can
// stand in for them, and those that tell a gateway from a Kafka broker (GatewayTraits).
func BrokerConfigNames() []string {
	names := append([]string{retentionMinutes, retentionHours, timestampDifference}, cluster.GatewayTraits...)
	for _, c := range brokerConfigs {
		names = append(names, c.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isLower reports whether value is a lower limit than other. A negative number means unlimited.
func isLower(value, other string) bool {
	a, _ := strconv.ParseInt(value, 10, 64)
	b, _ := strconv.ParseInt(other, 10, 64)
	return a >= 0 && (b < 0 || a < b)
}

func isTrue(value, _ string) bool { return value == "true" }

// policiesOf splits a cleanup policy, such as "delete, compact", into a sorted set.
func policiesOf(value string) []string {
	return slices.Compact(slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(value, ",", " "))))
}

// addsPolicy reports whether value has a cleanup policy, delete or compact, that other lacks.
func addsPolicy(value, other string) bool {
	isNew := func(policy string) bool { return !slices.Contains(policiesOf(other), policy) }
	return slices.ContainsFunc(policiesOf(value), isNew)
}

// effectiveValue returns the value that is in effect for a config, given a broker's configs. It normalizes the value, so
// that equal behavior gives equal strings: a retention of 168 hours becomes 604800000 ms. known is false if the broker
// has not reported the config.
func effectiveValue(configs cluster.Configs, name string) (value string, known bool) {
	value, known = configs[name]
	switch name {
	case retentionMillis:
		return retentionOf(configs)
	case retentionBytes:
		return strconv.FormatInt(max(-1, configs.Int(name)), 10), known
	case cleanupPolicy:
		return strings.Join(policiesOf(value), ","), known
	// Before Kafka 4.0, timestampDifference limits timestamps in both directions. It applies if the config for one
	// direction is missing, or is unlimited (MaxInt64).
	case timestampBefore, timestampAfter:
		either, exists := configs[timestampDifference]
		if exists && (!known || configs.Int(name) == math.MaxInt64) {
			return either, true
		}
	}
	return value, known
}

// retentionOf returns the retention time in milliseconds. Kafka has three configs for it, and uses the one with the
// smallest unit that is set.
func retentionOf(configs cluster.Configs) (value string, known bool) {
	finestFirst := []struct {
		name string
		unit time.Duration
	}{{retentionMillis, time.Millisecond}, {retentionMinutes, time.Minute}, {retentionHours, time.Hour}}
	for _, config := range finestFirst {
		if configs[config.name] != "" {
			millis := configs.Int(config.name) * config.unit.Milliseconds()
			return strconv.FormatInt(max(-1, millis), 10), true
		}
	}
	return "", false
}

// centuryMinutes is 100 years, which a gateway takes for "offsets never expire". The highest offsets.retention.minutes
// that Kafka allows would overflow the gateway's time.Duration.
const centuryMinutes = "52560000"

// defaultRequestBytes is the default of Kafka and of the gateway, whose default memory_budget has room for it.
const defaultRequestBytes = "104857600"

// settable returns value, or the nearest value that a gateway can be configured with.
func (c brokerConfig) settable(value string) string {
	if c.name == offsetsRetention && isLower(centuryMinutes, value) {
		return centuryMinutes
	}
	return value
}

// differs reports whether the target's value would make it behave differently from the source.
func (c brokerConfig) differs(source, target string) bool {
	if c.sharesGatewayKey {
		return isLower(target, source)
	}
	if c.name == offsetsRetention && target == centuryMinutes { // a gateway's default loses no offset that the source keeps
		return false
	}
	return c.settable(source) != c.settable(target)
}

func (c brokerConfig) canDelete(value, other string) bool {
	return c.deletesMore != nil && c.deletesMore(value, other)
}

// remedy returns the instruction with which an operator can set the config to value on a broker of the target.
func (c brokerConfig) remedy(target cluster.BrokerConfigs, value string) string {
	_, overridden := target.Overrides[c.name] // this broker has a dynamic value of its own, which beats the cluster's
	switch {
	case c.isTopicDefault() && overridden:
		return fmt.Sprintf("run this against the target: kafka-gateway cluster alter --broker %d --set %s=%s",
			target.ID, c.name, value)
	case c.isTopicDefault():
		return fmt.Sprintf("run this against the target: kafka-gateway cluster alter --set %s=%s", c.name, value)
	case !target.Effective.AreOfGateway(): // the target is a Kafka broker
		return fmt.Sprintf("set this in the target's server.properties: %s=%s", c.name, value)
	}
	remedy := fmt.Sprintf("configure the target with %s: %s%s", c.gatewayKey, c.settable(value), c.unit)
	// A gateway's memory coordinator never expires offsets, and reports that as MaxInt32. The retention
	// takes effect only with the durable coordinator.
	if c.name == offsetsRetention && target.Effective.Int(c.name) == math.MaxInt32 {
		remedy += " and groups.coordinator: durable"
	}
	// A gateway refuses to start if its setting memory_budget has no room for the largest request. The target's budget
	// is unknown here, so the remedy mentions it whenever requests may be larger than by default.
	if c.name == requestBytes && isLower(defaultRequestBytes, value) {
		remedy += " and a memory_budget of at least that plus request_memory"
	}
	return remedy
}
