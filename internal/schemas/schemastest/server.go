package schemastest

import (
	"crypto/rand"
	"encoding/binary"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

// URLVar is the environment variable with the URL of a real registry for [Connect].
const URLVar = "KAFKA_GATEWAY_TEST_REGISTRY"

// Server is a registry in which a test registers its own schemas.
type Server struct {
	URL string
	// Prefix begins the names of the test's subjects, so that tests can share a registry.
	Prefix string
	client *sr.Client
}

// Connect returns the registry that URLVar names, or starts an empty fake one.
func Connect(t testing.TB) *Server {
	s := &Server{URL: os.Getenv(URLVar), Prefix: "test-" + rand.Text()[:8] + "-"}
	if s.URL == "" {
		fake := srfake.New()
		t.Cleanup(fake.Close)
		s.URL = fake.URL()
	}
	var err error
	s.client, err = sr.NewClient(sr.URLs(s.URL), sr.HTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}))
	require.NoError(t, err)
	return s
}

// Register adds a schema to the subject Prefix+name, and returns the prefix of its records.
func (s *Server) Register(t testing.TB, name string, schema sr.Schema) []byte {
	schema.References = slices.Clone(schema.References)
	for i := range schema.References {
		schema.References[i].Subject = s.Prefix + schema.References[i].Subject
	}
	id, err := s.client.RegisterSchema(t.Context(), s.Prefix+name, schema, -1, -1)
	require.NoError(t, err, name)
	return slices.Clip(binary.BigEndian.AppendUint32([]byte{0}, uint32(id))) // #nosec G115 -- IDs have 31 bits
}

// Seed registers the schemas of [Records] as Python did, and returns the records that have a
// prefix, with this registry's IDs.
func (s *Server) Seed(t testing.TB) map[string][]byte {
	f, records := load(t), map[string][]byte{}
	for i, schema := range f.Schemas {
		if schema.Type == sr.TypeJSON && len(schema.References) > 0 { // Karapace has no references for JSON Schema
			schema.Schema = sr.Schema{Type: sr.TypeJSON, Schema: strings.Replace(schema.Schema.Schema, `{"$ref": "money.json"}`, f.Schemas[i-1].Schema.Schema, 1)}
		}
		prefix := s.Register(t, schema.Subject, schema.Schema)
		for name, r := range f.Records {
			if r.Header == nil && int(binary.BigEndian.Uint32(r.Data[1:])) == schema.ID {
				records[name] = slices.Concat(prefix, r.Data[len(prefix):])
			}
		}
	}
	return records
}
