package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

// contents returns the key, the value and the headers of a record, as the download has them.
func (g running) contents(t *testing.T, topic string, partition, offset int) (fields map[string]any) {
	require.NoError(t, json.Unmarshal([]byte(g.page(t, fmt.Sprintf("download?name=%s&partition=%d&offset=%d", topic, partition, offset))), &fields))
	for _, position := range []string{"topic", "partition", "offset", "timestamp"} {
		delete(fields, position)
	}
	return fields
}

// filledForm returns what the form for producing would submit as it is.
func filledForm(page string) url.Values {
	form := url.Values{}
	for _, name := range []string{"key", "partition", "decoded"} {
		form[name] = matches(`name="`+name+`" value="([^"]*)"`, page)
	}
	for _, name := range []string{"value", "headers"} {
		form[name] = matches(`<textarea id="`+name+`"[^>]*>\n([^<]*)<`, page)
	}
	form["tombstone"] = matches(`name="tombstone" (checked)`, page)
	return form
}

var awkwardHeaders = []kgo.RecordHeader{
	{Key: "type", Value: []byte("order: new")}, {Key: "type", Value: []byte{}},
	{Key: "trace", Value: []byte{0, 0xff}}, {Key: "null"}, {Key: "a:b", Value: []byte("c")}, {Key: "padded", Value: []byte(" x")},
}

func TestSendingARecordAgain(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "orders", 4, &kgo.Record{Partition: 3, Key: []byte{0xfe, '\n'}, Value: []byte("\x00\xff\r\n"), Headers: awkwardHeaders}, &kgo.Record{Partition: 3, Key: []byte{}})
	g.create(t, "copies", 1)
	for offset := range 2 {
		path := linkTo(t, g.page(t, fmt.Sprint("message?name=orders&partition=3&offset=", offset)), "Send again")
		require.Contains(t, g.page(t, path+"&topic=copies"), `name="topic" value="orders"`, "a link cannot choose the topic")
		g.submit(t, path, "topic=orders", http.StatusOK, fmt.Sprint("partition 3 at offset ", 2+offset))
		g.submit(t, path, "topic=copies", http.StatusOK, fmt.Sprint("partition 0 at offset ", offset))
		require.Equal(t, g.contents(t, "orders", 3, offset), g.contents(t, "orders", 3, 2+offset))
		require.Equal(t, g.contents(t, "orders", 3, offset), g.contents(t, "copies", 0, offset))
		g.submit(t, path, "topic=unknown", http.StatusBadRequest, "does not exist")
		g.submit(t, path, "topic=copies&partition=1", http.StatusBadRequest, "last partition is 0")
	}
	g.submit(t, "send-again?name=orders&partition=3&offset=9", "topic=orders", http.StatusNotFound, "no record at offset 9")
}

func TestSendingAgainIsNoWayAroundSensitivePages(t *testing.T) {
	t.Parallel()
	g := run(t, acting(), setting(admin.SensitiveOff))
	g.seed(t)
	require.NotContains(t, g.page(t, "group?name=billing"), "/console/message")
	for _, path := range []string{"send-again?" + aRecord, "produce?source=orders&" + aRecord} {
		g.submit(t, path, "topic=orders", http.StatusForbidden, "admin.sensitive_pages is false")
	}
	require.Equal(t, seeded, g.state(t))
}

func TestARecordFillsTheForm(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	records := []*kgo.Record{
		{Key: []byte(" k "), Value: []byte("\n</textarea>\tü"), Headers: awkwardHeaders}, {Key: []byte{0, 1}, Value: []byte{}}, {Key: []byte{}}, {Value: []byte{0xff}},
	}
	for _, r := range records {
		r.Partition = 5
	}
	g.create(t, "orders", 8, records...)
	edit := func(offset int) string {
		return linkTo(t, g.page(t, fmt.Sprint("message?name=orders&partition=5&offset=", offset)), "Edit and send")
	}
	for offset := range 3 {
		g.submit(t, edit(offset), filledForm(g.page(t, edit(offset))).Encode(), http.StatusOK, "stored in partition 5")
		require.Equal(t, g.contents(t, "orders", 5, offset), g.contents(t, "orders", 5, len(records)+offset))
	}
	require.Contains(t, words(g.page(t, edit(0))), "keeps 4 headers that are not text")
	require.Contains(t, words(g.page(t, edit(3))), "The form cannot hold the record's value")

	g.submit(t, "produce?name=orders", "partition=0&headers=+type+:+order+", http.StatusOK, "stored")
	require.Equal(t, []any{map[string]any{"key": "type", "value": "order"}}, g.contents(t, "orders", 0, 0)["headers"])
}

func TestADeadLetterOffersItsOriginalTopic(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "orders", 8, &kgo.Record{Partition: 5, Value: []byte("original")})
	letter := func(value []byte, prefix, topic, partition, offset string) *kgo.Record {
		return &kgo.Record{Value: value, Headers: []kgo.RecordHeader{
			{Key: prefix + "topic", Value: []byte(topic)}, {Key: prefix + "partition", Value: []byte(partition)}, {Key: prefix + "offset", Value: []byte(offset)},
		}}
	}
	copied := []byte("original")
	g.create(t, "dead", 1,
		letter(copied, "__dlq.errors.", "orders", "5", "0"),
		letter(copied, "__connect.errors.", "orders", "5", "0"),
		letter(copied, "kafka_dlt-original-", "orders", "\x00\x00\x00\x05", "\x00\x00\x00\x00\x00\x00\x00\x00"),
		letter(nil, "__dlq.errors.", "orders", "5", "0"),
		letter(copied, "__dlq.errors.", "not a topic", "5", "0"))
	page := func(offset int) string { return g.page(t, fmt.Sprint("message?name=dead&partition=0&offset=", offset)) }
	for offset := range 4 {
		require.Regexp(t, `^message\?letter-time=\d+&name=orders&offset=0&partition=5$`, linkTo(t, page(offset), "the original record"))
	}
	for offset := range 3 {
		send := linkTo(t, page(offset), "Send to orders")
		require.Contains(t, g.page(t, send), `name="topic" value="orders"`)
		g.submit(t, send, "topic=orders", http.StatusOK, "stored in partition 5")
		require.Equal(t, "5", filledForm(g.page(t, linkTo(t, page(offset), "Edit and send to orders"))).Get("partition"))
	}
	const firstAction = `aria-label="Actions"><ul><li><a href="[^"]*">([^<]*)<`
	require.Equal(t, []string{"Send to orders"}, matches(firstAction, page(0)))
	require.Equal(t, []string{"Send the original to orders"}, matches(firstAction, page(3)))
	g.submit(t, linkTo(t, page(3), "Send the original to orders"), "topic=orders", http.StatusOK, "at offset 4 of the topic orders")
	require.Equal(t, "original", g.contents(t, "orders", 5, 4)["value"])
	require.NotContains(t, page(3), "Send to", "it would become a tombstone")
	require.NotContains(t, page(4), "Dead letter of")
}

// withOrderSchema starts a registry that has an Avro schema with the ID 1 for the values of "orders".
func withOrderSchema(t *testing.T) (*srfake.Registry, fx.Option) {
	registry := srfake.New()
	t.Cleanup(registry.Close)
	registry.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: `{"type":"record","name":"Order","fields":[{"name":"amount","type":"long"}]}`})
	return registry, gatewaytest.Config(func(c *app.Config) { c.Admin.SchemaRegistry.URL = registry.URL() })
}

func TestTypedJSONIsEncoded(t *testing.T) {
	t.Parallel()
	registry, schemas := withOrderSchema(t)
	g := run(t, acting(), schemas)
	g.create(t, "orders", 1)
	g.create(t, "notes", 1)
	const orders = "produce?name=orders"
	g.submit(t, orders, `key=k&value={"amount":2}`, http.StatusOK, "encoded with the latest schema of orders-value")
	require.Equal(t, map[string]any{"key": "k", "value": "\x00\x00\x00\x00\x01\x04", "headers": []any{}}, g.contents(t, "orders", 0, 0))
	g.submit(t, orders, `value={"amount":"two"}`, http.StatusBadRequest, "value: it does not match the subject orders-value: Avro, schema 1: amount")
	g.submit(t, orders, "key=k&value=", http.StatusBadRequest, "does not match")
	g.submit(t, orders, "key=k&tombstone=on", http.StatusOK, "at offset 1")
	g.submit(t, orders, "value=text&plain=on", http.StatusOK, "at offset 2")
	require.Equal(t, "text", g.contents(t, "orders", 0, 2)["value"])
	g.submit(t, "produce?name=notes", "value=text", http.StatusOK, "the schema registry has no subject notes-value")

	registry.SeedSchema("orders-key", 1, 2, sr.Schema{Schema: `"string"`})
	g.submit(t, orders, "key=k&tombstone=on", http.StatusBadRequest, "key: it does not match the subject orders-key")
	g.submit(t, orders, `key="k"&tombstone=on`, http.StatusOK, "at offset 3")
	require.Equal(t, "\x00\x00\x00\x00\x02\x02k", g.contents(t, "orders", 0, 3)["key"])

	registry.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusBadGateway)
		return true
	})
	require.Contains(t, words(g.page(t, orders)), "cannot encode a value now")
	g.submit(t, orders, `value={"amount":2}`, http.StatusBadRequest, "That did not work. value: the schema of orders-value is unknown")
	g.submit(t, orders, "value=text&plain=on", http.StatusOK, "at offset 4")
}

func TestAnEditedRecordKeepsItsType(t *testing.T) {
	t.Parallel()
	registry, fixtures := schemastest.Registry(t), schemastest.Records(t)
	g := run(t, acting(), gatewaytest.Config(func(c *app.Config) { c.Admin.SchemaRegistry.URL = registry.URL() }))
	nested := fixtures["protobuf-header"] // its message is not the schema's first
	g.create(t, "protobuf", 1, &kgo.Record{Key: fixtures["avro-string"].Data, Value: nested.Data, Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: nested.Header}}})
	g.create(t, "notes", 1)
	const edit = "produce?source=protobuf&partition=0&offset=0&name="
	form := filledForm(g.decoded(t, edit+"protobuf")).Encode()
	g.submit(t, edit+"protobuf", form, http.StatusOK, "at offset 1")
	require.Contains(t, words(g.decoded(t, "messages?name=protobuf&offset=1")), `Key "customer-1" Avro, schema 4 Value { "sku" : "A-1" , "sizes" : [ 38 , 40 ] } Protobuf shop.Refund.Line`)
	require.Empty(t, g.contents(t, "protobuf", 0, 1)["headers"])
	require.NotContains(t, g.decoded(t, edit+"protobuf"), "cannot")
	warned := g.decoded(t, edit+"notes")
	require.Contains(t, words(warned), "The console cannot encode this value. It was decoded with a schema, but the registry has no subject notes-value")
	require.Equal(t, "send-again?name=protobuf&offset=0&partition=0", linkTo(t, warned, "send the record's exact bytes"))
	g.submit(t, edit+"notes", form, http.StatusBadRequest, "the registry has no subject notes-value")
	g.submit(t, edit+"notes", form+"&plain=on", http.StatusOK, "at offset 0")
	require.NoError(t, g.client.ProduceSync(t.Context(), &kgo.Record{Topic: "protobuf", Value: []byte("\x00\x00\x00\x00\x63lost")}).FirstErr())
	g.submit(t, "produce?name=protobuf&source=protobuf&partition=0&offset=2", form, http.StatusBadRequest, "its type is unknown")
}

func TestEditingSaysAtOnceWhatWouldBeRefused(t *testing.T) {
	t.Parallel()
	_, schemas := withOrderSchema(t)
	g := run(t, acting(), schemas)
	g.create(t, "orders", 1, kgo.StringRecord(`{"amount":"two"}`), kgo.StringRecord(`{"amount":2}`))
	const edit = "produce?name=orders&source=orders&partition=0&offset="
	require.Contains(t, words(g.decoded(t, edit+"0")), "cannot be sent without a change: value: it does not match the subject orders-value")
	require.NotContains(t, words(g.decoded(t, edit+"1")), "cannot")
}

func TestOnlyAProducerLearnsTheSchema(t *testing.T) {
	t.Parallel()
	_, schemas := withOrderSchema(t)
	g := runWithLogin(t, acting(), schemas)
	g.create(t, "orders", 1)
	g.allow(t, "bob", kadm.NewACLs().Topics("orders"), kadm.OpDescribe)
	status, page := g.post(t, "produce?name=orders", "value={}", by("bob"))
	require.Equal(t, http.StatusForbidden, status)
	require.Contains(t, page, `needs WRITE on TOPIC "orders"`)
	require.NotContains(t, page+g.as(t, "bob", "/console/produce?name=orders", http.StatusOK), "orders-value")
}
