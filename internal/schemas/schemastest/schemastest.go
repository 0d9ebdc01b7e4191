// Package schemastest provides records that confluent-kafka's Python serializers wrote, and a
// fake registry with their schemas. testdata/generate.py writes the fixtures.
package schemastest

import (
	_ "embed"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

var (
	//go:embed testdata/fixtures.json
	fixturesJSON []byte
	//go:embed testdata/order.proto
	orderProto string
	//go:embed testdata/common.proto
	commonProto string
)

// Record is a key or value, and the header that identifies its schema if it has no prefix.
type Record struct{ Data, Header []byte }

type fixtures struct {
	Schemas []sr.SubjectSchema
	Records map[string]Record
}

func load(t testing.TB) (f fixtures) {
	require.NoError(t, json.Unmarshal(fixturesJSON, &f))
	return f
}

// Records returns the records by name.
func Records(t testing.TB) map[string]Record { return load(t).Records }

// Registry starts a registry that returns Protobuf schemas as text, as Confluent's does.
func Registry(t testing.TB, opts ...srfake.Option) *srfake.Registry {
	return start(t, map[string]string{"protobuf-value": orderProto, "common.proto": commonProto}, opts)
}

// VerbatimRegistry starts a registry that returns Protobuf schemas as they were registered, in base64.
func VerbatimRegistry(t testing.TB) *srfake.Registry { return start(t, nil, nil) }

func start(t testing.TB, texts map[string]string, opts []srfake.Option) *srfake.Registry {
	registry := srfake.New(opts...)
	t.Cleanup(registry.Close)
	paths := map[string]string{}
	for _, s := range load(t).Schemas {
		if text, ok := texts[s.Subject]; ok {
			s.Schema.Schema = text
		}
		registry.SeedSchema(s.Subject, s.Version, s.ID, s.Schema)
		seeded, _ := registry.GetSchema(s.Subject, s.Version)
		paths["/schemas/guids/"+s.GUID] = "/schemas/guids/" + seeded.GUID
	}
	registry.Intercept(func(_ http.ResponseWriter, r *http.Request) bool { // the fake assigns its own GUIDs
		if path, ok := paths[r.URL.Path]; ok {
			r.URL.Path = path
		}
		return false
	})
	return registry
}
