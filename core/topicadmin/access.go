package topicadmin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
)

// These are the faults for a denied operation, in Kafka's words. They do not reveal whether the topic or group
// exists.
var (
	TopicDenied   = Refuse(kerr.TopicAuthorizationFailed, "Topic authorization failed.")
	GroupDenied   = Refuse(kerr.GroupAuthorizationFailed, "Group authorization failed.")
	ClusterDenied = Refuse(kerr.ClusterAuthorizationFailed, "Cluster authorization failed.")
)

// AllowedCluster returns the zero Fault if the caller may perform op on the cluster. Otherwise it returns
// CLUSTER_AUTHORIZATION_FAILED with a message that names op, as the APIs of Kafka's controller do.
func AllowedCluster(ctx context.Context, call handler.Call, op kmsg.ACLOperation) Fault {
	if call.AllowedCluster(ctx, op) {
		return Fault{}
	}
	return Refuse(kerr.ClusterAuthorizationFailed, "Request needs %s permission.", op)
}

// ClusterCheck returns the declaration, for handler.Authorizes, of a check on the cluster whose denial fails the
// whole request.
func ClusterCheck(op kmsg.ACLOperation) handler.Check {
	return handler.Check{Operation: op, Resource: kmsg.ACLResourceTypeCluster, Code: kerr.ClusterAuthorizationFailed.Code}
}

// TopicCheck returns the declaration, for handler.Authorizes, of a check on each topic of a request.
func TopicCheck(op kmsg.ACLOperation) handler.Check {
	return handler.Check{Operation: op, Resource: kmsg.ACLResourceTypeTopic, Of: "each topic", Code: kerr.TopicAuthorizationFailed.Code}
}

// AllowedTopic reports whether the caller may perform op on a topic.
func AllowedTopic(ctx context.Context, call handler.Call, op kmsg.ACLOperation, topic string) bool {
	return call.Allowed(ctx, op, kmsg.ACLResourceTypeTopic, topic)
}

// ConfigChecks returns the declarations of the checks that [AllowedConfigs] makes.
func ConfigChecks(op kmsg.ACLOperation) []handler.Check {
	topic, group, cluster := TopicCheck(op), handler.Check{
		Operation: op, Resource: kmsg.ACLResourceTypeGroup, Of: "each group", Code: kerr.GroupAuthorizationFailed.Code,
	}, ClusterCheck(op)
	topic.When, group.When, cluster.When = "the resource is a topic", "the resource is a group",
		"the resource is a broker, its loggers or client metrics"
	return []handler.Check{topic, group, cluster}
}

// AllowedConfigs returns the zero Fault if the caller may perform op on the configs of a resource, and otherwise the
// denial. It allows a resource of an unknown type, because no ACL can apply to that.
func AllowedConfigs(ctx context.Context, call handler.Call, op kmsg.ACLOperation, kind kmsg.ConfigResourceType, name string) Fault {
	on, denied := kmsg.ACLResourceTypeCluster, ClusterDenied
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		on, denied = kmsg.ACLResourceTypeTopic, TopicDenied
	case kmsg.ConfigResourceTypeGroupConfig:
		on, denied = kmsg.ACLResourceTypeGroup, GroupDenied
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics:
		name = security.ClusterName
	default:
		return Fault{}
	}
	if call.Allowed(ctx, op, on, name) {
		return Fault{}
	}
	return denied
}
