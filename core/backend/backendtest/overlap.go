package backendtest

import (
	"sync"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

// overlappingAppends starts each append as soon as the one before it is queued, as the gateway
// does for the Produce requests of a connection.
func overlappingAppends(h *harness) {
	if !backend.ConcurrencyOf(h.Backend).Appends {
		h.Skip("the backend has not opted in to overlapping appends")
	}
	steps := []struct {
		producer int64
		sequence int32
		follows  bool
		at       int64
		err      error
	}{
		{7, 1, true, 0, backend.ErrOutOfOrderSequence}, // sequence 0 was refused above the store
		{7, 2, true, 0, backend.ErrOutOfOrderSequence},
		{7, 0, false, 0, nil},
		{7, 1, true, 1, nil},
		{8, 5, true, 0, backend.ErrOutOfOrderSequence},
		{8, 4, false, 2, nil},
		{8, 5, true, 3, nil},
		{7, 2, true, 4, nil},
	}
	p, results := h.log("t"), make([]backend.Appended, len(steps))
	var appends sync.WaitGroup
	for i, step := range steps {
		batch := backend.Append{Partition: p, Batch: from(step.producer, 0, step.sequence, 1).Batch(h), Follows: step.follows}
		next := make(chan struct{})
		queued := sync.OnceFunc(func() { close(next) })
		appends.Go(func() {
			defer queued()
			results[i] = h.Backend.Append(backend.WithQueued(h.Context(), queued), []backend.Append{batch})[0]
		})
		<-next
	}
	appends.Wait()
	for i, step := range steps {
		require.ErrorIs(h, results[i].Err, step.err, "step %d", i)
		if step.err == nil {
			require.Equal(h, step.at, results[i].BaseOffset, "step %d", i)
		}
	}
	require.Equal(h, backend.Bounds{End: 5}, h.bounds(p))
}
