package assess

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file compares the broker configs of the two clusters. Each config in the list brokerConfigs is either a default for
// topics, or a limit for clients. A gateway takes a limit from its configuration file, under the config's gatewayKey.
//
// A copied topic behaves like its source even if the defaults differ, because it gets the source's default as a config
// of its own. But somebody may remove that config. Say that Kafka keeps records for ever through log.retention.ms, so
// that a topic's declaration in Terraform has no retention. The next apply removes the config that nobody has declared,
// and the target's default of seven days then deletes the topic's history.

// BrokerDifference is a default or limit that differs, or that cannot be compared.
type BrokerDifference struct {
	// Name is the broker config that differs. It is empty if the message is about configs that cannot be compared.
	Name    string
	Message string
	// Deletes says that the target can delete records that the source keeps, or that this is unknown.
	Deletes bool
}

// Finding returns the difference as a warning.
func (d BrokerDifference) Finding() Finding { return Finding{Warning, BrokerSubject, d.Message} }

// brokerValue is a value of a config, and the first broker that has it.
type brokerValue struct {
	value  string
	broker cluster.BrokerConfigs
	where  string // names the side, and also the broker if those of the side disagree
}

// CompareBrokers returns the differences, each with its remedy.
func CompareBrokers(brokers observe.Brokers) (differences []BrokerDifference) {
	differences = slices.Concat(unknownConfigs("source", brokers.Source), unknownConfigs("target", brokers.Target))
	for _, config := range brokerConfigs {
		for _, source := range valuesOf(config.name, "source", brokers.Source) {
			for _, target := range valuesOf(config.name, "target", brokers.Target) {
				// Where a gateway has one setting for several of Kafka's configs, the remedy for the highest covers them all.
				sharesSetting := config.sharesGatewayKey && target.broker.Effective.AreOfGateway()
				if sharesSetting && !isHighestForKey(config, source.value, brokers.Source) {
					continue
				}
				if config.differs(source.value, target.value) {
					differences = append(differences, differenceOf(config, source, target))
				}
			}
		}
	}
	return differences
}

// unknownConfigs returns a warning if a broker of a side cannot be asked for its configs, and one if brokers omit some.
func unknownConfigs(side string, brokers []cluster.BrokerConfigs) (unknown []BrokerDifference) {
	if i := slices.IndexFunc(brokers, func(b cluster.BrokerConfigs) bool { return b.Err != nil }); i >= 0 {
		message := fmt.Sprintf("it is unknown whether the defaults and limits differ, including %s: %v",
			retentionMillis, brokers[i].Err)
		unknown = append(unknown, BrokerDifference{Message: message, Deletes: true})
	}
	// A broker can omit a config for two reasons. An old Kafka lacks the newer configs, which deserves no warning. A hosted
	// one hides configs. So warn only if a config is missing that every version has, and then name all missing ones.
	var omitted []string
	hidesSome, anyCanDelete := false, false
	for _, config := range brokerConfigs {
		omits := func(b cluster.BrokerConfigs) bool {
			_, known := effectiveValue(b.Effective, config.name)
			return b.Err == nil && !known
		}
		if slices.ContainsFunc(brokers, omits) {
			omitted = append(omitted, config.name)
			hidesSome = hidesSome || !config.onlyInNewerKafka
			anyCanDelete = anyCanDelete || config.deletesMore != nil
		}
	}
	if hidesSome {
		message := fmt.Sprintf("it is unknown whether these differ, because the %s does not report them: %s",
			side, strings.Join(omitted, ", "))
		unknown = append(unknown, BrokerDifference{Message: message, Deletes: anyCanDelete})
	}
	return unknown
}

// valuesOf returns the distinct values that the brokers of a side have reported.
func valuesOf(name, side string, brokers []cluster.BrokerConfigs) (values []brokerValue) {
	for _, broker := range brokers {
		value, known := effectiveValue(broker.Effective, name) // normalized, so that 168 hours equal 604800000 ms
		if known && !slices.ContainsFunc(values, func(v brokerValue) bool { return v.value == value }) {
			values = append(values, brokerValue{value, broker, fmt.Sprintf("the %s's broker %d", side, broker.ID)})
		}
	}
	if len(values) == 1 {
		values[0].where = "the " + side
	}
	return values
}

// isHighestForKey reports whether this value of config is the source's highest among the configs with the same gatewayKey,
// such as group.max.size and group.consumer.max.size. In a tie, the first in the list wins.
func isHighestForKey(config brokerConfig, value string, source []cluster.BrokerConfigs) bool {
	var highestName, highest string
	for _, other := range brokerConfigs {
		if other.gatewayKey != config.gatewayKey {
			continue
		}
		for _, candidate := range valuesOf(other.name, "source", source) {
			if highestName == "" || isLower(highest, candidate.value) {
				highestName, highest = other.name, candidate.value
			}
		}
	}
	return highestName == config.name && highest == value
}

// differenceOf describes two values of a config that differ, with the risk and the remedy.
func differenceOf(config brokerConfig, source, target brokerValue) BrokerDifference {
	deletes := config.canDelete(target.value, source.value) // the target can delete records that the source keeps
	message := fmt.Sprintf("%s is %s on %s and %s on %s",
		config.name, cmp.Or(source.value, "empty"), source.where, cmp.Or(target.value, "empty"), target.where)
	if deletes && config.isTopicDefault() {
		message += ", which can delete records of new topics, " +
			"and of copied ones once a tool such as Terraform removes their undeclared configs"
	} else if deletes {
		message += ", which lets clients delete records"
	}
	message += "; "
	// The remedy is to give the target the source's value, which is a risk if that is the one that deletes more.
	if config.isTopicDefault() && config.canDelete(source.value, target.value) {
		message += "the source's value can delete records of the target's other topics, so check those and then "
	}
	message += config.remedy(target.broker, source.value)
	return BrokerDifference{Name: config.name, Message: message, Deletes: deletes}
}

// reportBrokers is the step of Reconcile that adds the result of CompareBrokers to r.Differences. A difference that is
// known to delete records gets the kind Differs, which the replica's metrics count. The others get the kind Notice,
// because a replica may well have other limits on purpose.
func (r *reconciler) reportBrokers(settings observe.Settings) {
	for _, difference := range CompareBrokers(settings.Brokers) {
		// TopicDefaults pairs up the two sides' dynamic defaults for topics, which are set through the admin API.
		// Reconcile reports the unequal pairs in a later step, so skip them here.
		sameDifference := func(c configPair) bool { return !c.Equal && c.Either().Name == difference.Name }
		if slices.ContainsFunc(settings.TopicDefaults.Value.Pairs, sameDifference) {
			continue
		}
		kind := Notice
		if difference.Deletes && difference.Name != "" { // without a Name, the configs could not be compared
			kind = Differs
		}
		r.Differences = append(r.Differences, newProblem(kind, Warning, BrokerSubject, "%s", difference.Message))
	}
}

// withoutMatchedDefaults returns the pairs of dynamic topic defaults, except those that an operator has set to match the
// source. Say that the source has log.retention.ms in its server.properties, and an operator has set the same value as a
// dynamic default on the target. Only the target then lists that default, but both sides behave alike.
func (r *reconciler) withoutMatchedDefaults(settings observe.Settings) []configPair {
	return slices.DeleteFunc(slices.Clone(settings.TopicDefaults.Value.Pairs), func(config configPair) bool {
		if config.Source != nil || r.State.OwnedKeys[config.Target.Key()] { // the source lists it, or it was copied
			return false
		}
		name := config.Target.Name
		targetValue, _ := effectiveValue(cluster.Configs{name: config.Target.Value}, name)
		matches := func(source brokerValue) bool { return source.value == targetValue }
		return slices.ContainsFunc(valuesOf(name, "source", settings.Brokers.Source), matches)
	})
}
