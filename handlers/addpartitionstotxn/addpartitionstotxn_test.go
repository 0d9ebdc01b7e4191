package addpartitionstotxn_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/handlers/addpartitionstotxn"
	"github.com/iggykafka/gateway/internal/transactions/transactionstest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// unsupported is the handler of a gateway without transactions.
var unsupported = addpartitionstotxn.New(nil, nil)

func TestConform(t *testing.T) { handlertest.Conform(t, unsupported) }
func TestReadme(t *testing.T)  { handlertest.Readme(t, unsupported, "README.md") }
func Fuzz(f *testing.F)        { handlertest.Fuzz(f, unsupported) }

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		f := transactionstest.New(t)
		return handlertest.Env{Handler: addpartitionstotxn.New(f.Coordinator, f.Topics), Commands: f.Commands()}
	})
}

func TestWithoutTransactions(t *testing.T) {
	require.True(t, unsupported.Spec().IsHidden())
	req := unsupported.NewRequest()
	require.NoError(t, handlertest.ParseRequest(`{"TransactionalID": "a", "Topics": [{"Topic": "t", "Partitions": [0]}]}`, req))
	require.Contains(t, handlertest.Answer(t.Context(), unsupported, handler.Call{}, req), "ErrorCode: 53")
}

func TestReserve(t *testing.T) {
	handlertest.Spent(t, unsupported, &kmsg.AddPartitionsToTxnRequest{Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Partitions: []int32{0}}}})
}
