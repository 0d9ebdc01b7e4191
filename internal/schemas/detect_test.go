package schemas_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/schemas"
)

func TestDetectType(t *testing.T) {
	for want, texts := range map[string][]string{
		"AVRO": {` "int"`, `["null","Other"]`, `{"type": "record", "title": "T"}`, `{"type":"array","items":"string"}`, `{"type":"string","logicalType":"uuid"}`},
		"JSON": {`{"type" : "object"}`, `{"$ref":"a.json"}`, `{"type":"string","enum":["a"]}`, `{"type":"array","items":{"type":"number"}}`},
		"":     {"", "{", "{}", `{"type":"string"}`, `{"type":"array","items":{"type":"boolean"}}`, "message M {}"},
	} {
		for _, text := range texts {
			got := ""
			if format, ok := schemas.DetectType(text); ok {
				got = format.String()
			}
			require.Equal(t, want, got, text)
		}
	}
}
