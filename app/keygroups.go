package app

import (
	"path"
	"slices"

	"github.com/iggykafka/gateway/internal/configs/config"
)

// commonKeys are the configuration keys that most users need, in the order of "help keys".
var commonKeys = []string{
	"listen", "advertise", "protocol", "dev", "storage.backend", "storage.dir", "storage.sync",
	"iggy.address", "iggy.token", "iggy.username", "iggy.password", "iggy.durability",
	"groups.coordinator", "topics.auto_create", "topics.default_partitions",
	"tls.certificate", "tls.key", "authorization.authorizer", "authorization.super_users", "admin.listen", "registry.listen", "log.level",
}

// advancedKeys are path.Match patterns for the keys that rarely need a change: those that tune
// internals, that repeat another key for one backend or listener, or that only adjust a feature which another key turns on.
// NAME is literal text here: the help uses it in place of a listener's name.
var advancedKeys = []string{
	"*_timeout", "mechanisms", "budget_wait", "request_memory", "describe_partitions_max", "fetch.*", "offsets.*", "producer.*",
	"listeners.NAME.c*", "listeners.NAME.key", "listeners.NAME.m*", "listeners.NAME.proxy_protocol.*",
	"storage.open_files", "storage.retention_interval", "*.compaction.*",
	"iggy.connections.*", "iggy.max_*", "iggy.protocol", "iggy.send_bytes", "iggy.poll_interval", "iggy.accept_*",
	"iggy.tls.server_name", "iggy.topic_map_file", "iggy.fetch_compression", "scale_out.second_secret_file",
	"topics.max_new_partitions", "groups.max_*", "groups.*_interval", "groups.streams_*", "groups.retain_client_identity", "transactions.*",
	"groups.consumer_assignor", "tracing.sample_ratio", "tls.min_version", "registry.certificate", "registry.key",
	"admin.schema_registry.c*", "admin.schema_registry.key", "admin.schema_registry.token_file",
	"metrics.lag_interval", "metrics.*_max", "telemetry.max_*", "telemetry.push_interval", "tls.expiry_warning",
	"sasl.max_token_size", "sasl.max_logins*", "sasl.*failure_delay", "sasl.max_credentials", "sasl.iggy.*",
	"sasl.oauthbearer.allow_*", "sasl.oauthbearer.jwks_*", "sasl.oauthbearer.algorithms", "sasl.oauthbearer.clock_skew", "sasl.oauthbearer.*_claim",
	"authorization.max_acls", "authorization.*_time", "quotas.*", "audit.rate*",
	"replica.*groups", "replica.skip_*", "replica.state_topic", "replica.certificate", "replica.key", "replica.mechanism", "replica.token_file",
}

// keyGroups divides the configuration keys into the three sections of "help keys".
type keyGroups struct{ common, other, advanced []config.Key }

func groupKeys(keys []config.Key) keyGroups {
	var groups keyGroups
	for _, k := range keys {
		switch {
		case slices.Contains(commonKeys, k.Name):
			groups.common = append(groups.common, k)
		case !k.OfPlugin() && slices.ContainsFunc(advancedKeys, func(pattern string) bool { return matchesKey(pattern, k) }):
			groups.advanced = append(groups.advanced, k)
		default:
			groups.other = append(groups.other, k)
		}
	}
	slices.SortFunc(groups.common, func(a, b config.Key) int {
		return slices.Index(commonKeys, a.Name) - slices.Index(commonKeys, b.Name)
	})
	return groups
}

func matchesKey(pattern string, k config.Key) bool {
	matched, err := path.Match(pattern, k.Name)
	return matched && err == nil
}
