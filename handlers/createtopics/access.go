package createtopics

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// checks lists the authorization checks that the handler makes.
var checks = []handler.Check{
	{
		Operation: kmsg.ACLOperationCreate, Resource: kmsg.ACLResourceTypeCluster,
		Code: kerr.TopicAuthorizationFailed.Code,
	},
	{
		Operation: kmsg.ACLOperationCreate, Resource: kmsg.ACLResourceTypeTopic, Of: "each topic",
		Code: kerr.TopicAuthorizationFailed.Code, When: "the previous check is denied",
	},
	{
		Operation: kmsg.ACLOperationDescribeConfigs, Resource: kmsg.ACLResourceTypeTopic, Of: "each new topic",
		When: "to return the topic's partitions and configs; a denial sets config_error_code to 29",
	},
}

// denial is the error for an unauthorized topic, with the message that Kafka uses for this API.
var denial = topicadmin.Refuse(kerr.TopicAuthorizationFailed, "Authorization failed.")

// deniedNames returns the names that the caller may not create. Duplicated names are rejected
// anyway, so the authorizer is not called for them.
func deniedNames(ctx context.Context, call handler.Call, req *kmsg.CreateTopicsRequest, repeated map[string]bool) map[string]bool {
	// A denial is not audited, because a topic's own ACLs may still allow the creation.
	if call.AllowedClusterUnaudited(ctx, kmsg.ACLOperationCreate) {
		return nil
	}
	denied := map[string]bool{}
	for name := range names(req) {
		if !repeated[name] && !topicadmin.AllowedTopic(ctx, call, kmsg.ACLOperationCreate, name) {
			denied[name] = true
		}
	}
	return denied
}
