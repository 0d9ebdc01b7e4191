package jsonschema

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/text/encoding/unicode"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
	"github.com/iggykafka/gateway/plugin"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func orderFilter(t testing.TB) plugin.Filter {
	filter, err := newFilter(Settings{MaxValueBytes: 1 << 20, Rules: map[string]Rule{
		"order": {Topics: []string{"orders*"}, Schema: "testdata/order.json"},
		"money": {Topics: []string{"prices", "orders-priced"}, Schema: "testdata/money.json"},
	}}, zap.NewNop())
	require.NoError(t, err)
	return filter
}

func TestValues(t *testing.T) {
	filter := orderFilter(t)
	for _, c := range []struct{ topic, value, want string }{
		{"orders", `{"id": 1, "total": 2.5, "state": "geöffnet"}`, ""},
		{"orders", `{"id": 9007199254740993, "note": "` + strings.Repeat("x", 8<<10) + `"}`, ""},
		{"prices", `2.5`, ""},
		{"orders", `{}`, "value does not match schema order: missing property 'id'"},
		{"orders", `{"id": 1, "total": -1}`, "value does not match schema order: at '/total': minimum: got -1, want 0"},
		{"orders", `{"id": 1, "email": "x"}`, "value does not match schema order: at '/email': 'x' is not valid email: missing @"},
		{"orders-priced", `{"id": 1}`, "value does not match schema money: got object, want number"},
		{"orders", ``, "invalid value: not JSON: empty"},
		{"orders", `{"id": 1} {}`, "invalid value: not JSON: invalid character after top-level value"},
		{"orders", "{\"id\": 1, \"note\": \"\xff\"}", "invalid value: not JSON: invalid UTF-8"},
		{"prices", `1e999999999`, "invalid value: JSON number 1e999999999 is too long or has too large an exponent"},
		{"prices", strings.Repeat("[", 100) + strings.Repeat("]", 100), "invalid value: JSON nested deeper than 64 levels"},
		{"prices", "[" + strings.Repeat("0,", 100_000) + "0]", "invalid value: more than 100000 JSON values"},
		{"prices", strings.Repeat(" ", 1<<20) + "1", "invalid value: 1048577 bytes exceed plugins.jsonschema.max_value_bytes (1048576)"},
	} {
		err := filter.Produce(t.Context(), handler.Call{}, &plugin.Record{Topic: c.topic, Value: []byte(c.value)})
		if c.want == "" {
			require.NoError(t, err)
		} else {
			require.EqualError(t, err, c.want)
			require.IsType(t, plugin.Reject("a reason"), err)
		}
	}
	require.NoError(t, filter.Produce(t.Context(), handler.Call{}, &plugin.Record{Topic: "orders"}), "a tombstone")
}

// Release 0.5.0 started with such a schema, and stored the values that its pattern does not apply to.
func TestAnUnsupportedPatternBlamesTheSchema(t *testing.T) {
	file := filepath.Join(t.TempDir(), "city.json")
	require.NoError(t, os.WriteFile(file, []byte(`{"properties": {"name": {"pattern": "^\\p{InGreek}+$"}}}`), 0o600))
	core, logs := observer.New(zap.WarnLevel)
	filter, err := newFilter(Settings{MaxValueBytes: 100, Rules: map[string]Rule{"city": {Topics: []string{"*"}, Schema: file}}}, zap.New(core))
	require.NoError(t, err)
	require.Equal(t, 1, logs.Len())
	require.Equal(t, file, logs.All()[0].ContextMap()["schema"])
	require.Contains(t, logs.All()[0].ContextMap()["error"], "InGreek")

	produce := func(value string) error {
		return filter.Produce(t.Context(), handler.Call{}, &plugin.Record{Topic: "cities", Value: []byte(value)})
	}
	require.Regexp(t, `^rule city: the schema is invalid or unsupported: pattern .*InGreek`, produce(`{"name": "α"}`))
	require.NoError(t, produce(`{"id": 1}`))
}

func TestFramedValues(t *testing.T) {
	filter, err := newFilter(Settings{MaxValueBytes: 1 << 20, Rules: map[string]Rule{
		"framed": {Topics: []string{"orders*"}, Schema: "testdata/order.json", Framed: true},
		"plain":  {Topics: []string{"orders-plain"}, Schema: "testdata/order.json"},
	}}, zap.NewNop())
	require.NoError(t, err)
	produce := func(topic string, value []byte) error {
		r := &plugin.Record{Topic: topic, Value: value}
		err := filter.Produce(t.Context(), handler.Call{}, r)
		require.Equal(t, value, r.Value, "the prefix is stored")
		return err
	}
	records := schemastest.Records(t)
	require.NoError(t, produce("orders", records["json"].Data))
	require.NoError(t, produce("orders", []byte(`{"id": 1}`)))
	require.EqualError(t, produce("orders", []byte("\x00\x00\x00\x00\x09{}")), "value does not match schema framed: missing property 'id'")
	require.ErrorContains(t, produce("orders", records["avro"].Data), "invalid value: not JSON")
	require.ErrorContains(t, produce("orders", []byte{0, 0}), "invalid value: not JSON")
	require.EqualError(t, produce("orders-plain", records["json"].Data), "invalid value: it has a schema registry prefix, but rule plain does not set framed")
}

func writeFile(t *testing.T, name, text string) string {
	file := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

func TestSchemaEncodings(t *testing.T) {
	const schema = "{\r\n\"const\": \"é\"\r\n}"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(schema)
	require.NoError(t, err)
	for _, text := range []string{schema, "\ufeff" + schema, utf16} {
		compiled, err := compile(writeFile(t, "my #1 100% schema.json", text))
		require.NoError(t, err)
		require.NoError(t, compiled.Validate(t.Context(), "é"))
		require.Error(t, compiled.Validate(t.Context(), "e"))
	}
}

func TestInvalidSchemas(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "s.json: not JSON: empty",
		"{\n\"type\": \"object\",\n}":  "s.json, line 3: not JSON: invalid character '}'",
		"{\"const\": \"\xe9\"}":        "s.json is not UTF-8 text",
		`{"minimum": "1"}`:             "s.json is not a valid JSON Schema: at '/minimum': got string, want number",
		`{"$ref": "missing.json"}`:     "missing.json cannot be read: no such file",
		`{"$ref": "."}`:                "is a directory, not a file",
		strings.Repeat(" ", 1<<20+1):   "s.json is larger than 1048576 bytes",
		`{"$ref": "urn:example:a"}`:    "refers to urn:example:a, but only local files are loaded",
		`{"$schema": "urn:example:b"}`: "refers to urn:example:b, but only local files are loaded",
		`{"required": ["a", "a"]}`:     "s.json is not a valid JSON Schema: at '/required'",
		`{"examples": 1}`:              "s.json is not a valid JSON Schema: at '/examples'",
	} {
		_, err := compile(writeFile(t, "s.json", text))
		require.ErrorContains(t, err, want)
	}
}

func TestRemoteReferenceIsNotLoaded(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the schema was requested") }))
	defer server.Close()
	_, err := compile(writeFile(t, "s.json", fmt.Sprintf(`{"$ref": %q}`, server.URL+"/a.json")))
	require.ErrorContains(t, err, "only local files are loaded")
}

func TestNumberOfFilesIsBounded(t *testing.T) {
	folder := t.TempDir()
	for i := range maxFiles {
		require.NoError(t, os.WriteFile(filepath.Join(folder, fmt.Sprint(i)), fmt.Appendf(nil, `{"$ref": "%d"}`, i+1), 0o600))
	}
	_, err := compile(filepath.Join(folder, "0"))
	require.EqualError(t, err, "the schema consists of more than 100 files")
}

func TestIncompleteRule(t *testing.T) {
	require.EqualError(t, Settings{Rules: map[string]Rule{"a": {}}}.Validate(),
		"max_value_bytes: must be at least 1\nrules.a.topics: is required\nrules.a.schema: is required")
}

// Every value is either passed or rejected.
func FuzzValue(f *testing.F) {
	for _, seed := range []string{`{"id": 1, "total": 1e3}`, `{"id": 1e-999, "email": "a@b"}`, `[`} {
		f.Add([]byte(seed))
	}
	filter := orderFilter(f)
	f.Fuzz(func(t *testing.T, value []byte) {
		if err := filter.Produce(t.Context(), handler.Call{}, &plugin.Record{Topic: "orders", Value: value}); err != nil {
			require.IsType(t, plugin.Reject("a reason"), err)
		}
	})
}

func TestExcludedTopics(t *testing.T) {
	filter, err := newFilter(Settings{ExcludeTopics: []string{"logs"}, Rules: map[string]Rule{"all": {Topics: []string{"*"}, Schema: "testdata/order.json"}}}, zap.NewNop())
	require.NoError(t, err)
	require.Equal(t, []string{"logs", "_schemas", "__kafka_gateway_*"}, filter.ExcludeTopics)
}
