package variables

import (
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A user who asks for TLS, SASL or an authorizer must never get a gateway without it. So the translation refuses the
// variables that ask for protection which it cannot set up, instead of ignoring them. These messages do not show the
// variable's value, because some values are passwords.
const (
	asksForSASL = "asks for SASL, which this image does not set up from Kafka's settings; " +
		"remove it, and set the keys protocol, sasl.mechanisms and sasl.users_file, as in KAFKA_GATEWAY_PROTOCOL; docs/tasks/secure.md#sasl-for-tests has an example"
	asksForTLS = "asks for TLS, which this image does not set up from Kafka's settings; " +
		"remove it, and set the keys protocol, tls.certificate and tls.key, as in KAFKA_GATEWAY_TLS__CERTIFICATE"
	severalBrokers = "asks for several nodes, but this image is a single broker; " +
		"keep one service with one replica (topics.accept_any_replication_factor lets clients ask for more), or run on Iggy with scale_out.enabled"
)

var (
	saslSetting = regexp.MustCompile(`\b(sasl|jaas)\b|^(client|inter\.broker|controller)\.(user|password)`)
	tlsSetting  = regexp.MustCompile(`\b(ssl|tls)\b|^certificate\.`)
	// Bitnami's image takes a value from a file, and wurstmeister's from a command.
	indirectSetting = regexp.MustCompile(`(listeners|protocol|protocol\.map|^opts|authorizer\.class\.name|quorum\.voters)\.(file|command)$`)
)

func (t *translator) refuseSecurity() {
	for _, v := range t.env.all {
		subject := v.setting()
		if subject == "security.inter.broker.protocol" || subject == "security.protocol" {
			subject = strings.ReplaceAll(strings.ToLower(v.value), "_", ".")
		}
		switch {
		case strings.HasPrefix(subject, "zookeeper."): // nothing connects to it
		case saslSetting.MatchString(subject), strings.Contains(v.value, "java.security.auth.login.config"):
			t.refuse(v, asksForSASL)
		case tlsSetting.MatchString(subject):
			t.refuse(v, asksForTLS)
		case strings.HasSuffix(subject, "principal.builder.class"):
			t.refuse(v, "the gateway cannot load a Java class; remove it, and set the key tls.principal_mapping_rules")
		case strings.HasSuffix(subject, ".policy.class.name"):
			t.refuse(v, "the gateway cannot load a Java class; remove it, and limit clients with the key authorization.authorizer")
		case subject == "authorizer.class.name" && !slices.Contains(aclAuthorizers, v.value):
			t.refuse(v, "the gateway does not have the authorizer %s; remove it, and set the key authorization.authorizer", v.value)
		case indirectSetting.MatchString(subject):
			t.refuse(v, "may ask for protection, but this image takes no value from a file or a command; put the value itself in the variable without that suffix")
		}
	}
}

// configDirs are where Kafka's images look for mounted files.
var configDirs = []string{
	"mnt/shared/config", "etc/kafka", "etc/kafka/kraft", "opt/kafka/config", "opt/kafka/config/kraft", "bitnami/kafka/config", "opt/bitnami/kafka/config",
}

// refuseFiles refuses a mounted configuration of Kafka, because it may ask for protection.
func (t *translator) refuseFiles() {
	for _, dir := range configDirs {
		for _, name := range []string{"server.properties", "kafka_jaas.conf"} {
			if _, err := fs.Stat(t.host.Files, dir+"/"+name); err == nil {
				t.refuse(variable{name: "/" + dir + "/" + name}, "this image does not read Kafka's files; "+
					"remove it, and use variables, or keys such as sasl.users_file in the file that KAFKA_GATEWAY_CONFIG names")
			}
		}
	}
}

func (t *translator) refuseSeveralBrokers() {
	for _, v := range t.env.all {
		several := false
		switch v.setting() {
		case "controller.quorum.voters", "controller.quorum.bootstrap.servers", "initial.controllers":
			several = len(v.items(",")) > 1
		case "process.roles":
			several = len(v.items(",")) < 2 // the other role is on another node
		case "default.replication.factor", "offsets.topic.replication.factor", "min.insync.replicas":
			replicas, _ := strconv.Atoi(v.value)
			several = replicas > 1 // with ZooKeeper, nothing else shows it
		}
		if several {
			t.refuse(v, severalBrokers)
		}
	}
}

// aclAuthorizers are Kafka's own authorizers.
var aclAuthorizers = []string{
	"org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer",
}

func (t *translator) authorizer() {
	class := t.env.take("authorizer.class.name")
	if !class.isSet() {
		return
	}
	t.set("authorization.authorizer", "acls", class)
	if v := t.env.take("super.users"); v.isSet() {
		t.set("authorization.super_users", flowList(v.items(";")...), v)
	}
	if v := t.env.take("allow.everyone.if.no.acl.found"); v.isSet() {
		t.set("authorization.allow_if_no_acl", strconv.FormatBool(strings.EqualFold(v.value, "true")), v) // to Kafka, "yes" is not true
	}
}
