package rest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type registry struct {
	backend backend.Backend // without the guard
	api     *rest.API
}

func newRegistry(t testing.TB) registry {
	b := embeddedtest.Open(t)
	topic := store.Topic{Backend: store.Guard(b, zap.NewNop())}
	return registry{b, rest.New(store.New(topic, topic, zap.NewNop()), zap.NewNop())}
}

func (r registry) call(method, path, contentType, body string) (int, string) {
	request, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	request.Header.Set("Content-Type", contentType)
	r.api.ServeHTTP(w, request)
	return w.Code, strings.TrimSpace(w.Body.String())
}

// inherit stores a record as another registry has.
func (r registry) inherit(t testing.TB, key, value string) {
	_, _ = r.backend.CreateTopic(t.Context(), backend.NewTopic{Name: store.TopicName, Partitions: 1, Overrides: map[string]string{"cleanup.policy": "compact"}})
	topic, err := r.backend.Topic(t.Context(), store.TopicName)
	require.NoError(t, err)
	batch := recordtest.New(recordtest.Record{Key: []byte(key), Value: []byte(value)}).Batch(t)
	require.NoError(t, r.backend.Append(t.Context(), []backend.Append{{Partition: backend.Partition{Topic: topic.ID}, Batch: batch}})[0].Err)
}

// TestScripts runs the files in testdata, each on a new registry. Their commands are:
//
//	requests  one line for each: method, path and body
//	inherit   one line for each record of another registry: key and value
//	records   prints the topic from the offset "from"
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, file string) {
		if strings.HasSuffix(file, "mutants.txt") {
			return
		}
		r := newRegistry(t)
		datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				first, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
				if d.Cmd == "inherit" {
					r.inherit(t, first, rest)
					continue
				}
				path, body, _ := strings.Cut(rest, " ")
				status, response := r.call(first, path, "application/json", body)
				fmt.Fprintln(&out, status, response)
			}
			if d.Cmd == "records" {
				var from int64
				d.ScanArgs(t, "from", &from)
				r.print(t, &out, from)
			}
			return out.String()
		})
	})
}

func (r registry) print(t *testing.T, out *strings.Builder, from int64) {
	topic := store.Topic{Backend: r.backend}
	at, err := topic.Extent(t.Context())
	require.NoError(t, err)
	batches, err := topic.Read(t.Context(), at.ID, from)
	for err == nil && len(batches) > 0 {
		var b record.Batch
		if b, batches, err = record.Parse(batches); err == nil {
			err = b.Read(t.Context(), 1<<20, func(r *record.Record) error {
				_, err := fmt.Fprintln(out, strings.TrimSpace(string(r.Key)+" "+strings.ReplaceAll(string(r.Value), at.ID.String(), "UUID")))
				return err
			})
		}
	}
	require.NoError(t, err)
}

func TestKarapaceTopic(t *testing.T) {
	dir, r := filepath.Join(schemastest.Verdicts(t), "karapace-topic"), newRegistry(t)
	records, err := os.ReadFile(filepath.Join(dir, "schemas-topic.jsonl"))
	require.NoError(t, err)
	for line := range bytes.Lines(records) {
		var record struct{ Key, Value string }
		require.NoError(t, json.Unmarshal(line, &record))
		r.inherit(t, record.Key, record.Value)
	}
	expected, err := os.ReadFile(filepath.Join(dir, "expected-schemas.json"))
	require.NoError(t, err)
	var want, got []schemas.Version
	require.NoError(t, json.Unmarshal(expected, &want))

	// Karapace's response to deleted=true lacks its soft-deleted versions, which Confluent's has.
	_, body := r.call("GET", "/schemas", "", "")
	require.NoError(t, json.Unmarshal([]byte(body), &got))
	require.ElementsMatch(t, want, got)
	for path, want := range map[string]string{
		"/schemas/ids/1/versions?deleted=true": `[{"subject":"copy-value","version":1},{"subject":"orders-value","version":1}]`,
		"/config":                              `"FULL"`, "/config/orders-value": `"NONE"`, "/config/copy-value": "40408", "/schemas/ids/6": "40403",
	} {
		_, body := r.call("GET", path, "", "")
		require.Contains(t, body, want, path)
	}
	_, body = r.call("POST", "/subjects/new/versions", "application/json", `{"schema":"\"long\""}`)
	require.Contains(t, body, `"id":1007`)
}

// failingWriter is a topic whose appends fail.
type failingWriter struct {
	store.Topic
	err error
}

func (w failingWriter) Append(context.Context, store.Extent, []catalog.Record) error { return w.err }

func TestOnlyARefusalGetsTheClosestVersion(t *testing.T) {
	r := newRegistry(t)
	r.call("POST", "/subjects/s/versions", "application/json", `{"schema":"\"int\""}`)
	topic := store.Topic{Backend: r.backend}
	for _, test := range []struct {
		writer store.Writer
		want   string
	}{
		{nil, `"id":1,`},
		{failingWriter{topic, store.ErrClosed}, `"error_code":50001`},
		{failingWriter{topic, os.ErrInvalid}, `"error_code":50001`},
	} {
		r.api = rest.New(store.New(topic, test.writer, zap.NewNop()), zap.NewNop())
		_, body := r.call("POST", "/subjects/s/versions", "application/json", `{"schema":"{\"type\":\"int\"}"}`)
		require.Contains(t, body, test.want)
	}
}

// In virtual time, parsing megabytes on a busy machine cannot exceed the timeout of a request.
func TestLimitsOfRequests(t *testing.T) { synctest.Test(t, testLimitsOfRequests) }

func testLimitsOfRequests(t *testing.T) {
	r := newRegistry(t)
	sized := func(n int) string {
		return `{"schema":"{\"type\":\"int\",\"doc\":\"` + strings.Repeat("x", n) + `\"}"}`
	}
	for _, c := range []struct{ contentType, body, want string }{
		{"text/plain", sized(1), `"error_code":415`},
		{"application/json", `{"schema":{"type":"int"}}`, "not valid: schema cannot be a JSON object"},
		{"text/x+json", sized(1), `"error_code":415`},
		{"application/x-www-form-urlencoded", sized(1), `"error_code":415`},
		{"application/octet-stream", `[]`, "not valid: the body cannot be a JSON array"},
		{"application/json", sized(5 << 20), "The request exceeds 4 MiB"},
		{"application/json", `{"references":[` + strings.Repeat("{},", 10_000) + `{}]}`, "more than 10000 JSON values"},
		{"application/json", sized(3 << 20), "exceed 2 MiB"},
		{"application/json", sized(3 << 19), "max.message.bytes"},
		{"application/vnd.schemaregistry.v1+json; charset=utf-8", sized(1 << 19), `"id":1`},
	} {
		_, body := r.call("POST", "/subjects/s/versions", c.contentType, c.body)
		require.Contains(t, body[:min(len(body), 300)], c.want)
	}
}

// GET returns the level as "compatibilityLevel", which PUT ignores, as in Confluent's API.
func TestConfigWithoutALevelShowsThePresentOne(t *testing.T) {
	_, body := newRegistry(t).call("PUT", "/config", "application/json", `{"compatibilityLevel":"NONE"}`)
	require.JSONEq(t, `{"compatibility":"BACKWARD"}`, body)
}

func FuzzRequestsAndRecords(f *testing.F) {
	f.Add(uint8(0), `{"schema":"\"int\""}`, `{"keytype":"SCHEMA","subject":"s","version":1}`, `{"id":1,"schema":"\"long\""}`)
	f.Add(uint8(1), `{"schema":"\"R\"","references":[{"name":"R","subject":"s","version":-1}]}`, `{"keytype":"SCHEMA","subject":"s","version":1}`,
		`{"id":1,"schema":"\"R\"","references":[{"name":"R","subject":"s","version":1}]}`)
	f.Add(uint8(3), `{"compatibility":"full"}`, `{"keytype":"CONFIG","subject":"s"}`, `null`)
	routes := []string{"POST /subjects/s/versions", "POST /subjects/s", "POST /compatibility/subjects/s/versions", "PUT /config/s", "PUT /mode/s", "DELETE /subjects/s"}
	f.Fuzz(func(t *testing.T, route uint8, body, key, value string) {
		r := newRegistry(t)
		r.inherit(t, key, value)
		method, path, _ := strings.Cut(routes[int(route)%len(routes)], " ")
		status, response := r.call(method, path, "application/json", body)
		require.Less(t, status, http.StatusInternalServerError, response)
		require.True(t, json.Valid([]byte(response)), response)
	})
}
