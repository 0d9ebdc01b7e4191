package rest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

// departed is a client that has left. It counts the bytes that were encoded for it.
type departed struct {
	http.ResponseWriter
	bytes int
}

func (d *departed) Write(p []byte) (int, error) {
	d.bytes += len(p)
	return 0, io.ErrClosedPipe
}

func TestListIsEncodedAsItIsRead(t *testing.T) {
	const size = 10_000
	r := newRegistry(t)
	for n := 1; n <= 3; n++ {
		r.inherit(t, fmt.Sprintf(`{"keytype":"SCHEMA","subject":"s","version":%d}`, n), fmt.Sprintf(`{"id":%d,"schema":%q}`, n, strings.Repeat("x", size)))
	}
	w := &departed{ResponseWriter: httptest.NewRecorder()}
	r.api.ServeHTTP(w, newRequest(t.Context(), "GET /schemas"))
	require.InDelta(t, size, w.bytes, size/10)
	require.Equal(t, http.Header{"Content-Type": {"application/vnd.schemaregistry.v1+json"}, "X-Content-Type-Options": {"nosniff"}}, w.Header())
}

// failingLog fails with err, or is empty.
type failingLog struct {
	store.Log
	err error
}

func (f failingLog) Extent(context.Context) (store.Extent, error) { return store.Extent{}, f.err }

func TestFailedStorageIsNeverNotFound(t *testing.T) {
	for code, err := range map[string]error{"50001": errors.New("damaged"), "50002": backend.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			for _, line := range []string{"GET /subjects", "GET /schemas/ids/1", `POST /subjects/s/versions {"schema":"\"int\""}`} {
				core, logs := observer.New(zap.WarnLevel)
				api := rest.New(store.New(failingLog{err: err}, nil, zap.NewNop()), zap.New(core))
				refused := httptest.NewRecorder()
				api.ServeHTTP(refused, newRequest(t.Context(), "PATCH /config"))
				require.Empty(t, refused.Header().Get("Connection"))
				require.Zero(t, logs.Len(), "a client's error is not logged")
				w := httptest.NewRecorder()
				api.ServeHTTP(w, newRequest(t.Context(), line))
				require.Contains(t, w.Body.String(), code, line)
				require.Equal(t, "close", w.Header().Get("Connection"))
				require.Equal(t, 1, logs.Len())
			}
		})
	}
}

func TestKnownIDNeedsNoStorage(t *testing.T) {
	r := newRegistry(t)
	r.inherit(t, `{"keytype":"SCHEMA","subject":"s","version":1}`, `{"id":1,"schema":"\"int\""}`)
	state := store.New(store.Topic{Backend: r.backend}, nil, zap.NewNop())
	r.api = rest.New(state, zap.NewNop())
	for range 2 {
		_, body := r.call("GET", "/schemas/ids/1/schema", "", "")
		require.Equal(t, `"int"`, body)
		require.NoError(t, state.Close(t.Context()))
	}
}

func TestBodiesShareABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := registry{api: rest.New(store.New(failingLog{}, nil, zap.NewNop()), zap.NewNop())}
		body, sender := io.Pipe()
		stall := func(length int64) {
			for range 16 {
				slow := newRequest(t.Context(), "PUT /config")
				slow.Body, slow.ContentLength = body, length
				go r.api.ServeHTTP(httptest.NewRecorder(), slow)
			}
			synctest.Wait()
		}
		lookUp := func() string {
			_, response := r.call("POST", "/subjects/s", "application/json", "{}")
			return response
		}
		stall(0)
		require.Contains(t, lookUp(), "40401")
		stall(-1) // of unknown length
		require.Contains(t, lookUp(), "50002")
		status, _ := r.call("GET", "/subjects", "", "{}")
		require.Equal(t, http.StatusOK, status)
		require.NoError(t, sender.Close())
		require.Contains(t, lookUp(), "40401")
	})
}

func TestBodyLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 2 * schemas.MaxBytes
		api := rest.New(store.New(failingLog{}, nil, zap.NewNop()), zap.NewNop())
		for size, want := range map[int]string{limit: "40401", limit + 1: "The request exceeds"} {
			w, request := httptest.NewRecorder(), newRequest(t.Context(), "POST /subjects/s {}"+strings.Repeat(" ", size-2))
			request.ContentLength = 1 << 40 // it must not wait for that much of the budget
			api.ServeHTTP(w, request)
			require.Contains(t, w.Body.String(), want)
		}
	})
}

func TestCanceledRequestIsNoFailure(t *testing.T) {
	r := newRegistry(t)
	r.inherit(t, `{"keytype":"SCHEMA","subject":"s","version":1}`, `{"id":1,"schemaType":"PROTOBUF","schema":"message M {}"}`)
	core, logs := observer.New(zap.WarnLevel)
	api := rest.New(store.New(store.Topic{Backend: r.backend}, nil, zap.NewNop()), zap.New(core))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, served := range []bool{true, false} {
		w, request := httptest.NewRecorder(), newRequest(ctx, "GET /schemas/ids/1/?format=serialized")
		api.ServeHTTP(w, request)
		require.Equal(t, served, w.Code == http.StatusOK)
		require.Equal(t, "/schemas/ids/1/", request.URL.Path, "the caller's request is unchanged")
		cancel()
	}
	require.Zero(t, logs.Len())
}

func TestOnlyProtobufIsSerialized(t *testing.T) {
	r := newRegistry(t)
	r.inherit(t, `{"keytype":"SCHEMA","subject":"s","version":1}`, `{"id":1,"schema":"\"Undefined\""}`)
	_, body := r.call("GET", "/schemas/ids/1/schema?format=serialized", "", "")
	require.Equal(t, `"Undefined"`, body)
}
