package catalog

import (
	"maps"

	"github.com/iggykafka/gateway/core/topicconfig"
)

// A topic can have the overrides topicconfig.Format and topicconfig.Rewrite although no client has asked for them:
// their defaults are fixed on the topic when it is created, and they cannot be removed. A tool such as Terraform, which
// compares a topic with its declaration, would report that as drift.
//
// So the journal also stores which of the two a client has "declared", by setting it. That affects only the source that
// DescribeConfigs reports. If the record is missing, as after a crash during the creation, setting the config again
// restores it.

// declaredIn returns the part of a client's overrides that sets topicconfig.Format or topicconfig.Rewrite.
func declaredIn(overrides map[string]string) map[string]string {
	declared := maps.Clone(overrides)
	maps.DeleteFunc(declared, func(name, _ string) bool { return name != topicconfig.Format && name != topicconfig.Rewrite })
	return declared
}

// undeclared returns the names of those two configs that a topic has, but that no client has declared. It is the
// topic's backend.Topic.Undeclared.
func undeclared(overrides, declared map[string]string) (names []string) {
	if overrides[topicconfig.Format] != "" && declared[topicconfig.Format] == "" {
		names = append(names, topicconfig.Format)
	}
	if topicconfig.Rewrites(overrides) && !topicconfig.Rewrites(declared) {
		names = append(names, topicconfig.Rewrite)
	}
	return names
}
