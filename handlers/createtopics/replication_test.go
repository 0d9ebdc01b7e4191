package createtopics

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin/admintest"
)

// threeNodes is a storage cluster whose nodes are all unreachable, which does not matter.
type threeNodes struct{ backend.Topics }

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
