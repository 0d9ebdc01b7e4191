package schemas

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

const withRules = proto3 + `package p; import "google/protobuf/descriptor.proto"; message Rule { int32 least = 1; repeated string in = 2; }
	extend google.protobuf.FieldOptions { Rule rule = 5000; string hint = 5001 [retention = RETENTION_SOURCE]; } `

// spellings has groups of texts, each for the ? of a frame. Only those in one group have the same meaning.
var spellings = []struct {
	format sr.SchemaType
	frame  string
	groups [][]string
}{
	{sr.TypeAvro, `{"type":"record","name":"n.R","fields":[{"name":"a","type":?}]}`, [][]string{
		{`"int"`, `"int","order":"ascending","aliases":[],"doc":null`, `{"type":"int","doc":"d","name":"x"}`, "/* \" */ \"int\" // }\n", `"long","type":"int"`},
		{`"int","order":"descending"`, `"int","order":"DESCENDING"`},
		{`"int","aliases":["b","c"]`, `"int","aliases":["c","b","c"]`},
		{`"int","doc":"// é"`, `"int","doc":"\/\/ \u00e9"`},
		{`"int","x":{"a":1.50,"b":2}`, `"int","x":{"b":2,"a":1.5}`},
		{`"int","aliases":"b"`}, {`"int","order":1`}, {`"int","default":1`}, {`"int","default":1.0`}, {`"int","default":null`},
		{`"long","default":9007199254740992`}, {`"long","default":9007199254740993`},
		{`"double","default":0.00`, `"double","default":0`}, {`"double","default":-0.0`},
		{`"double","default":0.0001`, `"double","default":1.0E-4`, `"double","default":"0.0001"`},
		{`"string","default":"1"`}, {`"string","default":"1.0"`},
		{`"string"`}, {`{"type":"string","avro.java.string":"String"}`}, {`{"type":"string","logicalType":"uuid"}`},
		{`{"type":"bytes","logicalType":"decimal","precision":4}`, `{"type":"bytes","logicalType":"decimal","precision":4,"scale":0}`},
		{`{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}`}, {`{"type":"bytes","logicalType":"decimal","precision":4,"scale":2.0}`},
		{`["null","R"]`, `["null",{"type":"n.R","x":1}]`}, {`["R","null"]`},
		{`{"type":"enum","name":"E","symbols":["A","B"]}`}, {`{"type":"enum","name":"E","symbols":["B","A"]}`},
		{`{"type":"enum","name":"E","symbols":["A","B"],"default":"A"}`}, {`{"type":"enum","name":"E","symbols":["A","B"],"namespace":""}`},
		{`{"type":"fixed","name":"F","size":1,"aliases":["G"]}`, `{"type":"fixed","name":"n.F","size":1,"aliases":["n.G"],"doc":"d"}`},
		{`{"type":"fixed","name":"F","size":1}`}, {`{"type":"fixed","name":"F","size":2}`}, {`{"type":"fixed","name":"F","size":2,"aliases":"G"}`},
		{`"F"},{"name":"b","type":{"type":"fixed","name":"F","size":1}`, `{"type":"fixed","name":"F","size":1}},{"name":"b","type":"F"`},
		{`{"type":"record","name":"S","fields":[]}`}, {`{"type":"record","name":"S"}`},
		{`{"type":"array","items":"Undefined"}`, `{"items":"Undefined", "type":"array"}`},
	}},
	{sr.TypeJSON, `{?}`, [][]string{
		{`"maximum":1000,"title":"é"`, `"title":"a","title":"\u00e9", "maximum":1.0E3`}, {`"maximum":1000,"title":"e"`},
		{`"const":9007199254740992`}, {`"const":9007199254740993`}, {`"const":"9007199254740993"`},
		{`"items":[true,false]`}, {`"items":[false,true]`},
		{`"$ref":"missing.json","type":"object"`, `"type":"object", "$ref":"missing.json"`},
		{`"maximum":Infinity`, ` "maximum": Infinity`},
	}},
	{sr.TypeProtobuf, proto3 + `package p; ?`, [][]string{
		{`message M { int32 a = 1; oneof o { M b = 2; } optional int32 c = 3; oneof n { M d = 4; } }`,
			`message M { optional int32 c = 3; int32 a = 1; oneof n { M d = 4; } oneof o { .p.M b = 2; } }`},
		{`message M { int32 a = 1; oneof o { M b = 2; M d = 4; } optional int32 c = 3; }`},
		{`message M { int32 a = 1; }`}, {`message M { int32 a = 2; }`}, {`message M { optional int32 a = 1; }`}, {`message M { int32 a = 1 [json_name = "b"]; }`},
		{`message M { repeated int32 a = 1; }`, `message M { repeated int32 a = 1 [packed = true]; }`}, {`message M { repeated int32 a = 1 [packed = false]; }`},
		{`message M {} message N {}`}, {`message N {} message M {}`},
		{`message M { map<int32, M> a = 1; map<int32, M> b = 2; }`, `message M { map<int32, M> b = 2; map<int32, M> a = 1; }`},
		{`message M { map<int32, M> a = 1; message N {} }`}, {`message M { message N {} map<int32, M> a = 1; }`},
		{`message M { reserved 1 to 3; reserved "a", "b"; }`, `message M { reserved "b", "a"; reserved 3, 1, 2; }`}, {`message M { reserved 1, 3; reserved "a", "b"; }`},
		{`import "google/protobuf/any.proto"; import public "google/type/date.proto";`, `import public "google/type/date.proto"; import "google/protobuf/any.proto";`},
		{`import public "google/protobuf/any.proto"; import "google/type/date.proto";`},
		{`message M {} service S { rpc A(M) returns (M) {} rpc B(M) returns (M); }`, `service S { rpc B(M) returns (M); rpc A(.p.M) returns (M); } message M {}`},
		{`enum E { A = 1; } message M { E e = 1; }`, "message M {\n .p.E e = 1;\n}\nenum E { A = 1; }"},
		{`option optimize_for = SPEED;`, `option optimize_for = 1;`}, {`option optimize_for = 2;`},
		{`option (a) = {x: 1, y: 2}; option (b) = 1;`, `option (b) = 1; option (a) = {x: 1 y: 2};`}, {`option (a) = {x: 1, y: 3}; option (b) = 1;`},
		{`message M { int32 a = 1 }`, "message M {\n int32 a=1 // no semicolon\n}"},
	}},
	{sr.TypeProtobuf, withRules + `message M { string a = 1 ?; }`, [][]string{
		{``, `[(hint) = "h"]`},
		{`[(rule).least = 1, (p.rule).in = "a", (rule).in = "b"]`, `[(.p.rule) = {in: ["a", 'b'], least: 0x1}]`}, {`[(rule) = {in: ["b", "a"], least: 1}]`},
	}},
	{sr.TypeProtobuf, `?`, [][]string{
		{`enum E { A = 1; B = 2; C = 3; }`, `syntax = "proto2"; enum E { A = 1; C = 3; B = 2; }`}, {`enum E { B = 2; A = 1; C = 3; }`},
		{`message M { optional float a = 1 [default = 1e3]; }`, `message M { optional float a = 1 [default = 1000]; }`},
		{`message M { optional float a = 1; }`}, {proto3 + `message M { float a = 1; }`},
	}},
}

func likeness(format sr.SchemaType, requested, stored string) Likeness {
	if OutlineOf(format, requested) != OutlineOf(format, stored) {
		return Different
	}
	return Identify(format, requested, nil).Likeness(Identify(format, stored, nil))
}

func TestMeanings(t *testing.T) {
	for _, s := range spellings {
		seen := map[syntax.Digest]string{}
		for _, group := range s.groups {
			first := strings.Replace(s.frame, "?", group[0], 1)
			for _, other := range group {
				assert.GreaterOrEqual(t, likeness(s.format, strings.Replace(s.frame, "?", other, 1), first), SameMeaning, other)
			}
			meaning := Identify(s.format, first, nil).meaning
			assert.Empty(t, seen[meaning], "has the meaning of %s", first)
			seen[meaning] = first
		}
	}
}

func TestDescriptorHasTheMeaningOfItsSource(t *testing.T) {
	for _, text := range []string{
		withRules + `message M { string a = 1 [(rule).in = "a", (rule).least = 1]; } service S { rpc Get(M) returns (M) {} }`,
		`enum E { A = 1; B = 2; } message M { optional E e = 1 [default = B]; extensions 5 to 9; } extend M { optional group G = 5 { optional E x = 1; } }`,
		everyProtobufType(),
	} {
		assert.GreaterOrEqual(t, likeness(sr.TypeProtobuf, asPython(t, compileProto(t, text)), text), SameMeaning, text)
	}
}

func TestTextsOfKarapace(t *testing.T) {
	const (
		header         = "syntax = \"proto3\";\npackage p;\n\nenum E {\n  A = 0;\n}\n"
		source         = proto3 + `package p; message M { message N {} map<string, N> m = 1 [deprecated = true]; } service S {} enum E { A = 0; reserved 1; }`
		fromSource     = "message M {\n  map<string, N> m = 1 [deprecated = true];\n\n  message N {}\n}\n\nservice S {}\n"
		fromDescriptor = "message M {\n  repeated .p.M.MEntry m = 1;\n\n  message N {}\n  message MEntry {\n    string key = 1;\n    .p.M.N value = 2;\n  }\n}\n"
	)
	for requested, stored := range map[string]string{source: fromSource, asPython(t, compileProto(t, source)): fromDescriptor} {
		assert.Equal(t, Reprinted, likeness(sr.TypeProtobuf, requested, header+stored))
		assert.Equal(t, Different, likeness(sr.TypeProtobuf, requested, "// by hand\n"+header+stored), "not Karapace's layout")
		assert.Equal(t, Different, likeness(sr.TypeProtobuf, requested, header+strings.Replace(stored, "string", "int32", 1)))
	}
	assert.Equal(t, Different, likeness(sr.TypeProtobuf, source, header+fromDescriptor))
}

func TestReprintHidesNoChangeOfEncoding(t *testing.T) {
	const stored = "syntax = \"proto3\";\n\nmessage M {\n  int32 a = 1;\n  int32 b = 2;\n  message X {}\n  message Y {}\n}\nmessage N {}\nenum E {\n  A = 0;\n  B = 1;\n}\n"
	original := strings.Replace(stored, "B = 1;", "B = 1; reserved 9;", 1)
	check := func(want Likeness, text string) {
		assert.Equal(t, want, likeness(sr.TypeProtobuf, text, stored), text)
		assert.Equal(t, want, likeness(sr.TypeProtobuf, asPython(t, compileProto(t, text)), stored), "the descriptor of %s", text)
	}
	check(Reprinted, original)
	for _, change := range [][]string{
		{"int32 a", "sint32 a"}, {"int32 a", "repeated int32 a"}, {"int32 a", "optional int32 a"}, {"int32 a", "map<int32, int32> a"},
		{"a = 1", "a = 3"}, {"B = 1", "B = 2"}, {"int32 a", "oneof o { int32 a", "b = 2;", "b = 2; }"},
		{"X", "Y", "Y", "X"}, {"message N {}", "", "message M", "message N {} message M"}, {"proto3", "proto2", "int32", "optional int32"},
	} {
		check(Different, strings.NewReplacer(change...).Replace(original))
	}
}

func FuzzIdentify(f *testing.F) {
	for _, s := range spellings {
		for _, group := range s.groups {
			f.Add(uint8(s.format), strings.Replace(s.frame, "?", group[len(group)-1], 1))
		}
	}
	f.Fuzz(func(t *testing.T, kind uint8, text string) {
		format := sr.SchemaType(kind % 3)
		require.GreaterOrEqual(t, likeness(format, text, text), SameMeaning)
		if d, err := Parse(format, text, nil); err == nil && d.Flaw == nil {
			require.Equal(t, OutlineOf(format, text), OutlineOf(format, d.Serialized()), "a search finds what the registry returns")
		}
	})
}
