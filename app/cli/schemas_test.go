package cli_test

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

func TestRecordsWithSchemas(t *testing.T) {
	t.Parallel()
	addr, fixtures := gatewaytest.Start(t), schemastest.Records(t)
	fake, token := schemastest.Registry(t, srfake.WithAuth("Bearer hunter2")), filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("hunter2\n"), 0o600))
	run := func(input, line string) (out, notes string, err error) {
		var stdout, stderr bytes.Buffer
		var args []string
		for word := range strings.FieldsSeq(line) {
			if word == "REGISTRY" {
				args = append(args, "--registry", fake.URL(), "--registry-token-file", token)
			} else {
				args = append(args, word)
			}
		}
		err = cli.RunWithInput(t.Context(), append(args, "-b", addr), nil, strings.NewReader(input), &stdout, &stderr)
		return stdout.String(), stderr.String(), err
	}
	must := func(input, line string) string {
		out, _, err := run(input, line)
		require.NoError(t, err, line)
		return out
	}
	must("", "topics create mixed avro copy protobuf json")
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic("mixed"))
	require.NoError(t, err)
	defer client.Close()
	const unknown = "\x00\x00\x00\x00\x63raw!"
	require.NoError(t, client.ProduceSync(t.Context(),
		&kgo.Record{Key: fixtures["avro-string"].Data, Value: fixtures["json"].Data},
		&kgo.Record{Value: fixtures["protobuf-header"].Data, Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: fixtures["protobuf-header"].Header}}},
		&kgo.Record{Value: []byte("plain")}, &kgo.Record{Value: []byte(unknown)}, &kgo.Record{Value: []byte(unknown)},
		&kgo.Record{Topic: "avro", Key: fixtures["avro-string"].Data, Value: fixtures["avro"].Data}, &kgo.Record{Topic: "avro"},
	).FirstErr())

	// consume decodes what it can, and explains the rest.
	out, notes, err := run("", `consume mixed -o :end -f %k=%v\n REGISTRY`)
	require.EqualError(t, err, "2 records could not be decoded")
	require.Equal(t, `"customer-1"={"id":1,"total":2.5}`+"\n"+`={"sku":"A-1","sizes":[38,40]}`+"\n=plain\n="+unknown+"\n="+unknown+"\n", out)
	require.Regexp(t, `^kafka-gateway: warning: mixed/0 offset 3: the value is printed undecoded: schema 99: .*404 Not Found.*\n$`, notes)
	out, _, err = run("", "consume mixed -o :end --json REGISTRY")
	require.Error(t, err)
	require.Contains(t, out, `"key_schema":{"id":4,"type":"Avro"},"value_schema":{"id":9,"type":"JSON Schema"}}`)
	require.Contains(t, out, `"value":"\u0000\u0000\u0000\u0000craw!","headers":[],"value_error":"schema 99: `)

	// A decoded topic is encoded to the same bytes, and is never copied as JSON by mistake.
	decoded := must("", "consume avro -o :end --json REGISTRY")
	_, _, err = run(decoded, "produce copy -f json")
	require.ErrorContains(t, err, "the key was decoded from a schema; encode it with --registry and --key-subject")
	must(decoded, "produce copy -f json REGISTRY --key-subject avro-string-value --value-subject avro-value --value-version 1")
	require.Equal(t, strings.ReplaceAll(must("", "consume avro -o :end --json"), `"topic":"avro"`, `"topic":"copy"`), must("", "consume copy -o :end --json"))

	must(`{"sku": "A-1", "sizes": [38, 40]}`, "produce protobuf REGISTRY --value-message Refund.Line -H __value_schema_id:stale")
	require.Equal(t, string(fixtures["protobuf-nested"].Data), must("", "consume protobuf -o :end -f %v%h{%k}"))

	for line, want := range map[string]string{
		"produce json REGISTRY":                        "the value does not match subject json-value: JSON Schema, schema 9: at '': missing property 'id'",
		"produce copy REGISTRY":                        "--value-subject copy-value: the schema registry responded with 404",
		"produce json --value-version 1":               "needs --registry",
		"produce json REGISTRY --key-version 1":        "need --key-subject",
		"consume json --registry-user a":               "--registry: is required",
		"consume json --registry http://a:b@127.0.0.1": "--registry: must not contain credentials",
		"consume json REGISTRY --registry-user a":      "--registry-token-file: cannot be combined",
	} {
		_, _, err := run("{}", line)
		require.ErrorContains(t, err, want, line)
	}
	require.Empty(t, must("", "consume json -o :end"))

	// A blank line is skipped only where a schema needs JSON.
	for _, test := range []struct {
		input, flags string
		records      int
	}{
		{"\n\"a\"\r\n \t\r\n\"b\"\n\n", "REGISTRY --value-subject avro-string-value", 2},
		{"\"a\"\n\n", `REGISTRY --value-subject avro-string-value -f %v\n`, 1},
		{"\"a\"\n\n", `REGISTRY --key-subject avro-string-value -Z -f %k\n`, 1},
		{"\n", `REGISTRY --key-subject avro-string-value -Z -k "a"`, 1},
		{"a\n\n", "REGISTRY --value-subject=", 2},
		{"a\n\n", "", 2},
	} {
		require.Equal(t, test.records, strings.Count(must(test.input, "produce json "+test.flags), "Produced"), test.flags)
	}
	_, _, err = run("\n\n{}\n", "produce json REGISTRY")
	require.ErrorContains(t, err, "record 1 (line 3)")

	// Without a working registry, every record is still printed.
	fake.Intercept(func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) })
	out, notes, err = run("", "consume mixed -o :end REGISTRY")
	require.EqualError(t, err, "4 records could not be decoded")
	require.Equal(t, must("", "consume mixed -o :end"), out)
	require.Contains(t, notes, "the schema registry is unreachable")
}

func TestProduceWarnsOnceOfAnotherSchema(t *testing.T) {
	t.Parallel()
	addr, fake := gatewaytest.Start(t), schemastest.Registry(t)
	fake.SeedSchema("times", 1, 101, sr.Schema{Schema: `{"type":"long","logicalType":"timestamp-millis"}`})
	fake.SeedSchema("times", 2, 102, sr.Schema{Schema: `{"type":"long","logicalType":"timestamp-micros"}`})
	latest, _ := fake.GetSchema("times", 2)
	for _, c := range []struct{ fields, flags, want string }{
		{`"value_schema":{"id":101,"type":"Avro"}`, "", "line 1 has a value that was decoded with Avro, schema 101, and is encoded with schema 102"},
		{`"value_schema":{"id":101,"type":"Avro"}`, "--value-version 1", ""},
		{`"value_schema":{"id":102,"type":"Avro"}`, "", ""},
		{`"value_schema":{"guid":"` + latest.GUID + `","type":"Avro"}`, "", ""},
		{`"value_schema":{"guid":"other","type":"Avro"}`, "", "schema other, and is encoded with schema 102"},
		{`"key":"1","key_schema":{"id":101,"type":"Avro"}`, "--key-subject times", "choose a version with --key-version"},
		{`"key":"1"`, "", ""},
	} {
		var out, notes strings.Builder
		args := strings.Fields("produce copy --allow-auto-topic-creation -f json --value-subject times -b " + addr + " --registry " + fake.URL() + " " + c.flags)
		input := strings.Repeat(`{"value":"1790000000000",`+c.fields+"}\n", 2)
		require.NoError(t, cli.RunWithInput(t.Context(), args, nil, strings.NewReader(input), &out, &notes))
		require.Equal(t, 2, strings.Count(out.String(), "Produced"), c.fields)
		require.Equal(t, min(len(c.want), 1), strings.Count(notes.String(), "warning"), "%s: %s", c.fields, &notes)
		require.Contains(t, notes.String(), c.want)
	}
}

// A copy keeps each record's type and all of its fields, or stops.
func TestCopyWithSchemas(t *testing.T) {
	t.Parallel()
	addr, server := gatewaytest.Start(t), schemastest.Connect(t)
	run := func(input, line string) (string, error) {
		var out bytes.Buffer
		line = strings.NewReplacer("REGISTRY", "--registry "+server.URL, "@", server.Prefix).Replace(line)
		err := cli.RunWithInput(t.Context(), append(strings.Fields(line), "-b", addr), nil, strings.NewReader(input), &out, io.Discard)
		return out.String(), err
	}
	must := func(input, line string) string {
		out, err := run(input, line)
		require.NoError(t, err, line)
		return out
	}
	// decoded stores the values in a new topic, and returns them as consume --json prints them.
	decoded := func(topic string, prefix []byte, payloads ...string) string {
		must("", "topics create "+topic)
		for _, payload := range payloads {
			must(string(prefix)+payload, "produce -f %v "+topic)
		}
		return must("", "consume -o :end --json REGISTRY "+topic)
	}
	record := func(name string) string {
		return `{"type":"record","name":"` + name + `","fields":[{"name":"id","type":"string"}]}`
	}
	events := server.Register(t, "events", sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Placed { string id = 1; } message Cancelled { string id = 1; }`})
	server.Register(t, "placed", sr.Schema{Schema: record("Placed")})
	union := server.Register(t, "union", sr.Schema{Schema: "[" + record("Placed") + "," + record("Cancelled") + "]"})
	protobuf := decoded("protobuf", events, "\x00\x0a\x01a", "\x02\x02\x0a\x01a")
	avro := decoded("avro", server.Register(t, "cancelled", sr.Schema{Schema: record("Cancelled")}), "\x02a")
	incomplete := decoded("unknown-field", events, "\x00\x0a\x01a\x10\x01")
	require.Contains(t, incomplete, `"value_warning":"field 2 is left out: Placed does not define it"`)

	must("", "topics create copy refused")
	must(protobuf, "produce copy -f json REGISTRY --value-subject @events")
	must(avro, "produce copy -f json REGISTRY --value-subject @union")
	require.Equal(t, must("", "consume protobuf -o :end")+string(union)+"\x02\x02a\n", must("", "consume copy -o :end"))

	_, cancelled, _ := strings.Cut(protobuf, "\n")
	for _, c := range []struct{ input, flags, want string }{
		{cancelled, "@events --value-message Placed", "the type would change from Protobuf Cancelled"},
		{cancelled, "@cancelled", "the type would change from Protobuf Cancelled"},
		{avro, "@placed", "the type would change from Avro Cancelled"},
		{incomplete, "@events", "the value was decoded with a warning (field 2 is left out"},
		{`{"value":"{}","value_error":"unreachable"}`, "@events", "the value could not be decoded (unreachable)"},
	} {
		_, err := run(c.input, "produce refused -f json REGISTRY --value-subject "+c.flags)
		require.ErrorContains(t, err, c.want)
	}
	require.Empty(t, must("", "consume refused -o :end"))
}
