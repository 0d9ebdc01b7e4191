package electleaders

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/security"
)

// lossyTopics has a loss in every partition 0, until it is accepted.
type lossyTopics struct {
	backend.Topics
	acceptedBy []string
	err        error
}

func (l *lossyTopics) PendingLoss(_ context.Context, p backend.Partition) (backend.Loss, error) {
	if p.Index != 0 || len(l.acceptedBy) > 0 || l.err != nil {
		return backend.Loss{}, l.err
	}
	return backend.Loss{From: 3, To: 5, Note: "others stay"}, nil
}

func (l *lossyTopics) AcceptLoss(ctx context.Context, p backend.Partition, principal string) (backend.Loss, error) {
	loss, err := l.PendingLoss(ctx, p)
	if !loss.Empty() {
		l.acceptedBy = append(l.acceptedBy, principal)
	}
	return loss, err
}

func TestOnlyANamedUncleanElectionAcceptsALoss(t *testing.T) {
	t.Parallel()
	_, s := open(t)
	_, err := s.Create("a", 2, nil)
	require.NoError(t, err)
	topics := &lossyTopics{Topics: s}
	call := handler.Call{MaxFrame: 1 << 20, Principal: security.Anonymous}
	elect := func(call handler.Call, version int16, how int8, partitions ...int32) *kmsg.ElectLeadersResponse {
		req := kmsg.NewPtrElectLeadersRequest()
		req.Version, req.ElectionType = version, how
		if partitions != nil {
			req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "a", Partitions: partitions}}
		}
		resp, err := New(topics).Handle(t.Context(), call, req)
		require.NoError(t, err)
		return resp.(*kmsg.ElectLeadersResponse)
	}
	const lost = "the records at offsets 3 to 4 are lost, and new records get offsets from 3 on; others stay"
	notNeeded, pending := kerr.ElectionNotNeeded.Code, kerr.PreferredLeaderNotAvailable.Code

	resp := elect(call, 2, preferred, 0, 1)
	require.Equal(t, []int16{pending, notNeeded}, codes(resp))
	require.Equal(t, lost, *resp.Topics[0].Partitions[0].ErrorMessage)
	require.Equal(t, []int16{pending}, codes(elect(call, 0, unclean, 0)), "version 0 has no election type")
	require.Empty(t, elect(call, 2, unclean).Topics[0].Partitions)
	denied := call
	denied.Access = handlertest.Allowing()
	require.Equal(t, []int16{kerr.ClusterAuthorizationFailed.Code}, codes(elect(denied, 2, unclean, 0)))
	topics.err = backend.ErrUnavailable
	require.Equal(t, []int16{kerr.NotController.Code}, codes(elect(call, 2, unclean, 0)))
	topics.err = nil
	require.Empty(t, topics.acceptedBy)

	resp = elect(call, 2, unclean, 0, 1, 0)
	require.Equal(t, []int16{0, notNeeded, notNeeded}, codes(resp))
	require.Equal(t, lost, *resp.Topics[0].Partitions[0].ErrorMessage)
	require.Equal(t, []string{"User:ANONYMOUS"}, topics.acceptedBy)
}

func TestSmallestLossNamesNoRecordThatMayNeverHaveExisted(t *testing.T) {
	require.Equal(t, "any records from offset 28 on are lost, and new records get offsets from 28 on", describe(backend.Loss{From: 28, To: 29}))
	require.Equal(t, "the records at offsets 7 to 9 are lost, other records have the offsets up to 11, and new records get offsets from 12 on",
		describe(backend.Loss{From: 7, To: 10, Next: 12}))
	require.Equal(t, "the records at offsets 7 to 9 are lost, and new records get offsets from 7 on, or much higher ones if Iggy has crashed since its last write",
		describe(backend.Loss{From: 7, To: 10, MaySkip: true}))
}
