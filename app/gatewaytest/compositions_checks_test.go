package gatewaytest_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/iggykafka/gateway/internal/test/rawclient"
)

// This file has the checks of TestDocumentedCompositions. Each observes the gateway as a client does.

type check func(*testing.T, *composed)

func checks(all ...check) []check { return all }

// client returns a new client, which is closed at the end of the test.
func (gw *composed) client(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(gw.addr), kgo.AllowAutoTopicCreation())...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// send sends one request, at its version, on a new connection.
func send[R kmsg.Response](t *testing.T, gw *composed, req kmsg.Request) R {
	t.Helper()
	conn, err := rawclient.Dial(gw.addr, "test")
	require.NoError(t, err)
	defer conn.Close()
	resp, err := conn.Call(req)
	require.NoError(t, err)
	return resp.(R)
}

// consumes produces a record, and reads and commits it in the group "readers". The member stays in the group.
func consumes(t *testing.T, gw *composed) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	record := &kgo.Record{Topic: "orders", Value: []byte("hello")}
	require.NoError(t, gw.client(t).ProduceSync(ctx, record).FirstErr())

	consumer := gw.client(t, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"), kgo.FetchMaxWait(100*time.Millisecond))
	fetched := consumer.PollFetches(ctx)
	require.NoError(t, fetched.Err())
	require.Equal(t, record.Value, fetched.Records()[0].Value)
	require.NoError(t, consumer.CommitUncommittedOffsets(ctx))
}

func keepsMembers(t *testing.T, gw *composed) {
	require.NoError(t, heartbeatAfterRestart(t, gw))
}

func forgetsMembers(t *testing.T, gw *composed) {
	require.ErrorIs(t, heartbeatAfterRestart(t, gw), kerr.UnknownMemberID)
}

// heartbeatAfterRestart joins a group, restarts the gateway, and returns the error of the member's next heartbeat.
func heartbeatAfterRestart(t *testing.T, gw *composed) error {
	const group = "restarted"
	joined := send[*kmsg.JoinGroupResponse](t, gw, &kmsg.JoinGroupRequest{
		Group: group, SessionTimeoutMillis: 600_000,
		ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "only"}},
	})
	require.Zero(t, joined.ErrorCode)
	synced := send[*kmsg.SyncGroupResponse](t, gw, &kmsg.SyncGroupRequest{Group: group, MemberID: joined.MemberID, Generation: joined.Generation})
	require.Zero(t, synced.ErrorCode)

	gw.restart()
	// A heartbeat also succeeds while groups load, but ListGroups waits for them.
	send[*kmsg.ListGroupsResponse](t, gw, new(kmsg.ListGroupsRequest))
	heartbeat := &kmsg.HeartbeatRequest{Group: group, MemberID: joined.MemberID, Generation: joined.Generation}
	return kerr.ErrorForCode(send[*kmsg.HeartbeatResponse](t, gw, heartbeat).ErrorCode)
}

func listsGroups(want ...string) check {
	return func(t *testing.T, gw *composed) {
		listed, err := kadm.NewClient(gw.client(t)).ListGroups(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, listed.Groups())
	}
}

func assignsWith(assignor string) check {
	return func(t *testing.T, gw *composed) {
		joined := send[*kmsg.ConsumerGroupHeartbeatResponse](t, gw, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "assigned", RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{"orders"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
		require.Zero(t, joined.ErrorCode)
		described := send[*kmsg.ConsumerGroupDescribeResponse](t, gw, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"assigned"}})
		require.Equal(t, assignor, described.Groups[0].AssignorName)
	}
}

func issuesProducerID(want int64) check {
	return func(t *testing.T, gw *composed) {
		id, _, err := gw.client(t, kgo.TransactionalID("a")).ProducerID(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, id)
	}
}

func lacksAPI(key kmsg.Key) check {
	return func(t *testing.T, gw *composed) {
		apis := send[*kmsg.ApiVersionsResponse](t, gw, new(kmsg.ApiVersionsRequest)).ApiKeys
		require.NotEmpty(t, apis)
		for _, api := range apis {
			require.NotEqual(t, key.Int16(), api.ApiKey)
		}
	}
}

func servesTokens(t *testing.T, gw *composed) {
	resp := send[*kmsg.DescribeDelegationTokenResponse](t, gw, &kmsg.DescribeDelegationTokenRequest{Version: 1})
	require.Equal(t, kerr.DelegationTokenAuthDisabled.Code, resp.ErrorCode)
}

func produceFails(want error) check {
	return func(t *testing.T, gw *composed) {
		producer := gw.client(t, kgo.DisableIdempotentWrite())
		require.ErrorIs(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(), want)
	}
}

func refusesTopics(t *testing.T, gw *composed) {
	_, err := kadm.NewClient(gw.client(t)).CreateTopic(t.Context(), 1, 1, nil, "orders")
	require.ErrorIs(t, err, kerr.TopicAlreadyExists)
}

func servesPage(path string) check {
	return func(t *testing.T, gw *composed) { requirePage(t, gw.admin.URL()+path) }
}

func servesSubjects(registryURL *string) check {
	return func(t *testing.T, _ *composed) { requirePage(t, *registryURL+"/subjects") }
}

func requirePage(t *testing.T, url string) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get(url)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
}

func offersMechanism(name string) check {
	return func(t *testing.T, gw *composed) {
		resp := send[*kmsg.SASLHandshakeResponse](t, gw, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: name})
		require.Zero(t, resp.ErrorCode)
		require.Equal(t, []string{name}, resp.SupportedMechanisms)
	}
}

func acceptsPassword(user, password string) check {
	return func(t *testing.T, gw *composed) {
		mechanism := saslplain.Auth{User: user, Pass: password}.AsMechanism()
		require.NoError(t, gw.client(t, kgo.SASL(mechanism)).Ping(t.Context()))
	}
}

func throttles(t *testing.T, gw *composed) {
	resp := send[*kmsg.ListGroupsResponse](t, gw, &kmsg.ListGroupsRequest{Version: 2})
	require.EqualValues(t, fixedThrottle.Milliseconds(), resp.ThrottleMillis)
}

func listsUser(name string) check {
	return func(t *testing.T, gw *composed) {
		resp := send[*kmsg.DescribeUserSCRAMCredentialsResponse](t, gw, new(kmsg.DescribeUserSCRAMCredentialsRequest))
		require.Len(t, resp.Results, 1)
		require.Equal(t, name, resp.Results[0].User)
	}
}
