package jsondoc

import (
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
)

const draft4, draft7 = `"$schema":"http://json-schema.org/draft-04/schema#",`, `"$schema":"http://json-schema.org/draft-07/schema#",`

func TestEachCopyOfARepeatedIDApplies(t *testing.T) {
	for _, text := range []string{
		`{"properties":{"a":{"$id":"/f","type":"string"},"default":{"$id":"f#","type":"boolean"}}}`,
		`{"properties":{"a":{"$id":"urn:f","type":"string"},"default":{"$id":"urn:f","type":"boolean"}}}`,
		`{` + draft4 + `"properties":{"a":{"id":"/f","type":"string"},"default":{"id":"/f","type":"boolean"}}}`,
		`{` + draft7 + `"properties":{"a":{"$id":"#f","type":"string"},"default":{"$id":"#f","type":"boolean"}}}`,
		`{"properties":{"a":{"$id":"/f","allOf":[{"$id":"g","type":"string"}]},"default":{"$id":"/f","allOf":[{"$id":"g","type":"boolean"}]}}}`,
		`{"$id":"/f","$defs":{"s":{"type":"string"}},"properties":{"a":{"$ref":"#/$defs/s"},"default":{"$id":"/f","type":"boolean"}}}`,
		`{"$defs":{"b":{"$id":"/d/b","type":"boolean"}},"properties":{"a":{"$id":"/d/f","type":"string"},"default":{"$id":"/d/f","$ref":"b"}}}`,
	} {
		s := compile(t, text)
		require.NoError(t, s.Validate(t.Context(), map[string]any{"a": "x", "default": true}), text)
		require.Error(t, s.Validate(t.Context(), map[string]any{"a": true}), text)
		require.Error(t, s.Validate(t.Context(), map[string]any{"default": "x"}), text)
	}
	require.NoError(t, compile(t, `{"$id":"/f","const":{"$id":"/f"}}`).Validate(t.Context(), map[string]any{"$id": "/f"}), "data stays unchanged")
}

func TestUnambiguousIDsApply(t *testing.T) {
	const urn, url = `"$id":"urn:example:root",`, `"$id":"https://example.com/r",`
	for _, text := range []string{
		draft7 + urn + `"properties":{"a":{"$id":"A","type":"string"},"b":{"$id":"B","type":"string"}}`,
		draft7 + urn + `"properties":{"a":{"$id":"A","type":"string"},"b":{"$id":"A","type":"string"}}`,
		draft7 + urn + `"properties":{"a":{"$id":"A","type":"string"},"b":{"$ref":"A"}}`,
		urn + `"properties":{"a":{"$id":"A","$ref":"#/$defs/s","$defs":{"s":{"type":"string"}}},"b":{"$ref":"A#/$defs/s"}}`,
		draft7 + urn + `"properties":{"a":{"$id":"urn:example:root#s","type":"string"},"b":{"$ref":"#s"}}`,
		draft7 + url + `"properties":{"a":{"$id":"https://example.com/r#s","type":"string"},"b":{"$ref":"#s"}}`,
		draft7 + url + `"properties":{"a":{"$id":"r#s","type":"string"},"b":{"$ref":"https://example.com/r#s"}}`,
		draft7 + url + `"properties":{"a":{"$id":"r#/properties/a","allOf":[{"$ref":"#/properties/b"}]},"b":{"type":"string"}}`,
		url + `"properties":{"a":{"$id":"r#/properties/a","type":"string"},"b":{"$ref":"#/properties/a"}}`,
		url + `"properties":{"a":{"$id":"r#s","type":"string"},"b":{"type":"string"}}`,
	} {
		s := compile(t, "{"+text+"}")
		require.NoError(t, s.Validate(t.Context(), map[string]any{"a": "x", "b": "y"}), text)
		require.Error(t, s.Validate(t.Context(), map[string]any{"a": true}), text)
		require.Error(t, s.Validate(t.Context(), map[string]any{"b": true}), text)
	}
}

func TestAReferenceToARepeatedIDIsRefused(t *testing.T) {
	for _, text := range []string{
		`{"allOf":[{"$id":"/f"},{"$id":"/f"},{"$ref":"f"}]}`,
		`{"allOf":[{"$id":"/f"},{"$id":"/f","items":{"$ref":"#"}}]}`,
		`{` + draft7 + `"allOf":[{"$id":"#f"},{"$id":"#f"},{"$ref":"#f"}]}`,
		`{` + draft7 + `"$id":"/r","allOf":[{"$id":"/r#f"},{"$id":"#f"},{"$ref":"#f"}]}`,
		`{"$id":"urn:r","allOf":[{"$id":"f"},{"$id":"f"},{"$ref":"f"}]}`,
	} {
		_, err := Compile("test:///schema", documents(text), func(*jsonschema.Compiler) {})
		require.ErrorContains(t, err, "duplicate", text)
	}
}

// files serves documents by their URLs.
type files map[string]string

func (f files) Load(url string) (any, error) { return Parse([]byte(f[url])) }

func TestReferenceToAnotherDocumentNeverMeansTheRoot(t *testing.T) {
	compile := func(text string) (*Schema, error) {
		loader := files{"test:///d/schema": "{" + text + "}", "test:///d/s.json": `{"type":"string"}`, "https://example.com/s.json": `{"type":"string"}`}
		return Compile("test:///d/schema", NewDocuments(loader, 64<<20), func(*jsonschema.Compiler) {})
	}
	const urn = `"$id":"urn:example:root",`
	for _, text := range []string{urn + `"items":{"$ref":"s.json"}`, draft7 + urn + `"items":{"$ref":"s.json"}`, urn + `"$ref":"s.json"`} {
		_, err := compile(text)
		require.ErrorContains(t, err, "urn:///s.json", text)
	}
	for _, text := range []string{ // here, the URN is not the base
		draft7 + urn + `"$ref":"#/definitions/a","definitions":{"a":{"items":{"$ref":"s.json"}}}`,
		draft7 + `"items":{` + urn + `"$ref":"s.json"}`,
		urn + `"items":{"$id":"https://example.com/item","$ref":"s.json"}`,
	} {
		s, err := compile(text)
		require.NoError(t, err, text)
		require.NoError(t, s.Validate(t.Context(), []any{"x"}), text)
		require.Error(t, s.Validate(t.Context(), []any{true}), text)
	}
}
