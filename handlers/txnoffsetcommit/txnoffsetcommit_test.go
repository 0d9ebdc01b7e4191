package txnoffsetcommit_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/handlers/txnoffsetcommit"
	"github.com/iggykafka/gateway/internal/transactions/transactionstest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// unsupported is the handler of a gateway without transactions.
var unsupported = txnoffsetcommit.New(nil, nil, nil, settings.Offsets{})

func TestConform(t *testing.T) { handlertest.Conform(t, unsupported) }
func TestReadme(t *testing.T)  { handlertest.Readme(t, unsupported, "README.md") }
func Fuzz(f *testing.F)        { handlertest.Fuzz(f, unsupported) }

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		f := transactionstest.New(t)
		g, commands := new(group), f.Commands()
		commands["group"], commands["checked"] = g.set, g.checked
		return handlertest.Env{Handler: txnoffsetcommit.New(f.Coordinator, g, f.Topics, settings.Offsets{MetadataMax: 4}), Commands: commands}
	})
}

func TestWithoutTransactions(t *testing.T) {
	require.True(t, unsupported.Spec().IsHidden())
	req := unsupported.NewRequest()
	require.NoError(t, handlertest.ParseRequest(`{"TransactionalID": "a", "Topics": [{"Topic": "t", "Partitions": [{}]}]}`, req))
	require.Contains(t, handlertest.Answer(t.Context(), unsupported, handler.Call{}, req), "ErrorCode: 53")
}

func TestReserve(t *testing.T) {
	handlertest.Spent(t, unsupported, &kmsg.TxnOffsetCommitRequest{Topics: []kmsg.TxnOffsetCommitRequestTopic{
		{Partitions: make([]kmsg.TxnOffsetCommitRequestTopicPartition, 1)},
	}})
}

// group is a group coordinator that a scenario controls:
//
//	group code=25    sets the result of its check
//	checked          prints the request of its last check
type group struct {
	code int16
	last coordinator.HeartbeatRequest
}

func (g *group) CheckCommit(_ context.Context, r coordinator.HeartbeatRequest) coordinator.Code {
	g.last = r
	return coordinator.Code(g.code)
}

func (g *group) set(t *testing.T, d *datadriven.TestData) string {
	d.ScanArgs(t, "code", &g.code)
	return coordinator.Code(g.code).String()
}

func (g *group) checked(*testing.T, *datadriven.TestData) string {
	return fmt.Sprintf("group=%s member=%s instance=%s generation=%d partitions=%v",
		g.last.Group, g.last.MemberID, *g.last.InstanceID, g.last.Generation, g.last.Commit.Partitions)
}
