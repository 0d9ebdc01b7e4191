//go:build synctests

package features

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/security/audit"
)

// The requests go to a member, which forwards most of them, or else to the coordinator.
func TestChangesAreAudited(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		controller, member := startPair(t, sim.Spec{
			Configure: func(c *app.Config) {
				c.Authorization.Authorizer, c.Authorization.SuperUsers = "acls", []string{"User:ANONYMOUS"}
			},
			Modules: []sim.Module{fx.Decorate(func(security.Audit) (security.Audit, error) {
				return audit.New(audit.Config{Enabled: true}, zap.New(core), nil)
			})},
		})
		hosts := map[any]bool{}
		send := func(g *sim.Gateway, req kmsg.Request, want ...string) kmsg.Response {
			t.Helper()
			resp := ask[kmsg.Response](t, g, req)
			var got []string
			for _, line := range logs.TakeAll() {
				f := line.ContextMap()
				assert.Equal(t, "User:ANONYMOUS", f["principal"])
				assert.Equal(t, kmsg.NameForKey(req.Key()), f["api"])
				hosts[f["host"]] = true
				got = append(got, strings.ReplaceAll(fmt.Sprintf("%v %v %v %v %v", f["resource_type"], f["resource"], f["details"], f["outcome"], f["errors"]), " <nil>", ""))
			}
			assert.Equal(t, want, got, kmsg.NameForKey(req.Key()))
			return resp
		}
		request := func(key kmsg.Key, version int16, text string) kmsg.Request {
			req := key.Request()
			require.NoError(t, handlertest.ParseRequest(text, req))
			req.SetVersion(version)
			return req
		}

		const topics = `"Topics":[{"Topic":"a","NumPartitions":1,"ReplicationFactor":1,"Configs":[{"Name":"retention.ms","Value":"9000"}]},
			{"Topic":"b","NumPartitions":1,"ReplicationFactor":1,"Configs":[{"Name":"sasl.jaas.config","Value":"secret"}]}]`
		send(member, request(kmsg.CreateTopics, 7, `{"ValidateOnly":true,`+topics+`}`))
		created := send(member, request(kmsg.CreateTopics, 7, `{`+topics+`}`),
			"TOPIC a [retention.ms=9000] made", "TOPIC b [sasl.jaas.config] refused [INVALID_CONFIG]").(*kmsg.CreateTopicsResponse)
		send(member, request(kmsg.Metadata, 12, `{"AllowAutoTopicCreation":true,"Topics":[{"Topic":"a"},{"Topic":"c"}]}`), "TOPIC c [created automatically] made")
		send(member, request(kmsg.CreatePartitions, 3, `{"Topics":[{"Topic":"a","Count":2}]}`), "TOPIC a [partitions=2] made")
		send(member, request(kmsg.AlterConfigs, 2, `{"Resources":[{"ResourceType":2,"ResourceName":"a","Configs":[{"Name":"cleanup.policy","Value":"delete"}]}]}`),
			"TOPIC a [cleanup.policy=delete] made")
		send(member, request(kmsg.IncrementalAlterConfigs, 1, `{"Resources":[{"ResourceType":2,"ResourceName":"a","Configs":[{"Name":"ssl.key.password","Value":"1"}]}]}`),
			"TOPIC a [SET ssl.key.password] refused [INVALID_CONFIG]")
		const acl = "TOPIC a [ALLOW ALL principal=User:trent host=* pattern=LITERAL] made"
		send(member, &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "a", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:trent", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}}, acl)
		send(member, &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}}}, acl)
		send(member, &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions:  []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "bob", Mechanism: 2}},
			Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "eve", Mechanism: 1, Iterations: 4096, Salt: []byte("secret"), SaltedPassword: make([]byte, 32)}},
		}, "USER bob [DELETE SCRAM-SHA-512] refused [RESOURCE_NOT_FOUND]", "USER eve [SET SCRAM-SHA-256] made")
		send(member, request(kmsg.AlterClientQuotas, 1, `{"Entries":[{"Entity":[{"Type":"user","Name":"eve"},{"Type":"client-id"}],"Ops":[{"Key":"producer_byte_rate","Value":1000000}]}]}`),
			"QUOTA client-id=<default>,user=eve [SET producer_byte_rate=1000000] made")
		const partition = `"Topics":[{"Topic":"a","Partitions":[{"Partition":0}]}]`
		send(member, request(kmsg.AlterPartitionAssignments, 0, `{"Topics":[{"Topic":"a","Partitions":[{"Partition":0,"Replicas":[1]}]}]}`), "TOPIC a [partition 0 to [1]] made")
		send(controller, request(kmsg.ElectLeaders, 2, `{"ElectionType":1,"Topics":[{"Topic":"b","Partitions":[0]}]}`), "TOPIC b [partition 0, election type 1] refused [UNKNOWN_TOPIC_OR_PARTITION]")
		send(controller, request(kmsg.WriteTxnMarkers, 1, `{"Markers":[{"ProducerID":7,"Topics":[{"Topic":"b","Partitions":[0]}]}]}`),
			"PRODUCER 7 [topic b, commit=false] refused [UNKNOWN_TOPIC_OR_PARTITION]")
		send(controller, request(kmsg.OffsetCommit, 8, `{"Group":"g","Generation":-1,"Topics":[{"Topic":"a","Partitions":[{"Partition":0},{"Partition":1}]}]}`))
		send(controller, request(kmsg.OffsetDelete, 0, `{"Group":"g",`+partition+`}`), "GROUP g [topic a partition 0] made")
		send(controller, request(kmsg.OffsetDelete, 0, `{"Group":"h",`+partition+`}`), "GROUP h [topic a partition 0] refused [GROUP_ID_NOT_FOUND]")
		send(controller, request(kmsg.DeleteGroups, 2, `{"Groups":["g"]}`), "GROUP g made")
		send(controller, request(kmsg.AlterShareGroupOffsets, 0, `{"GroupID":"s","Topics":[{"Topic":"a","Partitions":[{"Partition":1,"StartOffset":7}]}]}`),
			"GROUP s [topic a partition 1 to offset 7] made")
		send(controller, request(kmsg.DeleteShareGroupOffsets, 0, `{"GroupID":"s","Topics":[{"Topic":"a"}]}`), "GROUP s [topic a] made")
		send(member, &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: 5000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: created.Topics[0].TopicID}}}, "TOPIC a made")
		send(member, request(kmsg.DeleteTopics, 5, `{"TopicNames":["c"]}`), "TOPIC c made")
		require.Len(t, hosts, 1, "forwarded requests have the same address as direct ones")
		require.NotContains(t, hosts, "")
	})
}
