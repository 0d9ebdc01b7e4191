package createtopics

import (
	"cmp"
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin/admintest"
)

// threeNodes is a storage cluster whose nodes are all unreachable, which does not matter.
type threeNodes struct{ backend.Topics }

func (threeNodes) ReplicationFactor(uuid.UUID) (int16, bool) { return 0, false }

func (threeNodes) StorageNodes() backend.StorageNodes { return make(backend.StorageNodes, 3) }

func TestReplicationFactorUpToTheClusterSize(t *testing.T) {
	for _, factor := range []int16{-1, 1, 2, 3, 4} {
		s := admintest.New(t)
		c := creator{topics: threeNodes{s}, catalog: s.Catalog, node: admintest.Node(), cfg: settings.Topics{DefaultPartitions: 1, MaxNewPartitions: 10}}
		req := plain("t")
		req.Topics[0].ReplicationFactor = factor
		resp, err := c.create(t.Context(), handler.Call{}, req)
		require.NoError(t, err)
		if topic := resp.Topics[0]; factor <= 3 {
			require.Zero(t, topic.ErrorCode)
			require.EqualValues(t, 3, topic.ReplicationFactor)
		} else {
			require.Equal(t, kerr.InvalidReplicationFactor.Code, topic.ErrorCode)
			require.Contains(t, *topic.ErrorMessage, "the storage cluster has only 3 nodes")
		}
	}
}

// perTopic stores each topic on as many of three nodes as its creator asks for.
type perTopic struct {
	threeNodes
	factors map[uuid.UUID]int16
}

func (p perTopic) CreateTopic(ctx context.Context, n backend.NewTopic) (backend.Topic, error) {
	topic, err := p.Topics.CreateTopic(ctx, n)
	p.factors[topic.ID] = cmp.Or(backend.RequestedReplicationFactor(ctx), 3)
	return topic, err
}

func (p perTopic) ReplicationFactor(topic uuid.UUID) (int16, bool) { return p.factors[topic], true }

func TestReplicationFactorOfEachTopic(t *testing.T) {
	for factor, want := range map[int16]int16{-1: 3, 1: 1, 2: 2, 3: 3} {
		for _, validateOnly := range []bool{false, true} {
			s := admintest.New(t)
			topics := perTopic{threeNodes{s}, map[uuid.UUID]int16{}}
			c := creator{topics: topics, catalog: s.Catalog, node: admintest.Node(), cfg: settings.Topics{DefaultPartitions: 1, MaxNewPartitions: 10}}
			req := plain("t")
			req.ValidateOnly, req.Topics[0].ReplicationFactor = validateOnly, factor
			resp, err := c.create(t.Context(), handler.Call{}, req)
			require.NoError(t, err)
			require.Equal(t, want, resp.Topics[0].ReplicationFactor)
			if !validateOnly {
				require.Equal(t, want, topics.factors[resp.Topics[0].TopicID])
			}
		}
	}
}

func TestAcceptAnyReplicationFactor(t *testing.T) {
	s := admintest.New(t)
	cluster := perTopic{threeNodes{s}, map[uuid.UUID]int16{}}
	for name, c := range map[string]struct {
		topics backend.Topics
		copies int16
	}{"single": {s, 1}, "cluster": {cluster, 3}} {
		creator := creator{topics: c.topics, catalog: s.Catalog, node: admintest.Node(), cfg: settings.Topics{DefaultPartitions: 1, MaxNewPartitions: 10}}
		create := func(req *kmsg.CreateTopicsRequest) kmsg.CreateTopicsResponseTopic {
			resp, err := creator.create(t.Context(), handler.Call{}, req)
			require.NoError(t, err)
			return resp.Topics[0]
		}
		byFactor, byAssignment := plain(name+"-factor"), plain(name+"-assignment")
		byFactor.Topics[0].ReplicationFactor = 5
		byFactor.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("4")}}
		assigned := &byAssignment.Topics[0]
		assigned.NumPartitions, assigned.ReplicationFactor = -1, -1
		assigned.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}, {Partition: 1, Replicas: []int32{2, 3, 4}}}
		for _, req := range []*kmsg.CreateTopicsRequest{byFactor, byAssignment} {
			creator.cfg.AcceptAnyReplicationFactor = false
			require.Contains(t, *create(req).ErrorMessage, "set topics.accept_any_replication_factor")
			creator.cfg.AcceptAnyReplicationFactor = true
			for _, req.ValidateOnly = range []bool{true, false} {
				created := create(req)
				require.Zero(t, created.ErrorCode)
				require.Equal(t, c.copies, created.ReplicationFactor)
			}
		}
		byFactor.Topics[0].Topic, byFactor.Topics[0].ReplicationFactor = "zero", 0
		require.Equal(t, kerr.InvalidReplicationFactor.Code, create(byFactor).ErrorCode)
	}
}
