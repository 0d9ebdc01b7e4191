package backend_test

import (
	"context"
	"errors"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
)

var errClosed, errUnhealthy = errors.New("closed"), errors.New("unhealthy")

// basic has the offsets from 2 to 5 in every partition.
type basic struct{ backend.Basic }

func (basic) ClusterID(context.Context) (string, error) { return "", errClosed }

func (basic) Bounds(context.Context, backend.Partition) (backend.Bounds, error) {
	return backend.Bounds{Start: 2, End: 5}, nil
}

func TestCompleteAddsDefaults(t *testing.T) {
	b, ctx, p := backend.Complete(basic{}), t.Context(), backend.Partition{}
	require.False(t, b.Transactional())
	_, err := b.GuardAppend(ctx, backend.TransactionalWrite{})
	require.ErrorIs(t, err, errors.ErrUnsupported)
	require.Equal(t, []error{errors.ErrUnsupported}, b.WriteMarkers(ctx, make([]backend.Marker, 1)))
	stable, err := b.Stable(ctx, p)
	require.NoError(t, err)
	require.Equal(t, backend.Stable{Bounds: backend.Bounds{Start: 2, End: 5}, LastStable: 5}, stable)

	require.Zero(t, b.LeaderEpoch(p.Topic))
	for offset, want := range map[int64]error{1: backend.ErrOffsetOutOfRange, 2: nil, 5: nil, 6: backend.ErrOffsetOutOfRange} {
		_, err := b.EpochAt(ctx, p, offset)
		require.Equal(t, want, err, offset)
	}
	for epoch, want := range map[int32]backend.EpochEnd{-1: {Epoch: -1, Offset: 2}, 0: {Offset: 5}, 1: {Offset: 5}} {
		end, err := b.EpochEnd(ctx, p, epoch)
		require.NoError(t, err)
		require.Equal(t, want, end)
	}

	require.NoError(t, b.AdmitOffsets(ctx, "g", nil))
	require.ErrorIs(t, b.Healthy(ctx), errClosed)
	require.Zero(t, backend.ConcurrencyOf(b))
	require.Same(t, b, backend.Complete(b))
}

// capable has everything that Complete looks for.
type capable struct {
	basic
	backend.Transactions
	backend.LeaderEpochs
}

func (capable) LeaderEpoch(uuid.UUID) int32   { return 7 }
func (capable) Healthy(context.Context) error { return errUnhealthy }

func (capable) AdmitOffsets(context.Context, string, []backend.Commit) error {
	return backend.ErrTooLarge
}

func (capable) Stable(context.Context, backend.Partition) (backend.Stable, error) {
	return backend.Stable{LastStable: 3}, nil
}

func (capable) Concurrency(backend.Logs) backend.Concurrency { return backend.Concurrency{Reads: 4} }

func TestCompleteKeepsTheStoresOwnMethods(t *testing.T) {
	b, ctx := backend.Complete(capable{}), t.Context()
	require.True(t, b.Transactional())
	stable, err := b.Stable(ctx, backend.Partition{})
	require.NoError(t, err)
	require.EqualValues(t, 3, stable.LastStable)
	require.EqualValues(t, 7, b.LeaderEpoch(uuid.Nil))
	require.ErrorIs(t, b.AdmitOffsets(ctx, "g", nil), backend.ErrTooLarge)
	require.ErrorIs(t, b.Healthy(ctx), errUnhealthy)
	require.Equal(t, 4, backend.ConcurrencyOf(b).Reads)
	require.Zero(t, backend.ConcurrencyOf(opaque{b}))
	_, found := backend.As[capable](b)
	require.True(t, found)
}

// forwarding passes only the methods of Basic on to the backend that it wraps.
type forwarding struct {
	backend.Basic
	inner backend.Backend
}

func (f forwarding) Unwrap() backend.Backend { return f.inner }

func TestCompleteKeepsTheMethodsOfAWrappedBackend(t *testing.T) {
	inner, ctx := backend.Complete(capable{}), t.Context()
	b := backend.Complete(forwarding{inner, inner})
	require.True(t, b.Transactional())
	stable, err := b.Stable(ctx, backend.Partition{})
	require.NoError(t, err)
	require.EqualValues(t, 3, stable.LastStable, "read_committed consumers would get undecided records")
	require.EqualValues(t, 7, b.LeaderEpoch(uuid.Nil))
	require.ErrorIs(t, b.AdmitOffsets(ctx, "g", nil), backend.ErrTooLarge)
	require.ErrorIs(t, b.Healthy(ctx), errUnhealthy)

	plain := backend.Complete(basic{})
	require.False(t, backend.Complete(forwarding{plain, plain}).Transactional())
}

func TestCompletedStoreConforms(t *testing.T) {
	backendtest.Conform(t, func(t testing.TB) backendtest.Setup {
		return backendtest.Setup{Backend: backend.Complete(struct{ backend.Basic }{embeddedtest.Open(t)}), Verbatim: true}
	})
}
