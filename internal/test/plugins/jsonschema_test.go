package plugins

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/plugin/jsonschema"
)

func TestJSONSchemaIsOffByDefault(t *testing.T) {
	var table *dispatch.Table
	gatewaytest.Start(t, fx.Populate(&table))
	require.Empty(t, table.Chain(int16(kmsg.Produce)))
}

func TestProducerIsValidated(t *testing.T) {
	addr := gatewaytest.Start(t, pluginconfig.Override(func(s *jsonschema.Settings) {
		s.Rules = map[string]jsonschema.Rule{"order": {Topics: []string{"orders*"}, Schema: "../../../plugin/jsonschema/testdata/order.json"}}
	}))
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation())
	require.NoError(t, err)
	defer client.Close()
	produce := func(topic, value string) (*kgo.Record, error) {
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).First()
	}

	_, err = produce("orders", `{"id": "1"}`)
	require.ErrorIs(t, err, kerr.InvalidRecord)
	stored, err := produce("orders", `{"id": 1}`)
	require.NoError(t, err)
	require.Zero(t, stored.Offset)
	_, err = produce("other", "not JSON")
	require.NoError(t, err)
}
