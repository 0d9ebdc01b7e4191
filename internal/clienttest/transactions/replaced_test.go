//lint:file-ignore SA1019 the deprecated constructors are under test

package transactions

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/handlers/describetransactions"
	"github.com/iggykafka/gateway/handlers/fetch"
	"github.com/iggykafka/gateway/handlers/findcoordinator"
	"github.com/iggykafka/gateway/handlers/initproducerid"
	"github.com/iggykafka/gateway/handlers/listoffsets"
	"github.com/iggykafka/gateway/handlers/listtransactions"
	"github.com/iggykafka/gateway/handlers/offsetfetch"
	"github.com/iggykafka/gateway/handlers/produce"
	"github.com/iggykafka/gateway/internal/clienttest"
)

// opaque hides the optional capabilities of a backend.
type opaque struct{ backend.Backend }

type replacements struct {
	fx.Out
	Handlers []handler.Handler `group:"gateway.replacements,flatten"`
}

// TestReplacedHandlers builds handlers as a program does that knows nothing about transactions.
func TestReplacedHandlers(t *testing.T) {
	addr := gatewaytest.Start(t, fx.Provide(func(b backend.Backend, limits settings.Fetch, node *settings.Node) replacements {
		return replacements{Handlers: []handler.Handler{
			produce.New(b), initproducerid.New(b), offsetfetch.New(b), findcoordinator.New(node),
			listtransactions.New(), describetransactions.New(), fetch.New(opaque{b}, limits), listoffsets.New(opaque{b}),
		}}
	}))
	o := clienttest.NewObserver(t, addr)
	p := &producer{t: t, v2: true, name: o.NewTopic(t, "topic", 1)}
	p.connect(addr)
	found := call[*kmsg.FindCoordinatorResponse](p, 3, 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: p.name, CoordinatorType: 1})
	require.NoError(t, kerr.ErrorForCode(found.ErrorCode))
	p.init()
	p.write(0, "aborted")
	p.sendOffset(7)

	_, err := p.stableOffset()
	require.ErrorIs(t, err, kerr.UnstableOffsetCommit)
	ends, err := o.Admin.ListCommittedOffsets(t.Context(), p.name)
	require.NoError(t, err)
	require.NoError(t, ends.Error())
	require.Zero(t, ends[p.name][0].Offset)
	listed := call[*kmsg.ListTransactionsResponse](p, 0, 0, kmsg.NewPtrListTransactionsRequest())
	require.Len(t, listed.TransactionStates, 1)
	described := call[*kmsg.DescribeTransactionsResponse](p, 0, 0, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}})
	require.Len(t, described.TransactionStates[0].Topics, 1)

	p.init()
	p.write(0, "committed")
	require.NoError(t, p.end(true))
	require.Equal(t, []string{"committed"}, o.ReadCommitted(t, p.name))

	joined := call[*kmsg.ConsumerGroupHeartbeatResponse](p, 1, 1, &kmsg.ConsumerGroupHeartbeatRequest{
		Group: "members", MemberID: "a", RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{p.name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	require.NoError(t, kerr.ErrorForCode(joined.ErrorCode))
	fetched := call[*kmsg.OffsetFetchResponse](p, 9, 9, &kmsg.OffsetFetchRequest{
		Groups: []kmsg.OffsetFetchRequestGroup{{Group: "members", MemberID: new("a"), MemberEpoch: joined.MemberEpoch - 1}},
	})
	require.Equal(t, kerr.StaleMemberEpoch, kerr.ErrorForCode(fetched.Groups[0].ErrorCode))
}
