package describegroups_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/handlers/describegroups"
)

func describeG(t *testing.T, c coordinator.Describer, version int16, operations bool) kmsg.DescribeGroupsResponseGroup {
	req := &kmsg.DescribeGroupsRequest{Version: version, Groups: []string{"g"}, IncludeAuthorizedOperations: operations}
	resp, err := describegroups.New(c).Handle(t.Context(), handler.Call{MaxFrame: 1 << 20}, req)
	require.NoError(t, err)
	return resp.(*kmsg.DescribeGroupsResponse).Groups[0]
}

func TestOperationsWithoutAnAuthorizer(t *testing.T) {
	c := durable.New(coordinator.DefaultConfig(), &coordinatortest.Ledger{}, zap.NewNop())
	require.NoError(t, c.Start(t.Context()))
	defer func() { require.NoError(t, c.Stop(context.Background())) }()
	require.EqualValues(t, 3400, describeG(t, c, 5, true).AuthorizedOperations)
	require.EqualValues(t, handler.OmittedOperations, describeG(t, c, 5, false).AuthorizedOperations)
	require.EqualValues(t, handler.OmittedOperations, describeG(t, memory.New(coordinator.DefaultConfig()), 5, true).AuthorizedOperations)
}

func TestConsumerGroupIsNotDescribed(t *testing.T) {
	c := memory.New(coordinator.DefaultConfig())
	c.ConsumerHeartbeat(t.Context(), coordinator.ConsumerHeartbeatRequest{
		Group: "g", MemberID: "a", Topics: []string{"t"}, Owned: []coordinator.TopicPartitions{},
	})
	old, current := describeG(t, c, 5, false), describeG(t, c, 6, false)
	require.Equal(t, "Dead", old.State)
	require.Zero(t, old.ErrorCode)
	require.Equal(t, kerr.GroupIDNotFound.Code, current.ErrorCode)
	require.Equal(t, "Group g is not a classic group.", *current.ErrorMessage)
}
