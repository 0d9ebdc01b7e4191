//go:build synctests

package simulation

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// These tests send the admin requests of applications that were written for three Kafka brokers.

// assigner sends requests with lists of replicas.
type assigner struct {
	t      *testing.T
	ctx    context.Context
	client *kgo.Client
}

func withAssigner(t *testing.T, configure func(*app.Config), test func(*sim.Deployment, assigner)) {
	sim.Run(t, func(t *testing.T) {
		d := sim.Start(t, sim.Spec{Mode: sim.Active, Gateways: 3, Iggy: iggytest.V010, Cluster: true, Configure: configure})
		client := d.Client(kgo.MetadataMinAge(100 * time.Millisecond))
		defer client.Close()
		test(d, assigner{t, t.Context(), client})
	})
}

func (a assigner) create(topic string, replicas ...int32) error {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}}
	response, err := request.RequestWith(a.ctx, a.client)
	require.NoError(a.t, err)
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// addSecond adds partition 1.
func (a assigner) addSecond(topic string, replicas ...int32) error {
	request := kmsg.NewPtrCreatePartitionsRequest()
	request.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 2, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: replicas}}}}
	response, err := request.RequestWith(a.ctx, a.client)
	require.NoError(a.t, err)
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// moveFirst reassigns partition 0.
func (a assigner) moveFirst(topic string, replicas ...int32) error {
	moved, err := kadm.NewClient(a.client).AlterPartitionAssignments(a.ctx, kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
	require.NoError(a.t, err)
	return moved.Error()
}

// requireLeaders also requires what Terraform and its like compare with a declared replication factor.
func (a assigner) requireLeaders(topic string, copies int, want ...int32) {
	a.t.Helper()
	time.Sleep(time.Second)
	topics, err := kadm.NewClient(a.client).ListTopics(a.ctx, topic)
	require.NoError(a.t, err)
	var leaders []int32
	for _, p := range topics[topic].Partitions.Sorted() {
		leaders = append(leaders, p.Leader)
		require.Len(a.t, p.Replicas, copies)
		require.Len(a.t, p.ISR, copies)
	}
	require.Equal(a.t, want, leaders)
}

func TestFirstOfTheReplicasLeads(t *testing.T) {
	withAssigner(t, nil, func(d *sim.Deployment, a assigner) {
		require.NoError(a.t, a.create("t", 2, 3, 1))
		require.NoError(a.t, a.addSecond("t", 2, 1))
		a.requireLeaders("t", 3, 2, 2)
		require.NoError(a.t, a.moveFirst("t", 1, 2, 3))
		a.requireLeaders("t", 3, 1, 2)
		for _, invalid := range [][]int32{{1, 2, 4}, {1, 2, 2}, {1, 2, 3, 4}} {
			require.ErrorIs(a.t, a.create("invalid", invalid...), kerr.InvalidReplicaAssignment)
			require.ErrorIs(a.t, a.moveFirst("t", invalid...), kerr.InvalidReplicaAssignment)
		}

		d.Gateways[2].Stop()
		d.Settle()
		require.NoError(a.t, a.moveFirst("t", 2, 3, 1), "only the leader has to run")
		require.ErrorIs(a.t, a.moveFirst("t", 3, 2, 1), kerr.InvalidReplicaAssignment)
		a.requireLeaders("t", 3, 2, 2)
	})
}

func TestListOfReplicasIsLimitedByTheCopies(t *testing.T) {
	withAssigner(t, nil, func(_ *sim.Deployment, a assigner) {
		_, err := kadm.NewClient(a.client).CreateTopic(a.ctx, 1, 2, nil, "t")
		require.NoError(a.t, err)
		require.ErrorIs(a.t, a.addSecond("t", 1, 2, 3), kerr.InvalidReplicaAssignment)
		require.ErrorIs(a.t, a.moveFirst("t", 1, 2, 3), kerr.InvalidReplicaAssignment)
		require.NoError(a.t, a.addSecond("t", 3, 2))
		require.NoError(a.t, a.moveFirst("t", 3, 1))
		a.requireLeaders("t", 2, 3, 3)
	})
}

func TestReplicasOfALargerClusterAreIgnored(t *testing.T) {
	withAssigner(t, func(c *app.Config) { c.Topics.AcceptAnyReplicationFactor = true }, func(_ *sim.Deployment, a assigner) {
		require.NoError(a.t, a.create("t", 7, 8, 9))
		require.NoError(a.t, a.addSecond("t", 7))
	})
}

func TestDeclaredFactorShowsNoDrift(t *testing.T) {
	withAssigner(t, nil, func(d *sim.Deployment, a assigner) {
		admin := kadm.NewClient(a.client)
		created, err := admin.CreateTopic(a.ctx, 1, 3, map[string]*string{"min.insync.replicas": new("2")}, "t")
		require.NoError(a.t, err)
		require.EqualValues(a.t, 3, created.ReplicationFactor)
		require.NoError(a.t, a.moveFirst("t", 1))
		a.requireLeaders("t", 3, 1)

		d.Cluster.Nodes()[0].Kill()
		d.Gateways[1].Kill()
		d.Settle()
		a.requireLeaders("t", 3, 1)
		configs, err := admin.DescribeTopicConfigs(a.ctx, "t")
		require.NoError(a.t, err)
		values := map[string]string{}
		for _, c := range configs[0].Configs {
			values[c.Key] = c.MaybeValue()
		}
		require.Equal(a.t, "2", values["min.insync.replicas"])
	})
}

func TestMinInsyncReplicasUpToTheWriteQuorum(t *testing.T) {
	withAssigner(t, nil, func(_ *sim.Deployment, a assigner) {
		for value, want := range map[string]error{"1": nil, "2": nil, "3": kerr.InvalidConfig} {
			altered, err := kadm.NewClient(a.client).AlterBrokerConfigs(a.ctx, []kadm.AlterConfig{{Name: "min.insync.replicas", Value: &value}})
			require.NoError(a.t, err)
			require.ErrorIs(a.t, altered[0].Err, want, altered[0].ErrMessage)
		}
	})
}
