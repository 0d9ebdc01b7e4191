package failover

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

// state writes a version of everything that has to carry over, and checks it on another gateway.
type state struct {
	t           *testing.T
	ctx         context.Context
	secure      map[*process]string // the address of each gateway's SASL listener
	producerID  int64
	member      string
	generation  int32
	leaderEpoch int32

	consumerEpoch int32
}

const stateTopic, stateGroup = "orders", "billing"

func TestStateCarriesOver(t *testing.T) {
	t.Parallel()
	carryStateOver(t, endlessLease, func(p *process) { p.Terminate() }, func(p *process) { p.Start() })
}

func carryStateOver(t *testing.T, lease time.Duration, stop, resume func(*process)) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	server, s, p := iggytest.StandIn(t).Address(), &state{t: t, ctx: ctx, secure: map[*process]string{}}, pair{t: t}
	for i := range p.gateways {
		secure := porttest.Address(t)
		p.gateways[i] = startStandby(t, server, lease, "--authorization.authorizer=acls", "--authorization.super_users=User:ANONYMOUS",
			"--listeners.secure.listen", secure, "--listeners.secure.protocol=SASL_PLAINTEXT", "--sasl.mechanisms=SCRAM-SHA-256", "--sasl.failure_delay=0s")
		s.secure[p.gateways[i]] = secure
	}
	first, second := p.roles()
	s.create(first)
	s.write(first, 0)

	stop(first)
	second.awaitActive()
	s.check(second, 0)
	s.write(second, 1)
	resume(first)
	p.roles()

	second.Terminate()
	first.awaitActive()
	s.check(first, 1)
}

func (s *state) create(p *process) {
	t, client := s.t, newClient(s.t, []string{p.addr})
	for _, topic := range []string{stateTopic, access(0).topic(), access(1).topic()} {
		_, err := kadm.NewClient(client).CreateTopic(s.ctx, 1, -1, nil, topic)
		require.NoError(t, err)
	}
	var err error
	s.producerID, _, err = client.ProducerID(s.ctx)
	require.NoError(t, err)

	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.InstanceID, join.ProtocolType = stateGroup, new("static"), "test"
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 600_000, 600_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "test"}}
	joined, err := join.RequestWith(s.ctx, client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(joined.ErrorCode))
	s.member, s.generation = joined.MemberID, joined.Generation

	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation, sync.ProtocolType, sync.Protocol = stateGroup, s.member, s.generation, new("test"), new("test")
	synced, err := sync.RequestWith(s.ctx, client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(synced.ErrorCode))
}

func (s *state) write(p *process, version int32) {
	t, client := s.t, newClient(s.t, []string{p.addr})
	admin := kadm.NewClient(client)
	require.EqualValues(t, version, s.produce(client, version))

	// Only a member of the current generation can commit.
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.MemberID, commit.Generation = stateGroup, s.member, s.generation
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: stateTopic, TopicID: s.describe(client).ID,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(version) + 1, LeaderEpoch: -1}},
	}}
	committed, err := commit.RequestWith(s.ctx, client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))

	_, err = admin.AlterTopicConfigs(s.ctx, []kadm.AlterConfig{{Name: "max.message.bytes", Value: new(fmt.Sprint(1000 + version))}}, stateTopic)
	require.NoError(t, err)
	access(version).write(s.ctx, t, admin)
	s.writeDynamicConfigs(client, version)
	s.replaceConsumer(client, version)
	access(version).check(s.ctx, t, admin, s.secure[p]) // which also fills any cache
	s.leaderEpoch = s.describe(client).Partitions[0].LeaderEpoch
}

func (s *state) check(p *process, version int32) {
	t, client := s.t, newClient(s.t, []string{p.addr})
	admin := kadm.NewClient(client)
	require.Greater(t, s.describe(client).Partitions[0].LeaderEpoch, s.leaderEpoch)
	require.EqualValues(t, version, s.produce(client, version), "the batch is a duplicate")

	heartbeat := kmsg.NewPtrHeartbeatRequest()
	heartbeat.Group, heartbeat.MemberID, heartbeat.Generation = stateGroup, s.member, s.generation
	alive, err := heartbeat.RequestWith(s.ctx, client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(alive.ErrorCode), "the group has not rebalanced")

	offsets, err := admin.FetchOffsets(s.ctx, stateGroup)
	require.NoError(t, err)
	require.EqualValues(t, version+1, offsets[stateTopic][0].At)

	configs, err := admin.DescribeTopicConfigs(s.ctx, stateTopic)
	require.NoError(t, err)
	values := map[string]string{}
	for _, c := range configs[0].Configs {
		values[c.Key] = c.MaybeValue()
	}
	require.Equal(t, fmt.Sprint(1000+version), values["max.message.bytes"])

	s.checkDynamicConfigs(client, version)
	s.checkConsumer(client, version)
	access(version).check(s.ctx, t, admin, s.secure[p])
}

func (s *state) describe(client *kgo.Client) kadm.TopicDetail {
	topics, err := kadm.NewClient(client).ListTopics(s.ctx, stateTopic)
	require.NoError(s.t, err)
	require.NoError(s.t, topics.Error())
	return topics[stateTopic]
}

// produce sends the producer's batch with a sequence, and returns its offset.
func (s *state) produce(client *kgo.Client, sequence int32) int64 {
	batch := recordtest.Values("value").From(s.producerID, 0, sequence)
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, 60_000
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: stateTopic, TopicID: s.describe(client).ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Batch(s.t).Bytes}},
	}}
	response, err := request.RequestWith(s.ctx, client.SeedBrokers()[0])
	require.NoError(s.t, err)
	require.NoError(s.t, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	return response.Topics[0].Partitions[0].BaseOffset
}
