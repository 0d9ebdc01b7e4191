package shareacknowledge

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/internal/groups/share"
	"github.com/iggykafka/gateway/internal/groups/share/sharetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(e sharetest.Env) handler.Handler { return newHandler(e.Service, e.Store) }

func TestConform(t *testing.T) { handlertest.Conform(t, open(sharetest.Env{})) }
func TestReadme(t *testing.T)  { handlertest.Readme(t, open(sharetest.Env{}), "README.md") }
func Fuzz(f *testing.F)        { handlertest.Fuzz(f, open(sharetest.Env{})) }

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		e := sharetest.Open(t)
		return e.Scenario(open(e))
	})
}

func TestMovedPartitionNamesItsLeader(t *testing.T) {
	e, move := sharetest.OpenLeader(t)
	_, err := e.Service.Sessions.Open(t.Context(), t.Context(), share.Member{Group: "g", ID: "m"}, nil)
	require.NoError(t, err)
	move()
	accept := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
	handled, err := open(e).Handle(t.Context(), handler.Call{}, &kmsg.ShareAcknowledgeRequest{
		Version: 1, GroupID: new("g"), MemberID: new("m"), ShareSessionEpoch: 1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{TopicID: sharetest.Partition.Topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: accept}}},
		},
	})
	require.NoError(t, err)
	resp := handled.(*kmsg.ShareAcknowledgeResponse)
	p := resp.Topics[0].Partitions[0]
	require.Equal(t, kerr.NotLeaderForPartition.Code, p.ErrorCode)
	require.Equal(t, []int32{2, 1}, []int32{p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch})
	require.Equal(t, []kmsg.ShareAcknowledgeResponseNodeEndpoint{{NodeID: 2, Host: "two", Port: 9092}}, resp.NodeEndpoints)
}
