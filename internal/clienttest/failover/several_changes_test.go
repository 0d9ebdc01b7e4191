package failover

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

// through sends a request to the client's first gateway, and not to the controller.
func through[R kmsg.Response](ctx context.Context, t *testing.T, client *kgo.Client, request kmsg.Request) R {
	t.Helper()
	response, err := client.SeedBrokers()[0].Request(ctx, request)
	require.NoError(t, err)
	return response.(R)
}

// Each change goes through a gateway that is not the controller, and must take effect on all.
// Leases are not renewed in this test, so a change cannot rely on that.
func TestChangesReachAllGateways(t *testing.T) {
	t.Parallel()
	d, secure := newDeployment(t, iggytest.StandIn(t), endlessLease), map[int32]string{}
	for _, n := range d.nodes[:3] {
		secure[n.id] = porttest.Address(t)
		n.flags = append(n.flags, "--listeners.secure.listen", secure[n.id], "--listeners.secure.protocol=SASL_PLAINTEXT",
			"--sasl.mechanisms=SCRAM-SHA-256", "--sasl.failure_delay=1ms", "--sasl.max_failure_delay=1ms",
			"--authorization.authorizer=acls", "--authorization.super_users=User:ANONYMOUS")
		d.start(n)
	}
	ctx, member := d.createOrders(3).ctx, d.members()[0]
	operator := newClient(t, []string{member.listen})
	asAlice := func(id int32) *kgo.Client {
		// Up to Kafka 4.0, Produce names its topics.
		return newClient(t, []string{secure[id]}, kgo.MaxVersions(kversion.V4_0_0()), kgo.SASL(scram.Auth{User: "alice", Pass: "alice-secret"}.AsSha256Mechanism()))
	}
	// everywhere waits until Alice's write to the partition of each gateway has a result.
	everywhere := func(what string, want error) {
		t.Helper()
		for id := range secure {
			await(t, what, func() bool {
				client := asAlice(id)
				defer client.Close()
				return errors.Is(produceDirectly(ctx, client, d.settled.LedBy(id)[0].Index), want)
			})
		}
	}
	alterUsers := func(remove []kadm.DeleteSCRAM, upsert []kadm.UpsertSCRAM) {
		altered, err := kadm.NewClient(operator).AlterUserSCRAMs(ctx, remove, upsert)
		require.NoError(t, err)
		require.NoError(t, altered.Error())
	}
	allowAlice := &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "orders", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}

	alterUsers(nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "alice-secret"}})
	everywhere("the new user", kerr.TopicAuthorizationFailed)

	refused := through[*kmsg.CreateACLsResponse](ctx, t, asAlice(member.id), allowAlice)
	require.Equal(t, kerr.ClusterAuthorizationFailed.Code, refused.Results[0].ErrorCode, "a forwarded request keeps its principal")
	require.Zero(t, through[*kmsg.CreateACLsResponse](ctx, t, operator, allowAlice).Results[0].ErrorCode)
	everywhere("the new ACL", nil)

	listed, err := kadm.NewClient(asAlice(member.id)).ListBrokers(ctx)
	require.NoError(t, err)
	require.Len(t, listed, len(secure))
	for _, b := range listed {
		require.Equal(t, secure[b.NodeID], fmt.Sprint(b.Host, ":", b.Port), "Metadata has the addresses of the client's listener")
	}

	setConfig := func(kind kmsg.ConfigResourceType, resource, name, value string) {
		altered := through[*kmsg.IncrementalAlterConfigsResponse](ctx, t, operator, &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
			}},
		})
		require.Zero(t, altered.Resources[0].ErrorCode)
	}
	setConfig(kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", "100")
	everywhere("the broker config", kerr.MessageTooLarge)
	setConfig(kmsg.ConfigResourceTypeTopic, "orders", "max.message.bytes", "10000")
	everywhere("the topic config", nil)

	deleted := through[*kmsg.DeleteACLsResponse](ctx, t, operator, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}})
	require.Len(t, deleted.Results[0].MatchingACLs, 1)
	everywhere("the deleted ACL", kerr.TopicAuthorizationFailed)

	alterUsers([]kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, nil)
	everywhere("the deleted user", kerr.SaslAuthenticationFailed)
}

// produceDirectly writes 1,000 bytes to a partition of "orders" on the client's first gateway.
func produceDirectly(ctx context.Context, client *kgo.Client, partition int32) error {
	request := kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{
		{Partition: partition, Records: recordtest.Values(strings.Repeat("x", 1000)).Bytes()},
	}}}}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}
