package history

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// WrongAccess is a decision of the authorizer that contradicts an acknowledged change of the ACLs.
const WrongAccess Kind = "wrong access"

// aclDelay is when a change applies on every gateway, by docs/reference/deployment.md.
const aclDelay = 10 * time.Second

// StartACLs starts a client that denies access to a series of topics, and allows every other one
// again. The broker needs the authorizer acls, with allow_if_no_acl.
func (w *Workload) StartACLs(t testing.TB) {
	t.Helper()
	a := &accessRules{prefix: w.input.name + "-secret-", known: map[string]access{}}
	w.Repeat("ACLs", a.act)
}

// accessRules uses each topic once, and never asks about one whose change has an unknown outcome.
type accessRules struct {
	prefix string
	known  map[string]access // by topic
	rounds int
}

type access struct {
	denied bool
	since  time.Time
}

func (a *accessRules) act(ctx context.Context, client *kgo.Client) error {
	a.rounds++
	if err := a.check(ctx, client); err != nil {
		return err
	}
	name, change := fmt.Sprint(a.prefix, a.rounds), createDenial
	if earlier := fmt.Sprint(a.prefix, a.rounds-2); a.rounds%3 == 0 && a.known[earlier].denied {
		name, change = earlier, deleteDenial
	}
	wasDenied := a.known[name].denied
	delete(a.known, name)
	err := change(ctx, client, name)
	if err == nil {
		a.known[name] = access{!wasDenied, time.Now()}
	}
	return err
}

// check asks any broker. The topics do not exist, which only an authorized client learns.
func (a *accessRules) check(ctx context.Context, client *kgo.Client) error {
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for name, rule := range a.known {
		if time.Since(rule.since) > aclDelay {
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		rule, denied := a.known[*t.Topic], t.ErrorCode == kerr.TopicAuthorizationFailed.Code
		if denied != rule.denied {
			return anomalyf(WrongAccess, "topic %s has error %d, although denied=%t was acknowledged %v ago", *t.Topic, t.ErrorCode, rule.denied, time.Since(rule.since))
		}
	}
	return nil
}

func createDenial(ctx context.Context, client *kgo.Client, topic string) error {
	request := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Results[0].ErrorCode)
}

func deleteDenial(ctx context.Context, client *kgo.Client, topic string) error {
	request := kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	result := response.Results[0]
	if result.ErrorCode == 0 && len(result.MatchingACLs) == 0 {
		return anomalyf(WrongAccess, "the acknowledged ACL of topic %s is missing", topic)
	}
	for _, match := range result.MatchingACLs {
		result.ErrorCode = cmp.Or(result.ErrorCode, match.ErrorCode)
	}
	return kerr.ErrorForCode(result.ErrorCode)
}
