package plugins

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
	"github.com/iggykafka/gateway/plugin/schemaregistry"
)

func TestSchemaRegistryIsOffByDefault(t *testing.T) {
	var table *dispatch.Table
	gatewaytest.Start(t, fx.Populate(&table))
	require.Empty(t, table.Chain(int16(kmsg.Produce)))
}

func TestSettings(t *testing.T) {
	withoutURL := pluginconfig.Override(func(s *schemaregistry.Settings) { s.Topics = []string{"a"} })
	require.ErrorContains(t, fx.New(app.Options(app.DefaultConfig(), zap.NewNop()), gateway.Plugins(), withoutURL).Err(), "url: is required")
	require.ErrorContains(t, schemaregistry.Settings{URL: "http://127.0.0.1"}.Validate(), "topics: is required")
	require.ErrorContains(t, schemaregistry.Settings{URL: "http://a:b@127.0.0.1"}.Validate(), "url: must not contain credentials")
}

// validatingGateway validates all topics.
type validatingGateway struct {
	client *kgo.Client
	store  backend.Backend
}

func start(t *testing.T, url string) (g validatingGateway) {
	addr := gatewaytest.Start(t, fx.Populate(&g.store), pluginconfig.Override(func(s *schemaregistry.Settings) {
		s.URL, s.Topics, s.ExcludeTopics = url, []string{"*"}, []string{"*.raw"}
	}))
	var err error
	g.client, err = kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	t.Cleanup(g.client.Close)
	return g
}

// once sends a batch without retries, and creates its topic first.
func (g validatingGateway) once(t *testing.T, topic string, header []byte, values ...[]byte) kmsg.ProduceResponseTopicPartition {
	found, err := g.store.Topic(t.Context(), topic)
	if err != nil {
		found, err = g.store.CreateTopic(t.Context(), backend.NewTopic{Name: topic, Partitions: 1})
	}
	require.NoError(t, err)
	var batch record.Builder
	batch.Begin(nil, record.Start{BaseTimestamp: time.Now().UnixMilli()})
	for i, value := range values {
		r := record.Record{OffsetDelta: int32(i), Value: value}
		if header != nil {
			r.Headers.Append([]byte(schemas.ValueHeader), header)
		}
		batch.Add(&r)
	}
	resp, err := (&kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, TopicID: found.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Finish(-1)}}},
	}}).RequestWith(t.Context(), g.client.SeedBrokers()[0])
	require.NoError(t, err)
	return resp.Topics[0].Partitions[0]
}

// produce retries as a client does, because a lookup can be slow.
func (g validatingGateway) produce(t *testing.T, topic string, header []byte, values ...[]byte) kmsg.ProduceResponseTopicPartition {
	for {
		if p := g.once(t, topic, header, values...); p.ErrorCode != kerr.NotEnoughReplicas.Code {
			return p
		}
	}
}

func TestValuesAreValidated(t *testing.T) {
	t.Parallel()
	server := schemastest.Connect(t)
	good, g := server.Seed(t), start(t, server.URL)
	good["required"] = append(server.Register(t, "required-value", sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto2"; message M { required int32 n = 1; }`}), 0, 8, 1)
	framed := func(name, payload string) []byte { return slices.Concat(good[name][:5], []byte(payload)) }
	for _, c := range []struct {
		topic string
		value []byte
		want  string
	}{
		{"avro", []byte(`{"id":1}`), "it has no schema ID"},
		{"avro", []byte{}, "it has no schema ID"},
		{"avro", good["json"], "is not a version of subject " + server.Prefix + "avro-value"},
		{"avro", []byte("\x00\x7f\xff\xff\xffa"), "schema 2147483647 is not a version of subject"},
		{"avro", good["avro"][:20], "the record ends early"},
		{"avro", slices.Concat(good["avro"], []byte{0}), "1 bytes follow the record"},
		{"protobuf", framed("protobuf", "\x02\x0a"), "no message with the indexes [5]"},
		{"protobuf", framed("protobuf", "\x00\x1a\x09"), "unexpected EOF"},
		{"protobuf", framed("protobuf", "\x00\x0a\x01a"), "shop.Order.order_id is not encoded as int64"},
		{"required", framed("required", "\x00"), "required field M.n not set"},
		{"json", framed("json", `{"id":1,"total":-1}`), "at '/total': minimum"},
		{"json", framed("json", `{"id":1,"total":1e999999}`), "too large an exponent"},
		{"json", framed("json", `{`), "not JSON"},
	} {
		p := g.produce(t, server.Prefix+c.topic, nil, good[c.topic], c.value)
		require.Equal(t, kerr.InvalidRecord.Code, p.ErrorCode, c.want)
		require.Contains(t, *p.ErrorMessage, c.want)
		require.Len(t, p.ErrorRecords, 1)
		require.EqualValues(t, 1, p.ErrorRecords[0].RelativeOffset)
	}
	for _, topic := range []string{"avro", "protobuf", "required", "json"} {
		p := g.produce(t, server.Prefix+topic, nil, good[topic], nil)
		require.Zero(t, p.ErrorCode, topic)
		require.Zero(t, p.BaseOffset, "no rejected batch was stored")
	}
	require.Zero(t, g.produce(t, server.Prefix+"avro", good["avro"][:5], good["avro"][5:]).ErrorCode)
	require.Zero(t, g.produce(t, server.Prefix+"json", nil, framed("json", `{"id":"`+strings.Repeat("a", 100_000)+`"}`)).ErrorCode)
	for _, excluded := range []string{"_schemas", migrate.DefaultStateTopic, "logs.raw"} {
		require.Zero(t, g.produce(t, excluded, nil, []byte("{}")).ErrorCode, excluded)
	}
}

func TestJavaPatterns(t *testing.T) {
	t.Parallel()
	server := schemastest.Connect(t)
	g := start(t, server.URL)
	produce := func(topic, class, value string) kmsg.ProduceResponseTopicPartition {
		prefix := server.Register(t, topic+"-value", sr.Schema{Type: sr.TypeJSON, Schema: `{"pattern":"^\\p{` + class + `}+$"}`})
		return g.produce(t, server.Prefix+topic, nil, append(prefix, value...))
	}
	require.Zero(t, produce("good", "Alnum", `"abc1"`).ErrorCode)
	require.Contains(t, *produce("bad", "Alnum", `"a-b"`).ErrorMessage, `invalid value: JSON Schema, schema `)

	unsupported := *produce("unsupported", "InGreek", `"α"`).ErrorMessage
	require.Regexp(t, `the schema is invalid or unsupported: pattern .*InGreek`, unsupported)
	require.NotContains(t, unsupported, "invalid value")
}

func TestSchemaGUIDInAHeader(t *testing.T) {
	t.Parallel()
	g, record := start(t, schemastest.Registry(t).URL()), schemastest.Records(t)["protobuf-header"]
	require.Zero(t, g.produce(t, "protobuf", record.Header, record.Data).ErrorCode)
	require.Contains(t, *g.produce(t, "avro", record.Header, record.Data).ErrorMessage, "is not a version of subject avro-value")
}

// No failure of the registry makes a record invalid, or stops records with known schemas.
func TestFailingRegistry(t *testing.T) {
	t.Parallel()
	respond := func(status int, body string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			w.WriteHeader(status)
			w.Write([]byte(body))
		}
	}
	for name, fail := range map[string]func(http.ResponseWriter){
		"unreachable": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
		"failing":     respond(500, `{"error_code":50001}`), "forbidden": respond(403, `{"error_code":40301}`),
		"wrong path": respond(404, `{"error_code":404}`), "not a registry": respond(200, `<html>`),
	} {
		t.Run(name, func(t *testing.T) {
			fake, records := schemastest.Registry(t), schemastest.Records(t)
			g := start(t, fake.URL())
			require.Zero(t, g.produce(t, "avro", nil, records["avro"].Data).ErrorCode)
			var requests atomic.Int32
			fake.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
				requests.Add(1)
				fail(w)
				return true
			})
			require.Zero(t, g.once(t, "avro", nil, records["avro"].Data).ErrorCode)
			require.Zero(t, requests.Load())

			p := g.once(t, "json", nil, records["json"].Data)
			require.Equal(t, kerr.NotEnoughReplicas.Code, p.ErrorCode)
			require.Contains(t, *p.ErrorMessage, "the schema could not be looked up")
			require.NotContains(t, *p.ErrorMessage, "127.0.0.1")
			require.Equal(t, kerr.InvalidRecord.Code, g.once(t, "json", nil, []byte("plain"), records["json"].Data).ErrorCode)
			require.EqualValues(t, 2, g.once(t, "avro", nil, records["avro"].Data).BaseOffset)
		})
	}
}

// An idempotent producer waits for the registry, and its records keep their order.
func TestProducerOutlastsAFailure(t *testing.T) {
	t.Parallel()
	fake, value := schemastest.Registry(t), schemastest.Records(t)["avro"].Data
	var failed atomic.Bool
	fake.Intercept(func(w http.ResponseWriter, _ *http.Request) bool { return failed.CompareAndSwap(false, true) }) // an empty response
	addr := gatewaytest.Start(t, pluginconfig.Override(func(s *schemaregistry.Settings) { s.URL, s.Topics = fake.URL(), []string{"avro"} }))
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerBatchMaxBytes(512))
	require.NoError(t, err)
	defer client.Close()
	records := make([]*kgo.Record, 30)
	for i := range records {
		records[i] = &kgo.Record{Topic: "avro", Value: value}
	}
	require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
	require.True(t, failed.Load())
	for i, r := range records {
		require.EqualValues(t, i, r.Offset)
	}
}
