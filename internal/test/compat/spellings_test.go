package compat_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
)

func avroField(attributes string) sr.Schema { return avroRecord("R", `{"name": "f", `+attributes+`}`) }

// spellings has pairs of schemas for which release 0.8.0 stores only the first, and returns its ID for both.
// An application that has the second one must keep finding that ID.
var spellings = []struct {
	subject       string
	first, second sr.Schema
}{
	{"digits", avroField(`"type": "double", "default": 1.50`), avroField(`"type": "double", "default": 1.5`)},
	{"fraction", avroField(`"type": ["long", "null"], "default": 0.0`), avroField(`"type": ["long", "null"], "default": 0`)},
	{"quotes", avroField(`"type": "double", "default": "0.0"`), avroField(`"type": "double", "default": 0.0`)},
	{
		"scale",
		avroField(`"type": {"type": "bytes", "logicalType": "decimal", "precision": 9}`),
		avroField(`"type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 0}`),
	},
	{
		"field-order",
		sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message M { int32 a = 1; int32 b = 2; }`},
		sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message M { int32 b = 2; int32 a = 1; }`},
	},
	{
		"json-digits",
		sr.Schema{Type: sr.TypeJSON, Schema: `{"type": "number", "maximum": 10.0}`},
		sr.Schema{Type: sr.TypeJSON, Schema: `{"type": "number", "maximum": 10}`},
	},
}

// recordSpellings records a registry in which both schemas of each pair were registered.
func recordSpellings(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	r := serveRegistry(t, p, dir)
	for _, pair := range spellings {
		r.register(pair.subject, pair.first)
		r.register(pair.subject, pair.second)
	}
	r.stop(t)
	zipDir(t, dir, filepath.Join(fixture, dataFile))
	writeFile(t, filepath.Join(fixture, expectedFile), observeSpellings(t, p, fixture))
}

// observeSpellings describes what a look-up of each schema finds.
func observeSpellings(t *testing.T, p program, fixture string) string {
	r := serveRegistry(t, p, openEmbedded(t, fixture))
	var described strings.Builder
	for _, pair := range spellings {
		for _, schema := range []sr.Schema{pair.first, pair.second} {
			found, err := r.api.LookupSchema(t.Context(), pair.subject, schema)
			require.NoError(t, err, schema.Schema)
			stored, err := r.api.SchemaByID(t.Context(), found.ID)
			require.NoError(t, err)
			fmt.Fprintf(&described, "%s version=%d id=%d %q\n", pair.subject, found.Version, found.ID, stored.Schema)
		}
	}
	return described.String()
}

func TestSpellingsKeepTheirIDs(t *testing.T) {
	t.Parallel()
	eachRecording(t, "registry-spellings", func(t *testing.T, fixture string) {
		require.Equal(t, readFile(t, fixture, expectedFile), observeSpellings(t, current(), fixture))
	})
}
