package console

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

// runWithRegistry starts a gateway whose topic "shop" has records of each kind of schema.
func runWithRegistry(t *testing.T) (running, *srfake.Registry) {
	registry, token := schemastest.Registry(t, srfake.WithAuth("Bearer hunter2")), filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("hunter2"), 0o600))
	g := run(t, gatewaytest.Config(func(c *app.Config) {
		c.Admin.SchemaRegistry = admin.SchemaRegistry{URL: registry.URL(), TokenFile: token}
	}))
	fixtures := schemastest.Records(t)
	g.create(t, "shop", 1,
		&kgo.Record{Key: fixtures["avro-string"].Data, Value: fixtures["avro"].Data},
		&kgo.Record{Value: fixtures["protobuf"].Data},
		&kgo.Record{Value: fixtures["protobuf-header"].Data, Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: fixtures["protobuf-header"].Header}}},
		&kgo.Record{Value: fixtures["json"].Data},
		&kgo.Record{Value: []byte("\x00\x00\x00\x00\x63raw!")},
	)
	return g, registry
}

// decoded returns a page once no schema is late, which one can be on a busy machine.
func (g running) decoded(t *testing.T, path string) string {
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		if body := g.page(t, path); matches(`(did not respond|no time left|request to the registry has failed)`, body) == nil || time.Since(began) > time.Minute {
			return body
		}
	}
}

func TestRecordsWithSchemas(t *testing.T) {
	t.Parallel()
	g, _ := runWithRegistry(t)
	list := g.decoded(t, "messages?name=shop")
	require.NotContains(t, list, "<b>")
	for _, want := range []string{
		`"customer-1" {"id":9007199254740993,"note":"<b>größe</b>`, `Key "customer-1" Avro, schema 4 Value { "id" : 9007199254740993 ,`, "Avro shop.Order, schema 3",
		`{"order_id":"7","state":"PAID"`, `{ "sku" : "A-1" , "sizes" : [ 38 , 40 ] } Protobuf shop.Refund.Line`,
		`Key null Value { "id" : 1 , "total" : 2.5 } JSON Schema, schema 9`, "UTC, 25 bytes.",
		"00 00 00 00 63 72 61 77 21 not decoded schema 99: the schema registry responded with 404",
	} {
		require.Contains(t, words(list), want)
	}
	require.Contains(t, words(g.decoded(t, "message?name=shop&partition=0&offset=3")), `Value { "id" : 1 , "total" : 2.5 }`)
	require.Contains(t, g.page(t, "message?name=shop&partition=0&offset=3&format=hex"), "00 00 00 00 09 7b")
	require.Equal(t, string(schemastest.Records(t)["json"].Data), g.page(t, "download?name=shop&partition=0&offset=3&part=value"))

	found, _ := g.searchAll(t, "name=shop&search=%22state%22:%22paid%22")
	require.Equal(t, []string{"1"}, found, "only the decoded value has that text")
	require.Contains(t, words(g.page(t, "messages?name=shop&search=absent")), "Some records were searched only as raw bytes: schema 99")
}

func TestRecordsShowCharactersAndTimes(t *testing.T) {
	t.Parallel()
	registry, schemas := withOrderSchema(t)
	const timestamp = `{"type":"long","logicalType":"timestamp-millis"}`
	registry.SeedSchema("visits-key", 1, 2, sr.Schema{Schema: timestamp})
	registry.SeedSchema("visits-value", 1, 3, sr.Schema{
		Schema: `{"type":"record","name":"Visit","fields":[{"name":"at","type":["null",` + timestamp + `]},{"name":"hash","type":"bytes"}]}`,
	})
	g := run(t, schemas)
	g.create(t, "visits", 1, kgo.StringRecord(`{"name":"M\u00fcller"}`), kgo.KeyStringRecord("\x00\x00\x00\x00\x02\x02", "\x00\x00\x00\x00\x03\x02\x04\x02\xfc"))
	list := words(g.decoded(t, "messages?name=visits"))
	for _, want := range []string{
		`{"name":"Müller"}`, `"name" : "Müller"`, "Key 1 1970-01-01 00:00:00.001 UTC", `"at" : 2 , 1970-01-01 00:00:00.002 UTC "hash" : "\u00fc"`,
	} {
		require.Contains(t, list, want)
	}
	require.Contains(t, g.page(t, "message?name=visits&partition=0&offset=0&format=text"), `M\u00fcller`)
}

func TestCredentialsInTheRegistryURLAreRefused(t *testing.T) {
	t.Parallel()
	err := admin.Config{SchemaRegistry: admin.SchemaRegistry{URL: "http://127.0.0.1,http://a:hunter2@127.0.0.1"}}.Validate()
	require.EqualError(t, err, "admin.schema_registry.url: must not contain credentials; set user and password_file")
}

func TestASilentRegistryLeavesRecordsRaw(t *testing.T) {
	t.Parallel()
	g, registry := runWithRegistry(t)
	registry.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		<-r.Context().Done()
		return true
	})
	list := g.page(t, "messages?name=shop")
	require.Len(t, matches(`>(not decoded)</span> <bdi>`, list), 6)
	require.Len(t, matches(`>(not decoded)</span> </summary>`, list), 5, "each line is marked")
	require.Contains(t, list, "00 00 00 00 63 72 61 77")
}
