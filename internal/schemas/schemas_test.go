package schemas

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

func TestMain(m *testing.M) {
	// The engine for patterns with backtracking has one clock, which runs until a second after the last deadline.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/dlclark/regexp2/v2.runClock"))
}

func open(t testing.TB, s Settings) *Registry {
	s.Timeout, s.Wait = time.Hour, time.Hour
	r, err := Open(s)
	require.NoError(t, err)
	t.Cleanup(r.Close)
	return r
}

const (
	avroOrder = `{"id":9007199254740993,"note":"<b>größe</b>\n\u001b[2J","ship_to":{"city":"Köln","country":"DE"},"bill_to":null,"total":-12.50,` +
		`"placed":1769860800000,"weights":[0.1,2],"labels":{"gift":true},"code":{"string":"A7"},"digest":"\u0000\u00ffa"}`
	protobufLine  = `{"sku":"A-1","sizes":[38,40]}`
	protobufOrder = `{"order_id":"7","state":"PAID","ship_to":{"city":"Köln"},"lines":[` + protobufLine + `],"labels":{"gift":"yes"},` +
		`"placed":"2026-01-31T12:00:00Z","due":{"year":2026,"month":2,"day":1},"total":{"value":"BOI=","scale":2},` +
		`"extra":{"@type":"type.googleapis.com/shop.common.Address","city":"Köln"}}`
)

// Decoding gives the values that Python wrote, and encoding them gives Python's bytes.
func TestRecordsOfPythonSerializers(t *testing.T) {
	records := schemastest.Records(t)
	for _, fake := range []*srfake.Registry{schemastest.Registry(t), schemastest.VerbatimRegistry(t)} {
		r := open(t, Settings{URL: fake.URL()})
		for name, c := range map[string]struct{ json, schema, subject, message string }{
			"avro":            {avroOrder, "Avro shop.Order, schema 3", "avro-value", ""},
			"avro-header":     {avroOrder, `Avro shop.Order, schema [-0-9a-f]{36}`, "", ""},
			"avro-string":     {`"customer-1"`, "Avro, schema 4", "avro-string-value", ""},
			"avro-bytes":      {`"\u0001raw"`, "Avro, schema 5", "avro-bytes-value", ""},
			"protobuf":        {protobufOrder, "Protobuf shop.Order, schema 7", "protobuf-value", ""},
			"protobuf-nested": {protobufLine, "Protobuf shop.Refund.Line, schema 7", "protobuf-value", "Refund.Line"},
			"protobuf-header": {protobufLine, `Protobuf shop.Refund.Line, schema [-0-9a-f]{36}`, "", ""},
			"json":            {`{"id":1,"total":2.5}`, "JSON Schema, schema 9", "json-value", ""},
		} {
			decoded, err := r.Decode(t.Context(), records[name].Data, records[name].Header)
			require.NoError(t, err, name)
			require.Equal(t, c.json, string(decoded.JSON), name)
			require.Regexp(t, "^"+c.schema+"$", decoded.Schema.String(), name)
			if c.subject == "" {
				continue
			}
			encoder, err := r.Encoder(t.Context(), c.subject, Latest, c.message)
			require.NoError(t, err, name)
			data, err := encoder.Encode(decoded.JSON)
			require.NoError(t, err, name)
			require.Equal(t, records[name].Data, data, name)
		}
	}
}

// A real registry rewrites Python's descriptors as text, and chooses the IDs.
func TestRecordsOfPythonSerializersAfterRegistration(t *testing.T) {
	server := schemastest.Connect(t)
	records, r := server.Seed(t), open(t, Settings{URL: server.URL})
	for name, want := range map[string]string{"avro": avroOrder, "protobuf": protobufOrder, "protobuf-nested": protobufLine, "json": `{"id":1,"total":2.5}`} {
		subject := server.Prefix + strings.TrimSuffix(name, "-nested") + "-value"
		text, again := roundTrip(t, r, subject)(t, records[name])
		// Karapace turns a descriptor's map into a repeated message.
		require.JSONEq(t, want, strings.Replace(text, `[{"key":"gift","value":"yes"}]`, `{"gift":"yes"}`, 1), name)
		require.Equal(t, records[name], again, name)
	}
}

// roundTrip returns a function that validates and decodes a record, and encodes it as
// consume --json | produce -f json does.
func roundTrip(t *testing.T, r *Registry, subject string) func(require.TestingT, []byte) (text string, again []byte) {
	ctx := t.Context()
	encoder, err := r.Encoder(ctx, subject, Latest, "")
	require.NoError(t, err)
	return func(t require.TestingT, data []byte) (string, []byte) {
		check, err := r.Validator(ctx, Origin{Topic: strings.TrimSuffix(subject, "-value")}, []Strategy{TopicName}, data, nil)
		require.NoError(t, err)
		require.NoError(t, check.Check(ctx))
		decoded, err := r.Decode(ctx, data, nil)
		require.NoError(t, err)
		require.NoError(t, decoded.Incomplete)
		again, err := encoder.EncodeAs(decoded.JSON, decoded.Schema)
		require.NoError(t, err, "%s", decoded.JSON)
		return string(decoded.JSON), again
	}
}

func TestUnusualSchemas(t *testing.T) {
	fake := schemastest.Registry(t)
	r := open(t, Settings{URL: fake.URL()})
	address, country := sr.SchemaReference{Name: "shop.Address", Subject: "address", Version: 1}, sr.SchemaReference{Name: "geo.Country", Subject: "country", Version: 1}
	money := func(name string) []sr.SchemaReference {
		return []sr.SchemaReference{{Name: name, Subject: "money", Version: 1}}
	}
	for i, c := range []struct {
		schema sr.Schema
		json   string
	}{
		{sr.Schema{Schema: `["geo.Country","shop.Address"]`, References: []sr.SchemaReference{address, country}}, `{"shop.Address":{"city":"a","country":"FR"}}`},
		{sr.Schema{Schema: `"shop.Address"`, References: []sr.SchemaReference{address}}, `{"city":"a","country":"FR"}`},
		{sr.Schema{Schema: `{"type":"record","name":"V","namespace":"db-1.t","fields":[{"name":"a","type":["null","V"]}]}`}, `{"a":{"a":null}}`},
		{sr.Schema{Schema: `{"type":"record","name":"shop.S","fields":[{"name":"a","type":{"type":"map","values":"Address"}}]}`, References: []sr.SchemaReference{address}},
			`{"a":{"k":{"city":"a","country":"DE"}}}`},
		{sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto2"; message M { optional group G = 1 { required int32 n = 2; } extensions 10; } extend M { optional string x = 10; }`},
			`{"G":{"n":1},"[x]":"a"}`},
		{sr.Schema{Type: sr.TypeProtobuf, Schema: `edition = "2023"; import "google/protobuf/struct.proto"; message M { google.protobuf.Struct s = 1; }`}, `{"s":{"a":[1,null]}}`},
		{sr.Schema{Type: sr.TypeJSON, Schema: `{"$id":"https://example.com/a/b.json","items":{"$ref":"../money.json"}}`, References: money("../money.json")}, `[1]`},
		{sr.Schema{Type: sr.TypeJSON, Schema: `{"items":{"$ref":"https://example.com/m"}}`, References: money("https://example.com/m")}, `[1]`},
		{sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"string","format":"date-time"}`}, `"2026-05-01T12:00:00"`},
	} {
		fake.SeedSchema("unusual", i+1, 100+i, c.schema)
		encoder, err := r.Encoder(t.Context(), "unusual", i+1, "")
		require.NoError(t, err, c.schema.Schema)
		data, err := encoder.Encode([]byte(c.json))
		require.NoError(t, err, c.schema.Schema)
		decoded, err := r.Decode(t.Context(), data, nil)
		require.NoError(t, err, c.schema.Schema)
		require.Equal(t, c.json, string(decoded.JSON))
	}
}

func TestDataWithoutASchema(t *testing.T) {
	r := open(t, Settings{URL: schemastest.Registry(t).URL()})
	for _, data := range [][]byte{nil, {}, []byte(`{"id":1}`), {0, 0, 0, 3}, binary.BigEndian.AppendUint64(nil, 42)} {
		decoded, err := r.Decode(t.Context(), data, nil)
		require.NoError(t, err)
		require.Nil(t, decoded)
	}
}

func framed(id uint32, payload ...byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, id), payload...)
}

func TestReasons(t *testing.T) {
	fake := schemastest.Registry(t)
	fake.SeedSchema("import", 1, 20, sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; import "other.proto"; message M { Other o = 1; }`})
	fake.SeedSchema("name", 1, 21, sr.Schema{Schema: `{"type":"array","items":"Missing"}`})
	r, order := open(t, Settings{URL: fake.URL()}), schemastest.Records(t)["avro"].Data
	for want, data := range map[string][]byte{
		"schema 99: the schema registry responded with 404 Not Found": framed(99),
		"Avro shop.Order, schema 3: the record ends early":            order[:20],
		"2 bytes follow the record":                                   append(bytes.Clone(order), 1, 2),
		"JSON Schema, schema 9: the text is not UTF-8":                framed(9, '"', 0xff, '"'),
		"2 is not a valid union or enum index":                        framed(1, 4),
		"the message indexes are not valid":                           framed(7),
		"no message with the indexes [5]":                             framed(7, 2, 10),
		"Protobuf shop.Order, schema 7: unexpected EOF":               framed(7, 0, 0x1a, 9),
		"JSON Schema, schema 9: not JSON":                             framed(9, '{'),
		"no reference for the import other.proto":                     framed(20, 0),
		"schema 21: invalid Avro schema":                              framed(21, 0),
		"larger than 4 MiB":                                           framed(5, make([]byte, codec.MaxInput)...),
	} {
		_, err := r.Decode(t.Context(), data, nil)
		require.ErrorContains(t, err, want)
	}
	_, err := r.Decode(t.Context(), order, []byte("x"))
	require.EqualError(t, err, "the record's schema ID header is not valid")
}

func TestEncodingErrors(t *testing.T) {
	fake := schemastest.Registry(t)
	fake.SeedSchema("file", 1, 20, sr.Schema{Type: sr.TypeJSON, Schema: `{"$ref":"file:///order.json"}`})
	r := open(t, Settings{URL: fake.URL()})
	for _, c := range []struct{ subject, message, text, want string }{
		{"none", "", ``, "404 Not Found"},
		{"file", "", ``, "no such reference"},
		{"avro-value", "Order", ``, "only Protobuf schemas have messages"},
		{"protobuf-value", "Nope", ``, `no message "Nope"; it has Order, Refund`},
		{"protobuf-value", "shop.common.Address", ``, `no message "shop.common.Address"`},
		{"protobuf-value", "", `{"order":1}`, `unknown field "order"`},
		{"address", "", `{"city":"a"}`, "country"},
		{"address", "", `{"city":"a","country":"DE","zip":1}`, "zip"},
		{"address", "", `{"city":"a","country":"DE"} 1`, "Avro, schema 2: "},
		{"avro-value", "", strings.Replace(avroOrder, "-12.50", "1.005", 1), "total"},
		{"avro-string-value", "", "\"\xff\"", "not UTF-8"},
		{"json-value", "", `{"id":1,"total":-1}`, "at '/total': minimum: got -1, want 0"},
		{"json-value", "", `{"id":1} {}`, "not JSON"},
	} {
		encoder, err := r.Encoder(t.Context(), c.subject, Latest, c.message)
		if err == nil {
			_, err = encoder.Encode([]byte(c.text))
		}
		require.ErrorContains(t, err, c.want)
	}
}

// Whatever decodes is one line of JSON.
func FuzzDecode(f *testing.F) {
	for _, record := range schemastest.Records(f) {
		f.Add(record.Data, record.Header)
	}
	r := open(f, Settings{URL: schemastest.Registry(f).URL()})
	f.Fuzz(func(t *testing.T, data, header []byte) {
		if len(header) == 0 {
			header = nil
		}
		if check, err := r.Validator(t.Context(), Origin{Topic: "protobuf"}, []Strategy{TopicName}, data, header); err == nil {
			_ = check.Check(t.Context())
		}
		if decoded, _ := r.Decode(t.Context(), data, header); decoded != nil {
			require.True(t, json.Valid(decoded.JSON) && utf8.Valid(decoded.JSON) && !bytes.ContainsRune(decoded.JSON, '\n'), "%q", decoded.JSON)
		}
	})
}
