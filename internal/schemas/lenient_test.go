package schemas

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/protobuf"
)

// These tests have schemas that Confluent's registry accepts, although their format's own tools do not.

// table is a schema as Confluent's converter prints it.
func table(pkg, scope, columns string) string {
	return fmt.Sprintf("syntax = \"proto3\";\npackage %s;\n\nmessage Envelope {\n  %sValue after = 1;\n\n  message Value {\n    %s\n  }\n}\n", pkg, scope, columns)
}

func TestPackagesThatOnlyConfluentAccepts(t *testing.T) {
	const id = "string id = 1;"
	for _, pkg := range []string{"my-db.public.orders", "db.2024.order-lines", "1st", "a--b-"} {
		t.Run(pkg, func(t *testing.T) {
			text := table(pkg, "", id)
			d := define(t, sr.TypeProtobuf, text)
			require.NoError(t, d.Flaw)
			require.Equal(t, text, d.Text)
			for _, scope := range []string{"." + pkg + ".Envelope.", pkg + ".Envelope."} {
				require.Equal(t, d.Fingerprint, define(t, sr.TypeProtobuf, "// c\n"+table(pkg, scope, id)).Fingerprint)
			}

			served := protobuf.DecodeDescriptor(d.Serialized())
			require.Equal(t, pkg, served.GetPackage())
			require.Equal(t, "."+pkg+".Envelope.Value", served.GetMessageType()[0].GetField()[0].GetTypeName())
			require.Contains(t, define(t, sr.TypeProtobuf, d.Serialized()).Text, "package "+pkg+";")
			require.True(t, Identify(sr.TypeProtobuf, d.Serialized(), nil).SameContent(Identify(sr.TypeProtobuf, text, nil)))
			require.Equal(t, OutlineOf(sr.TypeProtobuf, text), OutlineOf(sr.TypeProtobuf, d.Serialized()))

			require.NoError(t, define(t, sr.TypeProtobuf, table(pkg, "", id+" string note = 2;")).Reads(d))
			require.ErrorContains(t, define(t, sr.TypeProtobuf, table(pkg, "", "int32 id = 1;")).Reads(d), pkg+".Envelope.after.id")
			valid := table("_"+strings.NewReplacer("-", "_", ".", "._").Replace(pkg), "", id)
			require.ErrorContains(t, define(t, sr.TypeProtobuf, valid).Reads(d), fmt.Sprintf("and %q for the writer", pkg))
			_, err := Parse(sr.TypeProtobuf, table(pkg, "", id+id), nil)
			require.ErrorContains(t, err, pkg+".Envelope.Value.id")

			c, err := newCompiled(sr.Schema{Type: sr.TypeProtobuf, Schema: text}, nil)
			require.NoError(t, err)
			payload := []byte("\x00\n\x03\n\x01a")
			require.NoError(t, c.Validate(t.Context(), payload))
			require.Equal(t, []string{pkg + ".Envelope"}, c.Names(payload))
			require.ErrorContains(t, c.Validate(t.Context(), []byte("\x00\x08\x01")), pkg+".Envelope.after is not encoded")
			decoded, err := c.Decode(append(payload, 0x10, 1))
			require.NoError(t, err)
			require.Equal(t, pkg+".Envelope", decoded.Name)
			require.ErrorContains(t, decoded.Incomplete, pkg+".Envelope does not define it")
			encode, err := c.Encoder(decoded.Name)
			require.NoError(t, err)
			again, err := encode(nil, decoded.JSON)
			require.NoError(t, err)
			require.Equal(t, payload, again)
		})
	}
	require.Equal(t, Different, Identify(sr.TypeProtobuf, table("my-db", "", id), nil).Likeness(Identify(sr.TypeProtobuf, table("my_db", "", id), nil)))
}

func TestNamesFromAnImportedPackageWithAHyphen(t *testing.T) {
	references := []Reference{{Name: "m", Text: `package my-db; message Money { optional int32 cents = 1; extensions 9; } extend Money { optional int32 tax = 9; }`}}
	const text = `import "m"; import "google/protobuf/any.proto"; message Order { optional my-db.Money total = 1; optional google.protobuf.Any extra = 2;
		optional double rate = 3 [default = 1.e-2]; optional double cap = 4 [default = -1.e2]; optional string note = 5 [default = "my-db.Money"]; }`
	descriptor, err := base64.StdEncoding.DecodeString(define(t, sr.TypeProtobuf, text, references...).Serialized())
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(string(descriptor), "my-db.Money"))

	c, err := newCompiled(sr.Schema{Type: sr.TypeProtobuf, Schema: text}, references)
	require.NoError(t, err)
	encode, err := c.Encoder("")
	require.NoError(t, err)
	const value = `{"total":{"cents":1,"[my-db.tax]":2},"extra":{"@type":"type.googleapis.com/my-db.Money","cents":3}}`
	payload, err := encode(nil, []byte(value))
	require.NoError(t, err)
	decoded, err := c.Decode(payload)
	require.NoError(t, err)
	require.Equal(t, value, string(decoded.JSON))

	for _, invalid := range []string{`package my-db; message my-table {}`, `package my..db;`, `package my-db; message M { optional int32 a-b = 1; }`} {
		_, err := Parse(sr.TypeProtobuf, invalid, nil)
		require.Error(t, err, invalid)
	}
}

func TestJSONSchemasWithHarmlessFlaws(t *testing.T) {
	const draft4, draft2020 = `"$schema":"http://json-schema.org/draft-04/schema#",`, `"$schema":"https://json-schema.org/draft/2020-12/schema",`
	const integer = `"properties":{"n":{"type":"integer"}}`
	references := []Reference{
		{Name: "flawed.json", Text: `{"$schema":"urn:own","type":["integer","integer"],"examples":1}`},
		{Name: "https://example.com/meta", Text: `{` + draft2020 + `"type":"object"}`},
		{Name: "https://example.com/self", Text: `{"$schema":"https://example.com/self#"}`},
	}
	for _, c := range []struct{ keywords, valid, invalid string }{
		{`"$schema":"https://example.com/self-describing/1-0-0#",` + integer, `{"n":1}`, `{"n":"x"}`},
		{`"$schema":"https://example.com/self",` + integer, `{"n":1}`, `{"n":"x"}`},
		{`"$schema":"","properties":{"n":{"$schema":"%","const":1}}`, `{"n":1}`, `{"n":2}`},
		{`"$schema":"http://json-schema.org/2019-09/schema#","unevaluatedProperties":false,` + integer, `{"other":1}`, `{"n":"x"}`},
		{draft4 + `"required":[],` + integer, `{}`, `{"n":"x"}`},
		{`"required":["n","n"]`, `{"n":1}`, `{}`},
		{`"enum":[1,10,1e1,1.0,0,-0,0.1,{"a":1,"b":[2]},{"b":[2.0],"a":1},"1"]`, `0.1`, `-1`},
		{`"enum":[9007199254740992.0,9007199254740993.0,9007199254740993]`, `9007199254740993`, `9007199254740994`},
		{`"examples":{"n":1},"items":{"examples":true,"not":{"examples":null,"type":"string"}}`, `[1]`, `["x"]`},
		{`"$ref":"flawed.json"`, `1`, `"x"`},
		{`"$ref":"#/components/a","components":{"a":{"required":["n","n"],"examples":"x"}}`, `{"n":1}`, `{}`},

		// These have no flaw, and must keep their meaning.
		{`"$schema":"https://example.com/meta","unevaluatedProperties":false`, `{}`, `{"other":1}`},
		{`"$schema":"http://json-schema.org/schema#","unevaluatedProperties":false`, `{}`, `{"other":1}`},
		{`"const":{"$schema":"x","required":[],"enum":[1,1],"examples":1}`, `{"$schema":"x","required":[],"enum":[1,1],"examples":1}`, `{}`},
		{`"properties":{"examples":{"type":"integer"}}`, `{"examples":1}`, `{"examples":"x"}`},
		{`"$ref":"#/components/examples","components":{"examples":{"type":"integer"}}`, `1`, `"x"`},
		{draft4 + `"$ref":"#/examples/a","examples":{"a":{"type":"integer"}}`, `1`, `"x"`},
	} {
		text := "{" + c.keywords + "}"
		d := define(t, sr.TypeJSON, text, references...)
		require.Equal(t, text, d.Text)
		require.NoError(t, d.Reads(define(t, sr.TypeJSON, text, references...)), text)
		schema, err := newCompiled(sr.Schema{Type: sr.TypeJSON, Schema: text}, references)
		require.NoError(t, err)
		require.NoError(t, schema.Validate(t.Context(), []byte(c.valid)), text)
		require.Error(t, schema.Validate(t.Context(), []byte(c.invalid)), text)
	}
	for _, text := range []string{`{"required":"n"}`, `{"required":[1,1]}`, `{"$schema":7}`, `{"type":["text","text"]}`} {
		_, err := Parse(sr.TypeJSON, text, nil)
		require.Error(t, err, text)
	}
}

func TestRelativeReferenceUnderAURN(t *testing.T) {
	for _, draft := range []string{``, `"$schema":"https://json-schema.org/draft/2020-12/schema",`} {
		schema := sr.Schema{Type: sr.TypeJSON, Schema: `{` + draft + `"$id":"urn:shop:order","properties":{"total":{"$ref":"money.json"},"next":{"$ref":"#"}}}`}
		references := []Reference{{Name: "money.json", Text: `{"type":"integer"}`}}
		define(t, sr.TypeJSON, schema.Schema, references...)
		c, err := newCompiled(schema, references)
		require.NoError(t, err)
		require.NoError(t, c.Validate(t.Context(), []byte(`{"total":1,"next":{"total":2}}`)))
		require.ErrorContains(t, c.Validate(t.Context(), []byte(`{"total":"x"}`)), "want integer")
		require.ErrorContains(t, c.Validate(t.Context(), []byte(`{"next":{"total":"x"}}`)), "want integer")

		_, err = Parse(sr.TypeJSON, schema.Schema, nil)
		require.ErrorContains(t, err, "no such reference, and none is downloaded")
		dangling, err := newCompiled(schema, nil)
		require.NoError(t, err)
		_, err = dangling.Decode([]byte(`{"total":1}`))
		require.NoError(t, err, "stored records stay readable")
	}
}
