package vsr

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/test/sdktest"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

func TestLoginOfAMappedNameIsRefused(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	// This is what a session gets if it asks for another user than its own.
	server.Inject(standintest.Fault{Code: wiretest.GetUser, Kind: standintest.Refuse, Status: uint32(ierror.UnauthorizedCode)})
	err := f.CheckPassword(t.Context(), iggytest.Username, iggytest.Password)
	require.ErrorIs(t, err, driver.ErrMappedUser)
	require.ErrorIs(t, err, driver.ErrWrongPassword)
	require.Equal(t, 3, server.Sessions(), "the session was logged out")

	server.Inject(standintest.Fault{Code: wiretest.GetUser, Kind: standintest.CutBefore})
	err = f.CheckPassword(t.Context(), iggytest.Username, iggytest.Password)
	require.ErrorIs(t, err, backend.ErrUnavailable, "it is unknown whose session that was")
}

func TestExternalAuthOfARealServer(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"decision": "allow", "username": "readers"}`)
	}))
	t.Cleanup(service.Close)
	server := iggytest.Real(t, iggytest.At(iggytest.V010), iggytest.Env("IGGY_EXTERNAL_AUTH_ENABLED", "true"), iggytest.Env("IGGY_EXTERNAL_AUTH_URL", service.URL))
	_, err := sdktest.Root(t, server).CreateUser(t.Context(), "readers", "secret", iggcon.Active, nil, nil)
	require.NoError(t, err)
	f := newFixture(t, server)
	require.NoError(t, f.CheckPassword(t.Context(), "readers", "secret"), "a user without permissions")
	require.ErrorIs(t, f.CheckPassword(t.Context(), "admin", "anything"), driver.ErrMappedUser)
}
