package catalog

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/protoutil"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

// editable is a schema with the choices for each of its ? marks. Most of them leave its meaning as it is.
type editable struct {
	format  sr.SchemaType
	frame   string
	choices [][]string
}

var editableAvro = editable{sr.TypeAvro, `{"type":"record",?,"fields":[{"name":"a","type":"double"?},{"name":"b","type":{"type":"fixed","name":"F",?}},?]}`, [][]string{
	{`"name":"n.R"`, `"name":"R","namespace":"n"`, `"name":"n.R","namespace":"x"`, `"name":"n.R","doc":null`, `"name":"Q","name":"n.R"`, `"name":"n.R","size":1`},
	{``, `,"order":"ascending"`, `,"aliases":[]`, `,"default":0.1`, `,"default":"0.1"`, `,"default":0.10`, `,"default":0.10000000000000000001`},
	{`"size":4`, `"size":"4"`, `"size":4,"doc":"d"`, `"size":4,"logicalType":"decimal","precision":4`, `"size":4,"logicalType":"decimal","precision":4,"scale":0`},
	{
		`{"name":"c","type":"E"},{"name":"d","type":{"type":"enum","name":"E","symbols":["A"]}}`,
		`{"name":"c","type":{"type":"enum","name":"E","symbols":["A"]}},{"name":"d","type":"E"}`,
		`{"name":"c","type":{"type":"enum","name":"E","symbols":["A"],"default":null}},{"name":"d","type":"E"}`,
		`{"name":"c","type":{"type":"enum","name":"E","symbols":["A"]}},{"name":"d","type":{"type":"E"}}`,
		`{"name":"c","type":{"type":"enum","name":"E","symbols":["A"]}},{"name":"d","type":{"type":"E","tag":1}}`,
	},
}}

var editableJSON = editable{sr.TypeJSON, `{"maximum":?,"title":?,"enum":?}`, [][]string{
	{`1000`, `1e3`, `1000.0`, `999999999999999999.98`, `999999999999999999.99`},
	{`"a"`, `"b","title":"a"`, `"a","title":"b"`, `"\ud800"`, `"\ud801"`, `"a//b"`, `"a//c"`},
	{`[0,1]`, `[1,0]`, `[-0,1]`},
}}

// editableProtobuf begins as Karapace's texts do.
var editableProtobuf = editable{sr.TypeProtobuf, "syntax = \"proto2\";\npackage p;\n\n" + `message M { repeated int32 a = 1 ?; optional float f = 2 ?; ? } enum E { A = 0; ? } ?`, [][]string{
	{``, `[packed = false]`, `[json_name = "a"]`, `[json_name = "b"]`, `[debug_redact = true]`},
	{``, `[default = 0.5]`, `[default = 0.50]`, `[default = 0.123456789]`, `[default = 0.123456790]`},
	{
		`map<int32, M> m = 3; message N {}`, `reserved 3 to 4;`, `reserved 4, 3;`,
		`optional M x = 3; optional M y = 4;`, `optional M y = 4; optional M x = 3;`, `oneof o { M y = 4; } optional M x = 3;`,
	},
	{`B = 1; C = 2;`, `C = 2; B = 1;`, `B = 1; C = 2; reserved 3;`, `B = 1; C = 2; reserved "D";`},
	{``, `import "google/protobuf/any.proto";`, `import weak "google/protobuf/any.proto";`, `service S { rpc R(M) returns (stream M); }`},
}}

// edits draws texts of which each differs from the one before it in at most one place.
func (e editable) edits(t *rapid.T) (texts []string) {
	chosen := make([]string, len(e.choices))
	for i := range chosen {
		chosen[i] = rapid.SampledFrom(e.choices[i]).Draw(t, "start")
	}
	for range 4 {
		i := rapid.IntRange(0, len(chosen)-1).Draw(t, "place")
		chosen[i] = rapid.SampledFrom(e.choices[i]).Draw(t, "edit")
		text := e.frame
		for _, choice := range chosen {
			text = strings.Replace(text, "?", choice, 1)
		}
		texts = append(texts, text)
	}
	return texts
}

// compiled returns the descriptor that a serializer sends for a file.
func compiled(t *testing.T, text string) string { return compiledWith(t, text, "", "") }

// compiledWith is compiled for a file with an import.
func compiledWith(t *testing.T, text, importName, importText string) string {
	sources := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"a.proto": text, importName: importText})}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(sources)}).Compile(t.Context(), "a.proto")
	require.NoError(t, err, text)
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(protoutil.ProtoFromFileDescriptor(files[0]))
	require.NoError(t, err)
	return base64.StdEncoding.EncodeToString(data)
}

// makeWayFor soft-deletes the older versions that a registration would get, as an author does who wants
// an edit stored. It returns their IDs.
func (c subjects) makeWayFor(subject string, s Schema) (deleted []int) {
	for {
		older, superseded := c.Registered(c.t.Context(), subject, Registration{Schema: s})
		if !superseded {
			return deleted
		}
		c.Apply(0, older.softDeleted().record())
		deleted = append(deleted, older.ID)
	}
}

func TestTheReturnedIDServesEveryEdit(t *testing.T) {
	asWritten := func(_ *testing.T, text string) string { return text }
	for name, test := range map[string]struct {
		editable
		sent func(*testing.T, string) string
	}{"Avro": {editableAvro, asWritten}, "JSON": {editableJSON, asWritten}, "Protobuf": {editableProtobuf, asWritten}, "descriptor": {editableProtobuf, compiled}} {
		t.Run(name, func(t *testing.T) {
			rapid.Check(t, func(rt *rapid.T) {
				c, texts := subjects{New(), t}, test.edits(rt)
				c.Apply(0, Record{[]byte(`{"keytype":"CONFIG"}`), []byte(`{"compatibilityLevel":"NONE"}`)})
				c.inherit("old", Schema{Type: test.format, Text: texts[0]})
				subject := rapid.SampledFrom([]string{"old", "new"}).Draw(rt, "subject")
				ids := map[string]int{}
				for _, text := range texts[1:] {
					sent := test.sent(t, text)
					edited := Schema{Type: test.format, Text: sent}
					deleted := c.makeWayFor(subject, edited)
					maps.DeleteFunc(ids, func(_ string, id int) bool { return slices.Contains(deleted, id) })
					ids[sent] = c.register(subject, edited)
					served := First(c.WithID(ids[sent])).Text
					require.Equal(rt, sent, test.sent(t, served), "%s\nis served as\n%s", text, served)
				}
				versions := c.Len()
				for sent, id := range ids {
					again := Schema{Type: test.format, Text: strings.ReplaceAll(sent, "{", "{\r\n\t")}
					require.Equal(rt, id, c.register(subject, again), again.Text)
					require.Equal(rt, id, c.lookup(subject, again), again.Text)
				}
				require.Equal(rt, versions, c.Len(), "a restart adds no version")
			})
		})
	}
}

// These files are too slow to compile for the property test, or have a text that compilers refuse.
func TestCustomOptionsAndMovedMapsAreEdits(t *testing.T) {
	const header = `import "google/protobuf/descriptor.proto";
		extend google.protobuf.FieldOptions { string tag = 5000; string hint = 5001 [retention = RETENTION_SOURCE]; } `
	c := subjects{New(), t}
	for i, edit := range []struct{ body, served string }{
		{`map<int32, M> m = 1; message N {}`, "m = 1;"},
		{`map<int32, M> m = 1 [(tag) = "x"]; message N {}`, `(tag) = "x"`},
		{`map<int32, M> m = 1 [(hint) = "x"]; message N {}`, `(hint) = "x"`},
		{`message N {} map<int32, M> m = 1;`, "}\n  message MEntry"},
	} {
		file := protoFile(header + "message M { " + edit.body + " }")
		file.Text = compiled(t, file.Text)
		c.makeWayFor("s", file)
		require.Equal(t, i+1, c.register("s", file))
		require.Contains(t, First(c.WithID(i+1)).Text, edit.served)
	}
}

func TestDescriptorSharesTheIDOfItsSource(t *testing.T) {
	c := subjects{New(), t}
	file := protoFile(`import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { string tag = 5000; }
		message M { optional M a_b = 1 [(tag) = "x"]; } service S { rpc R(M) returns (M) {} }`)
	id := c.register("s", file)
	served, err := c.Serialized(file)
	require.NoError(t, err)
	for _, descriptor := range []string{compiled(t, file.Text), served} {
		require.Equal(t, id, c.register("s", Schema{Type: sr.TypeProtobuf, Text: descriptor}))
	}
}

func TestLookupMovesOnlyToACloserVersion(t *testing.T) {
	c := subjects{New(), t}
	price := func(scale, more string) Schema {
		return avroRecord("R", `{"name":"a","type":{"type":"bytes","logicalType":"decimal","precision":9`+scale+`}`+more+`}`)
	}
	first := c.register("s", price("", `,"order":"ascending"`))
	require.Equal(t, first, c.lookup("s", price(`,"scale":0`, "")))
	repaired := c.register("s", price(`,"scale":0`, `,"order":"ascending"`))
	c.register("s", price("", `,"aliases":[]`))
	require.Equal(t, 3, c.Len())
	require.Equal(t, first, c.lookup("s", price("", "")))
	require.Equal(t, repaired, c.lookup("s", price(`,"scale":0`, "")))
}

func TestLookupSurvivesANewSpellingOfAnImportedFile(t *testing.T) {
	c := subjects{New(), t}
	const reprinted = "syntax = \"proto3\";\n\nmessage Money {\n  int64 a = 1;\n}\n"
	user := func(money int) Schema {
		return protoFile(`import "money"; message User { Money m = 1; }`, to("money", money))
	}
	order := func(user int) Schema {
		return protoFile(`import "user"; message Order { User u = 1; }`, to("user", user))
	}
	c.inherit("money", Schema{Type: sr.TypeProtobuf, Text: reprinted})
	userID := c.inherit("user", user(1))
	orderID := c.inherit("order", order(1))

	c.register("money", Schema{Type: sr.TypeProtobuf, Text: compiled(t, strings.Replace(reprinted, "1;", "1 [deprecated = true];", 1))})
	require.Equal(t, userID, c.lookup("user", user(2)))
	require.NotEqual(t, userID, c.register("user", user(2)))
	require.Equal(t, orderID, c.lookup("order", order(2)))

	c.register("money", protoFile(`message Money { int32 a = 1; }`))
	c.register("user", user(3))
	_, err := c.Lookup(t.Context(), "order", order(3), false)
	require.ErrorContains(t, err, "Schema not found", "the file has another meaning")
}

func TestInvalidSpellingAddsOneVersionAtMost(t *testing.T) {
	c := subjects{New(), t}
	invalid := func(number int) Schema { return protoFile(fmt.Sprintf(`enum E { A = %0*d; }`, number, 1)) }
	id := c.inherit("s", invalid(1))
	require.Equal(t, id, c.register("retries", invalid(2)))
	c.refuses("retries", invalid(2), "Invalid schema")
	require.Equal(t, id, c.lookup("retries", invalid(2)))

	c.register("valid", protoFile(`message M {}`))
	c.refuses("valid", protoFile(`message M {} /* message N {}`), "Invalid schema")
}

func TestCommentEndsAtCR(t *testing.T) {
	withCR, withLF := protoFile("message A {}\r// why\rmessage B {}\r"), protoFile("message A {}\n// why\nmessage B {}\n")
	c := subjects{New(), t}
	c.register("s", protoFile("message A {}"))
	_, err := c.Lookup(t.Context(), "s", withCR, false)
	require.ErrorContains(t, err, "Schema not found")
	id := c.register("s", withCR)
	require.Equal(t, withLF.Text, First(c.WithID(id)).Text)
	require.Equal(t, id, c.lookup("s", withCR))
	conflicts, err := c.Check(t.Context(), "s", Latest, withCR)
	require.NoError(t, err)
	require.Empty(t, conflicts)

	stored := c.inherit("old", withCR)
	require.Equal(t, stored, c.lookup("old", withCR))
	require.Equal(t, id, c.register("old", withCR))
	require.Equal(t, id, c.lookup("old", withCR))
}

func TestDescriptorKeepsValidationRules(t *testing.T) {
	meta := protoFile(`package confluent; import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; repeated Rule rules = 4; bool future = 99; } message Rule { string expr = 3; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }`)
	with := func(option string) Schema {
		s := protoFile(`import "confluent/meta.proto"; message M { int32 a = 1 [(confluent.field_meta) = {doc: "d" ` + option + `}]; }`)
		s.Text = compiledWith(t, s.Text, "confluent/meta.proto", meta.Text)
		return s
	}
	c, ruled := subjects{New(), t}, with(`rules: {expr: "this > 0"}`)
	old := c.register("s", with("")) // what 0.8.0 stored for both
	require.Equal(t, old, c.lookup("s", ruled))
	id := c.register("s", ruled)
	require.Contains(t, First(c.WithID(id)).Text, "this > 0")
	require.Equal(t, id, c.register("s", ruled))
	require.Equal(t, id, c.lookup("s", ruled))
	require.Equal(t, old, c.lookup("s", with("")))
	require.Equal(t, c.register("s", with("future: true")), c.register("s", with("future: true")), "a restart adds no version")
}

func TestDescriptorWithAnUndefinedOptionIsRefused(t *testing.T) {
	const options = `import "google/protobuf/descriptor.proto"; message R { %s } extend google.protobuf.FieldOptions { R r = 5000; %s }`
	c := subjects{New(), t}
	c.register("o", protoFile(fmt.Sprintf(options, "", "")))
	newer := protoFile(fmt.Sprintf(options, "int32 b = 2;", "bool pii = 5001;"))
	for option, reason := range map[string]string{"(pii) = true": "field 5001 of", "(r).b = 1": "field 2 of R"} {
		s := protoFile(`import "o.proto"; message M { int32 a = 1 [`+option+`]; }`, sr.SchemaReference{Name: "o.proto", Subject: "o", Version: 1})
		s.Text = compiledWith(t, s.Text, "o.proto", newer.Text)
		c.refuses("s", s, reason)
	}
}

func TestLatestVersionCanBeEditedDespiteOldConflicts(t *testing.T) {
	c := subjects{New(), t}
	c.Apply(0, Record{[]byte(`{"keytype":"CONFIG"}`), []byte(`{"compatibilityLevel":"BACKWARD_TRANSITIVE"}`)})
	c.inherit("s", Schema{Text: `"string"`}, Schema{Text: `"int"`})
	edited := Schema{Text: `{"type":"int","doc":"d"}`}
	require.Equal(t, edited.Text, First(c.WithID(c.register("s", edited))).Text)
	c.refuses("s", Schema{Text: `"long"`}, "incompatible")
}
