package backend_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errClosed, errInner, errOuter = errors.New("closed"), errors.New("inner"), errors.New("outer")

type closed struct{ backend.Backend }

func (closed) ClusterID(context.Context) (string, error) { return "", errClosed }

type opaque struct{ backend.Backend }

type wrapper struct{ backend.Backend }

func (w wrapper) Unwrap() backend.Backend { return w.Backend }

type unhealthy struct {
	wrapper
	err error
}

func (u unhealthy) Healthy(context.Context) error { return u.err }

func TestCapabilitiesAreFoundThroughWrappers(t *testing.T) {
	inner := unhealthy{wrapper{closed{}}, errInner}
	for name, c := range map[string]struct {
		backend backend.Backend
		want    error
	}{
		"no capability":            {wrapper{closed{}}, errClosed},
		"no wrapper":               {inner, errInner},
		"two wrappers":             {wrapper{wrapper{inner}}, errInner},
		"the outermost one wins":   {wrapper{unhealthy{wrapper{inner}, errOuter}}, errOuter},
		"a wrapper without Unwrap": {wrapper{opaque{inner}}, errClosed},
	} {
		require.Equal(t, c.want, backend.Healthy(t.Context(), c.backend), name)
	}
	found, ok := backend.As[closed](wrapper{inner})
	require.True(t, ok, "a concrete type")
	require.Equal(t, closed{}, found)
	_, ok = backend.As[backend.Health](wrapper{})
	require.False(t, ok, "a wrapper of nothing")
}
