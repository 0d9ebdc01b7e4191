package schemas

import (
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/avro"
	"github.com/iggykafka/gateway/internal/schemas/internal/jsonschema"
	"github.com/iggykafka/gateway/internal/schemas/internal/protobuf"
)

// Outline is a hash of the names in a schema. Schemas with the same meaning have the same outline, and others rarely
// do. So a registry indexes its schemas by outline, and a look-up has to parse only a few. The hash has a random seed,
// so it must not be stored or sent to another process.
type Outline uint64

// OutlineOf takes one quick pass over a text, which need not be valid.
func OutlineOf(format sr.SchemaType, text string) Outline {
	switch format {
	case sr.TypeAvro:
		return Outline(avro.Outline(text))
	case sr.TypeProtobuf:
		return Outline(protobuf.Outline(text))
	}
	return Outline(jsonschema.Outline(text))
}
