package gatewaytest_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator/transaction"
)

// fixedProducer is a transaction coordinator that only knows Init.
type fixedProducer struct{ transaction.Coordinator }

func (fixedProducer) Init(context.Context, transaction.InitRequest) (transaction.Producer, transaction.Code) {
	return transaction.Producer{ID: 42}, transaction.None
}

func TestTransactions(t *testing.T) {
	for name, c := range map[string]struct {
		coordinator transaction.Coordinator
		id          int64
		err         error
	}{
		"replaced": {fixedProducer{}, 42, nil},
		"removed":  {nil, -1, kerr.TransactionalIDAuthorizationFailed},
	} {
		t.Run(name, func(t *testing.T) {
			client, err := kgo.NewClient(kgo.SeedBrokers(gatewaytest.Start(t, gatewaytest.Transactions(c.coordinator))), kgo.TransactionalID("a"))
			require.NoError(t, err)
			defer client.Close()
			id, _, err := client.ProducerID(t.Context())
			require.ErrorIs(t, err, c.err)
			require.Equal(t, c.id, id)

			versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), client)
			require.NoError(t, err)
			advertised := 0
			for _, api := range versions.ApiKeys {
				switch kmsg.Key(api.ApiKey) {
				case kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn, kmsg.TxnOffsetCommit:
					advertised++
				}
			}
			for _, f := range versions.FinalizedFeatures {
				if f.Name == "transaction.version" {
					advertised++
				}
			}
			require.Equal(t, map[bool]int{true: 5}[c.coordinator != nil], advertised)
		})
	}
}
