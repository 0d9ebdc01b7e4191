package schemas

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/internal/schemas/internal/compat"
	"github.com/iggykafka/gateway/internal/schemas/internal/jsonschema"
	"github.com/iggykafka/gateway/internal/schemas/jsondoc"
)

func define(t require.TestingT, format sr.SchemaType, text string, references ...Reference) *Definition {
	d, err := Parse(format, text, references)
	require.NoError(t, err, text)
	return d
}

const proto3 = `syntax = "proto3"; `

// conflicts has a reader, a writer, and a part of the error. It is empty if they are compatible.
var conflicts = map[sr.SchemaType][][3]string{
	sr.TypeAvro: {
		{`"long"`, `"int"`, ""},
		{`{"type":"record","name":"R","fields":[{"name":"a","type":{"type":"array","items":"int"}}]}`,
			`{"type":"record","name":"R","fields":[{"name":"a","type":{"type":"array","items":"long"}}]}`,
			"field a[]: the reader's type int cannot read the writer's type long"},
		{`["null",{"type":"record","name":"R","fields":[{"name":"b","type":["null","R"]}]}]`, `{"type":"record","name":"R","fields":[]}`,
			"field b: the writer lacks it, and the reader has no default"},
		{`{"type":"record","name":"R","fields":[{"name":"b","aliases":["a"],"type":"int"}]}`, `{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}`, ""},
		{`{"type":"enum","name":"E","symbols":["A"],"default":"A"}`, `{"type":"enum","name":"E","symbols":["A","B"]}`, ""},
		{`{"type":"enum","name":"E","symbols":["A"]}`, `{"type":"enum","name":"E","symbols":["A","B"]}`, "lacks the symbol B"},
	},
	sr.TypeProtobuf: {
		{proto3 + `message M { int64 b = 1; M next = 2; }`, proto3 + `message M { int32 a = 1; M next = 2; }`, ""},
		{proto3 + `message M { map<string, bytes> m = 1; }`, proto3 + `message M { map<string, int32> m = 1; }`, "field M.m.value: number 2 is bytes"},
		{proto3 + `message M {}`, proto3 + `message M { map<string, int32> m = 1; }`, ""},
		{proto3 + `message M { int32 a = 1; }`, proto3 + `message M { repeated int32 a = 1; }`, "may be packed"},
		{proto3 + `message M { oneof o { int32 a = 1; int32 b = 2; } }`, proto3 + `message M { int32 a = 1; int32 b = 2; }`, "field M.b: the writer can set it together with a"},
		{proto3 + `message M { oneof o { int32 a = 1; int32 b = 2; } }`, proto3 + `message M { optional int32 a = 1; }`, ""},
		{proto3 + `message M {}`, proto3 + `message M {} message N {}`, "lacks the message N"},
	},
	sr.TypeJSON: {
		{`{"properties":{"a":{"type":"string"}}}`, `{"type":"object"}`, `field a: only the reader restricts it: the writer's object is open`},
		{`{"properties":{"a":{"type":"string"}}}`, `{"additionalProperties":false}`, ""},
		{`{"properties":{"a":{"items":{"maximum":3}}}}`, `{"properties":{"a":{"items":{"maximum":4}}}}`, "field a[]: the reader's maximum is stricter"},
		{`{"properties":{"next":{"$ref":"#"},"n":{"type":"number"}}}`, `{"properties":{"next":{"$ref":"#"},"n":{"type":"integer"}}}`, ""},
		{`{"type":"string","pattern":"^a","maxLength":2}`, `{"enum":["a","ab"]}`, ""},
		{`{"anyOf":[{"type":"null"},{"type":"number"}]}`, `{"type":["null","integer"]}`, ""},
		{`{"pattern":"(?=a)"}`, `{"pattern":"(?=b)"}`, "lacks the reader's pattern"},
		{`{"$schema":"https://json-schema.org/draft/2020-12/schema","prefixItems":[{"type":"number"}]}`, `{"items":[{"type":"integer"}]}`, ""},
	},
}

func TestConflictsNameTheFieldAndTheReason(t *testing.T) {
	for format, cases := range conflicts {
		for _, c := range cases {
			if err := define(t, format, c[0]).Reads(define(t, format, c[1])); c[2] == "" {
				assert.NoError(t, err, c)
			} else {
				assert.ErrorContains(t, err, c[2], c)
			}
		}
	}
}

func TestFingerprints(t *testing.T) {
	for _, c := range []struct {
		format              sr.SchemaType
		text, same, another string
	}{
		{sr.TypeAvro, `{"type":"record","name":"R","namespace":"n","fields":[{"name":"a","type":["R",{"type":"int"}]}]}`,
			`{"fields":[{"type":["n.R", "int"],"name":"a"}], "name":"n.R","type":"record"}`,
			`{"type":"record","name":"n.R","fields":[{"name":"a","type":["R","int"],"default":null}]}`},
		{sr.TypeJSON, `{"type":"string","title":"a"}`, `{ "title":"a", "type":"string" }`, `{"type":"string","title":"b"}`},
		{sr.TypeProtobuf, proto3 + `package p; message A { B b_c = 1; } message B {}`,
			proto3 + "package p;\n// a comment\nmessage A { .p.B b_c = 1 [json_name = 'bC']; } message B {}",
			proto3 + `package p; message B {} message A { B b_c = 1; }`},
	} {
		want := define(t, c.format, c.text).Fingerprint
		assert.Equal(t, want, define(t, c.format, c.same).Fingerprint, c.same)
		assert.NotEqual(t, want, define(t, c.format, c.another).Fingerprint, c.another)
		assert.Equal(t, OutlineOf(c.format, c.text), OutlineOf(c.format, c.same), c.same)
	}
}

func TestOutline(t *testing.T) {
	const source = proto3 + `package p; message Order { map<string, int32> by_name = 1; }`
	for _, c := range []struct {
		format     sr.SchemaType
		text, same string
	}{
		{sr.TypeAvro, `{"type":"enum","name":"Order","symbols":["A"],"doc":"a<b\nc é"}`, `{"name":"Order","type":"enum","symbols":["A"],"doc":"a<b\nc é"}`},
		{sr.TypeJSON, `{"title":"Order"}`, `{"title":"\u004frder"}`},
		{sr.TypeProtobuf, source, asPython(t, compileProto(t, source))},
		{sr.TypeProtobuf, `message Order { optional group Line = 1 {} }`, `message Order{optional group Line=1{}}`},
	} {
		d := define(t, c.format, c.text)
		assert.Equal(t, d.Fingerprint, define(t, c.format, c.same).Fingerprint, c.same)
		assert.Equal(t, OutlineOf(c.format, c.text), OutlineOf(c.format, c.same), c.same)
		assert.NotEqual(t, OutlineOf(c.format, c.same), OutlineOf(c.format, strings.ReplaceAll(c.text, "Order", "Bill")), c.text)
	}
}

func TestDescriptorIsStoredAsText(t *testing.T) {
	for _, body := range []string{
		`import "google/protobuf/timestamp.proto"; message B { google.protobuf.Timestamp t = 1; optional int32 n = 2; oneof o { A a = 3; } } message A {} service S { rpc R(A) returns (B); }`,
		`message M { map<string, int32> m = 1; message N {} }`,
		`message M { message N {} map<string, int32> m = 1; }`,
		`message M { map<string, int32> m = 1; message N {} map<string, N> n = 2; }`,
	} {
		text := proto3 + "package p; " + body
		original, printed := define(t, sr.TypeProtobuf, text), define(t, sr.TypeProtobuf, asPython(t, compileProto(t, text)))
		require.Contains(t, printed.Text, "message ")
		require.Equal(t, original.Fingerprint, printed.Fingerprint, printed.Text)
		require.Equal(t, original.Fingerprint, define(t, sr.TypeProtobuf, printed.Serialized()).Fingerprint)
	}
}

func TestInvalidSchemas(t *testing.T) {
	for _, c := range []struct {
		format     sr.SchemaType
		text, want string
	}{
		{sr.TypeAvro, `{"type":"record","name":"R"}`, "no list of fields"},
		{sr.TypeAvro, `["int",{"type":"int"}]`, "twice"},
		{sr.TypeAvro, `[{"type":"array","items":"int"},{"type":"map","values":"int"},{"type":"map","values":"long"}]`, `the type "map" twice`},
		{sr.TypeAvro, "/* a\nb */ [\n\"int\", // c\n]", "line 4: not JSON"},
		{sr.TypeAvro, `"int" /* no end`, "line 1: not JSON"},
		{sr.TypeAvro, "[\n\"int\",\n\"strng\"\n]", `line 3: type "strng" is not defined`},
		{sr.TypeAvro, `{"type":"enum","name":"E","symbols":["A",` + "\n" + `"A"]}`, `line 2: "E" has the symbol "A" twice`},
		{sr.TypeJSON, "{\n\"type\" \"string\"\n}", "line 2: not JSON"},
		{sr.TypeAvro, `"Other"`, "not defined"},
		{sr.TypeAvro, strings.Repeat(`{"type":"array","items":`, 300) + `"int"` + strings.Repeat("}", 300), "nested deeper"},
		{sr.TypeAvro, `{"type":"fixed","size":1,"name":"` + strings.Repeat("n", 3000) + `"}`, "name is longer"},
		{sr.TypeProtobuf, proto3 + `import "/etc/passwd";`, "no reference for the import"},
		{sr.TypeProtobuf, proto3 + `option (a) = ` + strings.Repeat("{a:", 300), "nested deeper"},
		{sr.TypeProtobuf, proto3 + `message M { int32 a = 1; int32 b = 1; }`, "conflicting"},
		{sr.TypeJSON, `{"type":"text"}`, "type"},
		{sr.TypeJSON, `{"$ref":"file:///schema.json"}`, "no such reference"},
		{sr.TypeJSON, `{"$ref":"https://example.invalid/schema.json"}`, "no such reference"},
		{sr.TypeJSON, `{"maximum":1e999999}`, "exponent"},
		{sr.TypeJSON, `{"allOf":[` + strings.Repeat("{},", jsonschema.MaxSubschemas) + `{}]}`, "more than"},
	} {
		d, err := Parse(c.format, c.text, nil)
		if err == nil {
			err = d.Flaw
		}
		assert.ErrorContains(t, err, c.want, "%.100s", c.text)
	}
}

func TestComparisonIsBounded(t *testing.T) {
	var definitions []string
	for i := range 60 { // 2^60 paths
		definitions = append(definitions, fmt.Sprintf(`"d%d":{"allOf":[{"$ref":"#/definitions/d%d"},{"$ref":"#/definitions/d%[2]d"}]}`, i, i+1))
	}
	reader := define(t, sr.TypeJSON, `{"allOf":[{"$ref":"#/definitions/d0"}],"definitions":{`+strings.Join(definitions, ",")+`,"d60":{}}}`)
	require.ErrorIs(t, reader.Reads(define(t, sr.TypeJSON, `{}`)), compat.ErrTooComplex)
}

// The work for a large attribute does not grow with its depth.
func TestNestedAvroAttributeIsEncodedOnce(t *testing.T) {
	allocated := func(depth int) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		define(t, sr.TypeAvro, `{"type":"int","x":`+strings.Repeat("[", depth)+`"`+strings.Repeat("x", 1<<18)+`"`+strings.Repeat("]", depth)+"}")
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	require.Less(t, allocated(190), 3*allocated(1))
}

func drawJSONSchema(t *rapid.T, depth int) string {
	keywords := []string{
		`"type":"string"`, `"type":"integer"`, `"type":["number","null"]`, `"type":"object"`, `"enum":[1,"a",null]`, `"const":{"a":1}`, `"minimum":1`,
		`"exclusiveMinimum":1`, `"multipleOf":2`, `"maxLength":1`, `"pattern":"^a"`, `"required":["a"]`, `"maxItems":1`, `"uniqueItems":true`,
		`"additionalProperties":false`, `"dependencies":{"a":["b"]}`, `"properties":{"a":?}`, `"properties":{"a":?,"b":?}`, `"patternProperties":{"^a":?}`,
		`"additionalProperties":?`, `"items":?`, `"items":[?]`, `"additionalItems":?`, `"contains":?`, `"anyOf":[?,?]`, `"allOf":[?,?]`, `"not":?`,
		`"if":?,"then":?,"else":?`, `"dependencies":{"a":?}`, `"propertyNames":?`,
	}
	if depth == 0 {
		keywords = keywords[:16]
	}
	text := "{" + strings.Join(rapid.SliceOfN(rapid.SampledFrom(keywords), 0, 3).Draw(t, "keywords"), ",") + "}"
	for strings.Contains(text, "?") {
		text = strings.Replace(text, "?", drawJSONSchema(t, depth-1), 1)
	}
	return text
}

// The validator is the oracle: a compatible reader accepts whatever the writer does.
func TestCompatibleJSONSchemasAcceptTheSameDocuments(t *testing.T) {
	scalars := []string{`null`, `true`, `0`, `1`, `2`, `1.5`, `"a"`, `"bc"`, `{}`, `[]`}
	var documents []any
	for _, shape := range []string{`?`, `[?]`, `[1,?]`, `{"a":?}`, `{"b":?}`, `{"ab":?}`, `{"a":1,"b":?}`, `{"a":{"a":?}}`, `{"a":[?]}`} {
		for _, scalar := range scalars {
			document, err := jsondoc.Parse([]byte(strings.Replace(shape, "?", scalar, 1)))
			require.NoError(t, err)
			documents = append(documents, document)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		texts := []string{drawJSONSchema(t, 2), drawJSONSchema(t, 2), drawJSONSchema(t, 1)}
		texts = append(texts, `{"allOf":[`+texts[0]+","+texts[1]+"]}")
		all := make([]*Definition, len(texts))
		for i, text := range texts {
			all[i] = define(t, sr.TypeJSON, text)
		}
		for r, reader := range all {
			require.NoError(t, reader.Reads(define(t, sr.TypeJSON, texts[r])), "%s reads itself", texts[r])
			for w, writer := range all {
				if reader.Reads(writer) != nil {
					continue
				}
				for _, document := range documents {
					valid := func(d *Definition) bool { return d.json.Root.Validate(document) == nil }
					require.False(t, valid(writer) && !valid(reader), "%s reads %s, but not %v", texts[r], texts[w], document)
				}
			}
		}
	})
}

func FuzzParseAndCompare(f *testing.F) {
	for format, cases := range conflicts {
		for _, c := range cases {
			f.Add(uint8(format), c[0], c[1])
		}
	}
	f.Fuzz(func(t *testing.T, kind uint8, readerText, writerText string) {
		format := sr.SchemaType(kind % 3)
		reader, err := Parse(format, readerText, []Reference{{Name: "other", Text: writerText}})
		if err != nil {
			reader, err = Parse(format, readerText, nil)
			if err == nil {
				require.Equal(t, reader.Fingerprint, define(t, format, reader.Text).Fingerprint, "the stored text is the same schema")
				require.True(t, reader.Flaw != nil || OutlineOf(format, readerText) == OutlineOf(format, reader.Text), "a search finds the stored text")
			}
		}
		if writer, writerErr := Parse(format, writerText, nil); err == nil && writerErr == nil {
			if conflict := reader.Reads(writer); conflict != nil {
				require.NotEmpty(t, conflict.Error())
			}
		}
	})
}
