package catalog

import (
	"maps"

	"github.com/iggykafka/gateway/core/topicconfig"
)

// A topic can have topicconfig.Format and topicconfig.Rewrite although no client has asked for them:
// they have defaults that apply only at creation, and they cannot be removed. Tools that compare a topic
// with its declaration need to know, so the journal also stores which of the two a client has declared.
// That affects only the source that DescribeConfigs reports. If it is missing, as after a crash during
// the creation, setting the config again restores it.

// declaredIn returns those of the two configs that a client's overrides have.
func declaredIn(overrides map[string]string) map[string]string {
	declared := maps.Clone(overrides)
	maps.DeleteFunc(declared, func(name, _ string) bool { return !topicconfig.IggyOnly(name) })
	return declared
}

// undeclared returns the backend.Topic.Undeclared of a topic.
func undeclared(overrides, declared map[string]string) (names []string) {
	if overrides[topicconfig.Format] != "" && declared[topicconfig.Format] == "" {
		names = append(names, topicconfig.Format)
	}
	if topicconfig.Rewrites(overrides) && !topicconfig.Rewrites(declared) {
		names = append(names, topicconfig.Rewrite)
	}
	return names
}
