package app

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/configs/config"
)

// This file helps users who replace a Kafka container with the gateway and keep its KAFKA_*
// environment variables. The gateway ignores those variables, so it warns about those that are
// broker settings, and names the configuration key to use instead if there is one.

// kafkaKeys pairs a pattern for Kafka's broker settings with the equivalent key of the gateway. It
// includes some settings that only Bitnami's image has. It omits those that the gateway reports in
// DescribeConfigs, because the function brokerConfigs already maps them to keys.
var kafkaKeys = [][2]string{
	{"listeners", "listen"}, {"advertised.listeners", "advertise"}, {"listener.security.protocol.map", "protocol"},
	{"advertised.host.name", "advertise"}, {"advertised.port", "advertise"},
	{"log.dir", "storage.dir"}, {"log.dirs", "storage.dir"}, {"max.connection.creation.rate", "connection_rate"},
	{"ssl.keystore.key", "tls.key"}, {"ssl.keystore.*", "tls.certificate"}, {"ssl.truststore.*", "tls.client_ca"}, {"ssl.client.auth", "tls.client_auth"},
	{"ssl.principal.mapping.rules", "tls.principal_mapping_rules"}, {"ssl.enabled.protocols", "tls.min_version"},
	{"sasl.enabled.mechanisms", "sasl.mechanisms"}, {"sasl.jaas.config", "sasl.users_file"}, {"client.users", "sasl.users_file"},
	{"client.passwords", "sasl.users_file"}, {"sasl.server.max.receive.size", "sasl.max_token_size"},
	{"connections.max.reauth.ms", "sasl.max_reauth"}, {"connection.failed.authentication.delay.ms", "sasl.failure_delay"},
	{"sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.jwks"}, {"sasl.oauthbearer.jwks.endpoint.refresh.ms", "sasl.oauthbearer.jwks_refresh"},
	{"sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.expected_issuer"}, {"sasl.oauthbearer.expected.audience", "sasl.oauthbearer.expected_audience"},
	{"sasl.oauthbearer.sub.claim.name", "sasl.oauthbearer.principal_claim"}, {"sasl.oauthbearer.scope.claim.name", "sasl.oauthbearer.scope_claim"},
	{"sasl.oauthbearer.clock.skew.seconds", "sasl.oauthbearer.clock_skew"}, {"authorizer.class.name", "authorization.authorizer"},
	{"super.users", "authorization.super_users"}, {"allow.everyone.if.no.acl.found", "authorization.allow_if_no_acl"},
	{"quota.window.num", "quotas.windows"}, {"quota.window.size.seconds", "quotas.window_size"},
	{"default.replication.factor", "topics.accept_any_replication_factor"},
}

var (
	// brokerSetting matches the first words of broker settings, but not KAFKA_OPTS, KAFKA_HOME and the like.
	brokerSetting = regexp.MustCompile(`^(advertised|alter|auto|background|broker|compression|connections?|controlled|controller|create|delegation|` +
		`early|fetch|group|inter|leader|listener|log|max|metadata|metrics?|min|num|offsets|principal|process|producer|queued|quota|remote|replica|` +
		`request|sasl|security|share|socket|ssl|transaction|unclean|zookeeper)\.`)
	// listenerPrefix matches the prefix with which a security setting applies to one listener.
	listenerPrefix = regexp.MustCompile(`^listener\.name\..*\.((?:sasl|ssl)\.)`)
	// coarseTime matches the settings in hours or minutes that also have a variant in milliseconds.
	coarseTime = regexp.MustCompile(`^(log\.(?:retention|roll|roll\.jitter))\.(?:hours|minutes)$`)
)

// kafkaVariables returns warnings for the environment variables that would configure a broker in
// the Kafka images of Apache, Confluent and Bitnami. The warnings show no values, because some are
// passwords.
func kafkaVariables(environ []string) (findings doctor.Report) {
	var withoutReplacement []string
	for _, variable := range slices.Sorted(slices.Values(environ)) {
		name, _, _ := strings.Cut(variable, "=")
		setting, found := kafkaSetting(variable)
		if !found {
			continue
		}
		hasCfgPrefix := strings.HasPrefix(name, "KAFKA_CFG_") // Bitnami uses it only for broker settings
		if remedy := replacementOf(setting); remedy != "" {
			findings = append(findings, doctor.Finding{Check: "configuration", Status: doctor.Warn, Text: name + " is a setting of Kafka, and is ignored", Remedy: remedy})
		} else if hasCfgPrefix || brokerSetting.MatchString(setting) {
			withoutReplacement = append(withoutReplacement, name)
		}
	}
	if withoutReplacement != nil {
		findings = append(findings, doctor.Finding{
			Check: "configuration", Status: doctor.Warn,
			Text: "these settings of Kafka are ignored, and the gateway has no key for them: " + strings.Join(withoutReplacement, ", "), Remedy: "remove them",
		})
	}
	return findings
}

// kafkaSetting returns the setting that a NAME=VALUE pair would be to Kafka's images. It finds none in the gateway's own
// variables, or in those that Kubernetes sets for a Service.
func kafkaSetting(variable string) (setting string, found bool) {
	name, _, _ := strings.Cut(variable, "=")
	rest, found := strings.CutPrefix(name, "KAFKA_")
	if !found || strings.HasPrefix(name, config.EnvPrefix) || config.IsServiceVariable(variable) {
		return "", false
	}
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(rest, "CFG_")), "_", "."), true
}

// replacementOf returns advice on what to use instead of a broker setting, or "" if there is no
// equivalent.
func replacementOf(setting string) string {
	setting = coarseTime.ReplaceAllString(listenerPrefix.ReplaceAllString(setting, "$1"), "$1.ms")
	use := func(key string) string { return fmt.Sprintf("use the key %s (%s)", key, config.EnvName(key)) }
	if setting == "create.topics" { // a variable of community images
		return fmt.Sprintf("use the section startup_topics, such as %s=Orders and %s=3",
			config.EnvName("startup_topics.orders.name"), config.EnvName("startup_topics.orders.partitions"))
	}
	for _, pair := range kafkaKeys {
		if matched, _ := path.Match(pair[0], setting); matched { // the patterns are valid
			return use(pair[1])
		}
	}
	// The callback says which keys the user has set. That does not affect the mapping in keys.
	if key, ok := brokerConfigs(DefaultConfig(), func(string) bool { return false }).keys[setting]; ok {
		return use(key)
	}
	// The setting may be the cluster-wide default of a topic config, such as log.retention.ms.
	if catalog, err := topicconfig.NewCatalog(nil); err == nil {
		if _, ok := catalog.LookupBroker(setting); ok {
			return fmt.Sprintf("store it once with: kafka-gateway cluster alter --set %s=VALUE", setting)
		}
	}
	return ""
}
