package schemas_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

func parse(t testing.TB, format sr.SchemaType, text string, references ...schemas.Reference) *schemas.Definition {
	t.Helper()
	d, err := schemas.Parse(format, text, references)
	require.NoError(t, err, text)
	return d
}

func readVerdicts(t *testing.T, name string, into any) {
	content, err := os.ReadFile(filepath.Join(schemastest.Verdicts(t), name))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(content, into))
}

func TestVerdictsOfJavaAvro(t *testing.T) {
	var matrix struct {
		Schemas  []json.RawMessage
		Readable []string
	}
	readVerdicts(t, "avro-java/matrix.json", &matrix)
	require.NotEmpty(t, matrix.Schemas)
	for r, reader := range matrix.Schemas {
		for w, writer := range matrix.Schemas {
			err := parse(t, sr.TypeAvro, string(reader)).Reads(parse(t, sr.TypeAvro, string(writer)))
			assert.Equal(t, matrix.Readable[r][w] == '1', err == nil, "%s reads %s: %v", reader, writer, err)
		}
	}
}

func TestVerdictsOfAxonOps(t *testing.T) {
	var verdicts []struct {
		Description, Level, Schema string
		Type                       sr.SchemaType
		Earlier                    []string
		Compatible                 bool
	}
	readVerdicts(t, "axonops/verdicts.json", &verdicts)
	require.NotEmpty(t, verdicts)
	for _, v := range verdicts {
		level, transitive := strings.CutSuffix(v.Level, "_TRANSITIVE")
		if !transitive {
			v.Earlier = v.Earlier[len(v.Earlier)-1:]
		}
		var conflicts []error
		for _, text := range v.Earlier {
			old, updated := parse(t, v.Type, text), parse(t, v.Type, v.Schema)
			require.NoError(t, updated.Flaw)
			if err := updated.Reads(old); err != nil && (level == "BACKWARD" || level == "FULL") {
				conflicts = append(conflicts, err)
			}
			if err := old.Reads(updated); err != nil && (level == "FORWARD" || level == "FULL") {
				conflicts = append(conflicts, err)
			}
		}
		assert.Equal(t, v.Compatible, conflicts == nil, "%s: %v", v.Description, conflicts)
	}
}

// apicurioDiffers has the cases in which Apicurio's verdict is not ours, with the reason.
var apicurioDiffers = map[string]string{
	"Enum 4 is backward":                     "an empty enum is not a valid schema",
	"Const is none":                          "neither schema allows any document",
	"String: contentEncoding 2 is backward":  annotation,
	"String: contentEncoding 3 is none":      annotation,
	"String: contentMediaType 2 is backward": annotation,
	"String: contentMediaType 3 is none":     annotation,
	"Complex: anyOf 1 is backward":           "both schemas allow every document",
	"Complex: oneOf to anyOf is backward":    overlap,
	"Complex: oneOf 1 is backward":           overlap,
}

const (
	annotation = "the keyword only annotates"
	overlap    = "oneOf counts as anyOf"
)

func TestVerdictsOfApicurio(t *testing.T) {
	for name, format := range map[string]sr.SchemaType{"avro": sr.TypeAvro, "jsonschema": sr.TypeJSON} {
		var file struct {
			Tests []struct {
				ID, Compatibility string
				Original, Updated json.RawMessage
			}
		}
		readVerdicts(t, "apicurio/"+name+"-compatibility-test-data.json", &file)
		require.NotEmpty(t, file.Tests)
		for _, v := range file.Tests {
			got := "invalid"
			old, oldErr := schemas.Parse(format, string(v.Original), nil)
			if updated, err := schemas.Parse(format, string(v.Updated), nil); oldErr == nil && err == nil {
				backward, forward := updated.Reads(old), old.Reads(updated)
				got = map[[2]bool]string{{true, true}: "both", {true, false}: "backward", {false, true}: "forward", {}: "none"}[[2]bool{backward == nil, forward == nil}]
			}
			assert.Equal(t, apicurioDiffers[v.ID+" is "+v.Compatibility] == "", got == v.Compatibility, "%s: we have %s, and Apicurio has %s", v.ID, got, v.Compatibility)
		}
	}
}
