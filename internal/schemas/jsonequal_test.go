package schemas

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/internal/schemas/internal/jsonschema"
)

const draft2020 = `{"$schema":"https://json-schema.org/draft/2020-12/schema",`

func TestEqualPartsAreCompatible(t *testing.T) {
	for _, frame := range []string{
		draft2020 + `"properties":{"id":?},"oneOf":[{"properties":{"a":true}},{"required":["b"]}],"unevaluatedProperties":false}`,
		draft2020 + `"prefixItems":[?],"anyOf":[{"prefixItems":[true,true]}],"unevaluatedItems":false}`,
		draft2020 + `"$dynamicAnchor":"node","properties":{"id":?,"a/b c":{"$dynamicRef":"#node"}}}`,
		`{"$schema":"https://json-schema.org/draft/2019-09/schema","$recursiveAnchor":true,"properties":{"id":?,"next":{"$recursiveRef":"#"}}}`,
		`{"properties":{"id":?},"patternProperties":{"^(?!id$)":{"type":"null"}},"additionalProperties":false}`,
	} {
		with := func(part string) *Definition { return define(t, sr.TypeJSON, strings.Replace(frame, "?", part, 1)) }
		old, wider := with(`{"type":"integer"}`), with(`{"type":"number"}`)
		assert.NoError(t, with(`{"type":"integer","description":"d"}`).Reads(old), frame)
		assert.NoError(t, wider.Reads(old), frame)
		assert.Error(t, old.Reads(wider), frame)
	}
}

// The list is the same text in both schemas, but an anchor that nothing names decides on its items.
func TestEqualDynamicReferenceWithAnotherTarget(t *testing.T) {
	listOf := func(item string) *Definition {
		return define(t, sr.TypeJSON, draft2020+`"$ref":"list.json","$defs":{"item":{"$dynamicAnchor":"item",`+item+`}}}`,
			Reference{Name: "list.json", Text: draft2020 + `"items":{"$dynamicRef":"#item"},"$defs":{"any":{"$dynamicAnchor":"item"}}}`})
	}
	require.NoError(t, listOf(`"type":"string","title":"t"`).Reads(listOf(`"type":"string"`)))
	require.Error(t, listOf(`"type":"integer"`).Reads(listOf(`"type":"string"`)))
}

// Two schemas share most keywords. The validator of records is the oracle.
func TestEqualPartsHideNoConflict(t *testing.T) {
	keywords := rapid.SampledFrom([]string{
		`"unevaluatedProperties":false`, `"unevaluatedProperties":{"type":"integer"}`, `"unevaluatedItems":false`, `"additionalProperties":false`,
		`"properties":{"a":true}`, `"properties":{"a":{"type":"string"},"b":true}`, `"properties":{"a":{"$dynamicRef":"#n"}}`, `"type":"object"`,
		`"anyOf":[{"properties":{"b":{"const":1}}},{"required":["a"]}]`, `"anyOf":[{"prefixItems":[true]}]`, `"prefixItems":[true,true]`, `"items":true`,
		`"patternProperties":{"^(?!a)":{"type":"integer"}}`, `"patternProperties":{"^(?!a)":true}`, `"contains":{"const":1}`, `"not":{"required":["b"]}`,
	})
	documents := strings.Fields(`1 {} {"a":1} {"a":"x"} {"b":1} {"b":"x"} {"c":"x"} {"a":"x","b":2} {"a":{"b":"x"}} {"a":[1]} [] [1] [2] [1,2] [1,1,1] [1,2,3]`)
	rapid.Check(t, func(t *rapid.T) {
		shared := draft2020 + `"$dynamicAnchor":"n",` + strings.Join(rapid.SliceOfN(keywords, 1, 4).Draw(t, "shared"), ",")
		reader, writer := shared+","+keywords.Draw(t, "reader")+"}", shared+","+keywords.Draw(t, "writer")+"}"
		require.NoError(t, define(t, sr.TypeJSON, shared+`,"description":"d"}`).Reads(define(t, sr.TypeJSON, shared+"}")))
		if define(t, sr.TypeJSON, reader).Reads(define(t, sr.TypeJSON, writer)) != nil {
			return
		}
		r, w := jsonschema.NewCodec(reader, nil), jsonschema.NewCodec(writer, nil)
		for _, document := range documents {
			if w.Validate(t.Context(), []byte(document)) == nil {
				require.NoError(t, r.Validate(t.Context(), []byte(document)), "%s reads %s, but not %s", reader, writer, document)
			}
		}
	})
}
