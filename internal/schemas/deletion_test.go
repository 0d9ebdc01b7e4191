package schemas

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestListedSchemaThatIsNotFound(t *testing.T) {
	// start returns a client of a registry that may list and may serve the schema 1, and a function that validates with it.
	start := func(t *testing.T, lists, serves *atomic.Bool) (*Registry, func() error) {
		local := new(Local)
		local.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body := `{"error_code":40403}`
			switch {
			case lists.Load() && strings.HasSuffix(r.URL.Path, "/1/versions"):
				body = `[{"subject":"orders-value","version":1}]`
			case serves.Load() && strings.HasSuffix(r.URL.Path, "/ids/1"):
				body = `{"schema":"\"long\""}`
			default:
				w.WriteHeader(http.StatusNotFound)
			}
			_, _ = io.WriteString(w, body)
		}))
		r := open(t, Settings{Local: local})
		return r, func() error { return validate(t, r, Origin{Topic: "orders"}, framed(1, 2), nil) }
	}
	requireRejected := func(t *testing.T, err error) {
		require.Error(t, err)
		require.NotErrorIs(t, err, ErrUnavailable)
	}

	t.Run("it was deleted after it had left the cache", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			var exists atomic.Bool
			exists.Store(true)
			r, check := start(t, &exists, &exists)
			require.NoError(t, check())
			r.cache.forget(schemaID{number: 1})
			exists.Store(false)
			requireRejected(t, check())
			require.ErrorContains(t, check(), "is not a version of subject orders-value")

			exists.Store(true) // an import restores it
			time.Sleep(recheckAfter)
			require.NoError(t, check())
		})
	})
	t.Run("a server lags", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			var lists, serves atomic.Bool
			lists.Store(true)
			_, check := start(t, &lists, &serves)
			require.ErrorIs(t, check(), ErrUnavailable)
			time.Sleep(maxLag - 2*recheckAfter)
			require.ErrorIs(t, check(), ErrUnavailable)
			serves.Store(true)
			time.Sleep(recheckAfter)
			require.NoError(t, check())
		})
	})
	t.Run("it was deleted before it was ever loaded", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			var lists, serves atomic.Bool
			lists.Store(true)
			_, check := start(t, &lists, &serves)
			require.ErrorIs(t, check(), ErrUnavailable)
			lists.Store(false)
			time.Sleep(maxLag)
			requireRejected(t, check())
			requireRejected(t, check())
		})
	})
}
