package assess

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file compares the defaults and limits of the two clusters, which brokerconfigs.go lists. The plan and finish
// commands call CompareBrokers, and Reconcile does for a replica.
//
// Each config c in that list is either a default for topics, which an operator sets as a dynamic config, or a limit for
// clients. A gateway takes a limit from its configuration file, where the setting's name is c.gatewayKey.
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

// CompareBrokers returns the differences, each with its remedy.
func CompareBrokers(b observe.Brokers) (differences []BrokerDifference) {
	differences = slices.Concat(unknownConfigs("source", b.Source), unknownConfigs("target", b.Target))
	for _, c := range brokerConfigs {
		for _, source := range valuesOf(c.name, "source", b.Source) {
			for _, target := range valuesOf(c.name, "target", b.Target) {
				// A gateway may have one setting for several of Kafka's configs. Report only one of those.
				if c.sharesGatewayKey && target.broker.Effective.AreOfGateway() && !decidesKey(c, source.value, b.Source) {
					continue
				}
				if c.differs(source.value, target.value) {
					differences = append(differences, differenceOf(c, source, target))
				}
			}
		}
	}
	return differences
}

// decidesKey is for configs that a gateway has one setting for, such as group.max.size and group.consumer.max.size. It
// reports whether c, with this value, is the highest of them on the source. In a tie, the first in the list wins.
// Setting the gateway to that value satisfies the other configs too, so the operator needs only that one remedy.
func decidesKey(c brokerConfig, value string, source []cluster.BrokerConfigs) bool {
	var name, highest string
	for _, other := range brokerConfigs {
		if other.gatewayKey != c.gatewayKey {
			continue
		}
		for _, v := range valuesOf(other.name, "source", source) {
			if name == "" || isLower(highest, v.value) {
				name, highest = other.name, v.value
			}
		}
	}
	return name == c.name && highest == value
}

// unknownConfigs returns a warning if a broker of a side cannot be asked for its configs, and one if brokers omit some.
func unknownConfigs(side string, brokers []cluster.BrokerConfigs) (unknown []BrokerDifference) {
	if i := slices.IndexFunc(brokers, func(b cluster.BrokerConfigs) bool { return b.Err != nil }); i >= 0 {
		message := fmt.Sprintf("it is unknown whether the defaults and limits differ, including %s: %v", retentionMillis, brokers[i].Err)
		unknown = append(unknown, BrokerDifference{Message: message, Deletes: true})
	}
	// A broker can omit a config for two reasons. An old Kafka lacks the newer configs, which deserves no warning. A hosted
	// one hides configs. So warn only if a config is missing that every version has, and then name all missing ones.
	var names []string
	hides, deletes := false, false
	for _, c := range brokerConfigs {
		omits := func(b cluster.BrokerConfigs) bool {
			_, known := effectiveValue(b.Effective, c.name)
			return b.Err == nil && !known
		}
		if slices.ContainsFunc(brokers, omits) {
			names = append(names, c.name)
			hides = hides || !c.onlyInNewerKafka
			deletes = deletes || c.deletesMore != nil // only a config that can delete records has this function
		}
	}
	if hides {
		message := fmt.Sprintf("it is unknown whether these differ, because the %s does not report them: %s", side, strings.Join(names, ", "))
		unknown = append(unknown, BrokerDifference{Message: message, Deletes: deletes})
	}
	return unknown
}

// brokerValue is a value of a config, and the first broker that has it.
type brokerValue struct {
	value  string
	broker cluster.BrokerConfigs
	// where names the side, and also the broker if those of the side disagree.
	where string
}

// valuesOf returns the distinct values that the brokers of a side have reported.
func valuesOf(name, side string, brokers []cluster.BrokerConfigs) (values []brokerValue) {
	for _, b := range brokers {
		value, known := effectiveValue(b.Effective, name) // normalized, so that 168 hours equal 604800000 ms
		if known && !slices.ContainsFunc(values, func(v brokerValue) bool { return v.value == value }) {
			values = append(values, brokerValue{value, b, fmt.Sprintf("the %s's broker %d", side, b.ID)})
		}
	}
	if len(values) == 1 {
		values[0].where = "the " + side
	}
	return values
}

// differenceOf describes two values of a config that differ, with the risk and the remedy.
func differenceOf(c brokerConfig, source, target brokerValue) BrokerDifference {
	deletes := c.canDelete(target.value, source.value) // the target can delete records that the source keeps
	message := fmt.Sprintf("%s is %s on %s and %s on %s", c.name, cmp.Or(source.value, "empty"), source.where, cmp.Or(target.value, "empty"), target.where)
	if deletes && c.isTopicDefault() {
		message += ", which can delete records of new topics, and of copied ones once a tool such as Terraform removes their undeclared configs"
	} else if deletes {
		message += ", which lets clients delete records"
	}
	message += "; "
	if c.isTopicDefault() && c.canDelete(source.value, target.value) {
		message += "the source's value can delete records of the target's other topics, so check those and then "
	}
	return BrokerDifference{Name: c.name, Message: message + c.remedy(target.broker, source.value), Deletes: deletes}
}

// reportBrokers is the step of Reconcile that adds the result of CompareBrokers to r.Differences. A difference that is
// known to delete records gets the kind Differs, which the replica's metrics count. The others get the kind Notice,
// because a replica may well have other limits on purpose.
func (r *reconciler) reportBrokers(s observe.Settings) {
	for _, d := range CompareBrokers(s.Brokers) {
		// s.TopicDefaults compares the topic defaults that are set as dynamic configs. Reconcile reports those in a
		// later step, so skip them here.
		sameDifference := func(c configPair) bool { return !c.Equal && c.Either().Name == d.Name }
		if slices.ContainsFunc(s.TopicDefaults.Value.Pairs, sameDifference) {
			continue
		}
		kind := Notice
		if d.Deletes && d.Name != "" { // without a Name, the configs could not be compared
			kind = Differs
		}
		r.Differences = append(r.Differences, newProblem(kind, Warning, BrokerSubject, "%s", d.Message))
	}
}

// withoutRemedies returns the comparison of the dynamic topic defaults, minus the differences that come from following
// this file's advice. Say that the source has log.retention.ms in its server.properties, and an operator has set the
// same value as a dynamic default on the target. Only the target then lists that default, but both sides behave alike.
func (r *reconciler) withoutRemedies(s observe.Settings) []configPair {
	return slices.DeleteFunc(slices.Clone(s.TopicDefaults.Value.Pairs), func(c configPair) bool {
		if c.Source != nil || r.State.OwnedKeys[c.Target.Key()] { // the source lists it too, or the replica has copied it
			return false
		}
		name := c.Target.Name
		own, _ := effectiveValue(cluster.Configs{name: c.Target.Value}, name) // the target's value, normalized
		return slices.ContainsFunc(valuesOf(name, "source", s.Brokers.Source), func(v brokerValue) bool { return v.value == own })
	})
}
