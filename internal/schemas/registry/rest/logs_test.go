package rest_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

func newObservedRegistry(t *testing.T) (registry, *observer.ObservedLogs) {
	r := newRegistry(t)
	core, logs := observer.New(zap.InfoLevel)
	topic := store.Topic{Backend: store.Guard(r.backend, zap.NewNop())}
	r.api = rest.New(store.New(topic, topic, zap.NewNop()), zap.New(core))
	return r, logs
}

func TestSpellingThatIsNotKeptIsLoggedOnce(t *testing.T) {
	r, logs := newObservedRegistry(t)
	register := func(body string) string {
		status, response := r.call("POST", "/subjects/s/versions", "application/json", body)
		require.Equal(t, http.StatusOK, status, response)
		return response
	}
	register(`{"schema":"\"int\""}`)
	register(`{"schema":"\"long\""}`)
	register(`{"schema":"\"int\""}`)
	require.Zero(t, logs.Len(), "nothing was lost")

	for range 3 {
		require.Contains(t, register(`{"schema":"{\"type\":\"int\"}"}`), `"version":1,"id":1,`)
	}
	require.Equal(t, 1, logs.Len())
	require.Regexp(t, `first run "schemas check": if that passes, soft-delete .* if it fails, or .* IMPORT .*, keep`, logs.All()[0].Message)
	require.Equal(t, map[string]any{"subject": "s", "version": int64(1), "id": int64(1)}, logs.All()[0].ContextMap())
}

func TestAmbiguousSchemaIsLoggedWhenItIsAdded(t *testing.T) {
	r, logs := newObservedRegistry(t)
	register := func(subject, schema, references string) {
		status, response := r.call("POST", "/subjects/"+subject+"/versions", "application/json", fmt.Sprintf(`{"schema":%q,"references":[%s]}`, schema, references))
		require.Equal(t, http.StatusOK, status, response)
	}
	register("unit", `{"type":"enum","name":"Unit","symbols":["B"]}`, "")
	register("unit", `{"type":"enum","name":"Unit","symbols":["A","B"]}`, "")
	register("list", `{"type":"array","items":"Unit"}`, `{"name":"Unit","subject":"unit","version":1}`)
	require.Zero(t, logs.Len())
	for range 2 {
		register("s", `"Unit"`, `{"name":"List","subject":"list","version":1},{"name":"Unit","subject":"unit","version":2}`)
	}
	require.Equal(t, 1, logs.Len())
	require.Equal(t, zap.WarnLevel, logs.All()[0].Level)
	require.Regexp(t, "of Unit, Java uses version 1 of subject unit, Python uses version 2 .*; move all references to one version", logs.All()[0].ContextMap()["reason"])
}

func TestApicurioClientsLearnWhatToUse(t *testing.T) {
	r, logs := newObservedRegistry(t)
	_, body := r.call("GET", "/unknown", "", "")
	require.NotContains(t, body, "Apicurio")
	require.Zero(t, logs.Len())

	for _, path := range []string{
		"/apis/registry/v2/groups/default/artifacts", "/apis/registry/v3/ids/contentIds/1", "/apis/ccompat/v7/subjects",
		"/groups/default/artifacts", "/ids/globalIds/1", "/search/versions",
	} {
		status, body := r.call("POST", path, "application/json", "{}")
		require.Equal(t, http.StatusNotFound, status, path)
		require.Contains(t, body, `"error_code":404,"message":"HTTP 404 Not Found: this registry speaks only Confluent's API`, path)
	}
	require.NotZero(t, logs.FilterMessageSnippet("speaks only Confluent's API").Len())
}
