//go:build synctests

package simulation

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// interruptedStore calls a function before each read.
type interruptedStore struct {
	backend.Backend
	before func() error
}

func (s interruptedStore) Unwrap() backend.Backend { return s.Backend }

func (s interruptedStore) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	if err := s.before(); err != nil {
		return nil, backend.Bounds{}, err
	}
	return s.Backend.Read(ctx, r)
}

func TestOracleReadsALogThatIsTrimmedMeanwhile(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		source := newReplicaScene(t, 1).source
		source.observe()
		store, whole := source.Backend(), source.history.of(fleetPlace).now
		p := backend.Partition{Topic: whole.id, Index: fleetPlace.index}

		trimmed, err := readLogState(t.Context(), interruptedStore{store, func() error {
			_, err := store.DeleteRecords(t.Context(), p, whole.records[1].offset)
			return err
		}}, p)
		require.NoError(t, err)
		require.Equal(t, whole.records[1:], trimmed.records)

		_, err = readLogState(t.Context(), interruptedStore{store, func() error { return backend.ErrOffsetOutOfRange }}, p)
		require.ErrorIs(t, err, backend.ErrOffsetOutOfRange, "no trim explains it")
	})
}
