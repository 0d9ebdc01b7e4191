package sharefetch

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/groups/share/sharetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(e sharetest.Env) handler.Handler {
	return newHandler(e.Service, e.Store, settings.Fetch{MaxBytes: 1 << 20})
}

func TestConform(t *testing.T) { handlertest.Conform(t, open(sharetest.Env{})) }
func TestReadme(t *testing.T)  { handlertest.Readme(t, open(sharetest.Env{}), "README.md") }
func Fuzz(f *testing.F)        { handlertest.Fuzz(f, open(sharetest.Env{})) }

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		e := sharetest.Open(t)
		return e.Scenario(open(e))
	})
}

func TestLongGroupIDIsRefused(t *testing.T) {
	e, group := sharetest.Open(t), strings.Repeat("g", math.MaxInt16+1)
	resp, err := open(e).Handle(t.Context(), handler.Call{}, &kmsg.ShareFetchRequest{Version: 1, GroupID: &group, MemberID: new("m")})
	require.NoError(t, err)
	require.Equal(t, kerr.InvalidRequest.Code, resp.(*kmsg.ShareFetchResponse).ErrorCode)
	require.ErrorIs(t, e.Admit(t.Context(), handler.Call{}, kmsg.ACLOperationRead, group), kerr.InvalidGroupID)
}

func TestMovedPartitionNamesItsLeader(t *testing.T) {
	e, move := sharetest.OpenLeader(t)
	req := &kmsg.ShareFetchRequest{
		Version: 1, GroupID: new("g"), MemberID: new("m"), MaxBytes: 1 << 20, MaxRecords: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: sharetest.Partition.Topic, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
	}
	fetch := func() *kmsg.ShareFetchResponse {
		resp, err := open(e).Handle(t.Context(), handler.Call{}, req)
		require.NoError(t, err)
		return resp.(*kmsg.ShareFetchResponse)
	}
	resp := fetch()
	require.NotEmpty(t, resp.Topics[0].Partitions[0].AcquiredRecords)
	require.Empty(t, resp.NodeEndpoints)

	move()
	req.ShareSessionEpoch++
	req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
	resp = fetch()
	p := resp.Topics[0].Partitions[0]
	require.Equal(t, []int16{kerr.NotLeaderForPartition.Code, kerr.NotLeaderForPartition.Code}, []int16{p.ErrorCode, p.AcknowledgeErrorCode})
	require.Equal(t, []int32{2, 1}, []int32{p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch})
	require.Equal(t, []kmsg.ShareFetchResponseNodeEndpoint{{NodeID: 2, Host: "two", Port: 9092}}, resp.NodeEndpoints)
}
