package endtxn_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/handlers/endtxn"
	"github.com/iggykafka/gateway/internal/transactions/transactionstest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// unsupported is the handler of a gateway without transactions.
var unsupported = endtxn.New(nil)

func TestConform(t *testing.T) { handlertest.Conform(t, unsupported) }
func TestReadme(t *testing.T)  { handlertest.Readme(t, unsupported, "README.md") }
func Fuzz(f *testing.F)        { handlertest.Fuzz(f, unsupported) }

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		f := transactionstest.New(t)
		return handlertest.Env{Handler: endtxn.New(f.Coordinator), Commands: f.Commands()}
	})
}

// timedOut is a coordinator that has aborted every transaction.
type timedOut struct{ transaction.Coordinator }

func (timedOut) End(context.Context, transaction.EndRequest) (transaction.Producer, transaction.Code) {
	return transaction.Producer{}, transaction.InvalidTxnState
}

func TestOnlyKafkaStreamsIsFencedForALateCommit(t *testing.T) {
	for clientID, want := range map[string]*kerr.Error{
		"producer-tx-0":                    kerr.InvalidTxnState,
		"app-5f2c-StreamThread-1-producer": kerr.ProducerFenced,
	} {
		req := &kmsg.EndTxnRequest{Version: 5, TransactionalID: "a", Commit: true}
		resp, err := endtxn.New(timedOut{}).Handle(t.Context(), handler.Call{ClientID: clientID}, req)
		require.NoError(t, err)
		require.Equal(t, want.Code, resp.(*kmsg.EndTxnResponse).ErrorCode, clientID)
	}
}

func TestWithoutTransactions(t *testing.T) {
	require.True(t, unsupported.Spec().IsHidden())
	req := unsupported.NewRequest()
	require.NoError(t, handlertest.ParseRequest(`{"TransactionalID": "a"}`, req))
	require.Contains(t, handlertest.Answer(t.Context(), unsupported, handler.Call{}, req), "ErrorCode: 53")
}
