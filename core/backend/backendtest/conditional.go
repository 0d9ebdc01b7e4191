package backendtest

import (
	"errors"
	"sync"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/storage"
)

// conditionalAppends races writers for each offset. Exactly one may win.
func conditionalAppends(h *harness) {
	appendAt := storage.ConditionalAppenderOf(h.Backend)
	if appendAt == nil {
		h.Skip("this backend has no conditional appends")
	}
	p := h.log("t")
	at := func(end int64) storage.ConditionalAppend {
		return storage.ConditionalAppend{Partition: p, Batch: recordtest.Values("a", "b").Batch(h), End: end}
	}
	err := appendAt(h.Context(), at(1))
	if errors.Is(err, errors.ErrUnsupported) {
		h.Skip(err)
	}
	require.ErrorIs(h, err, backend.ErrOffsetOutOfRange)
	for end := int64(0); end < 6; end += 2 {
		var writers sync.WaitGroup
		errs, stored := make([]error, 4), 0
		for i := range errs {
			a := at(end)
			writers.Go(func() { errs[i] = appendAt(h.Context(), a) })
		}
		writers.Wait()
		for _, err := range errs {
			if err == nil {
				stored++
			} else {
				require.ErrorIs(h, err, backend.ErrOffsetOutOfRange)
			}
		}
		require.Equal(h, 1, stored)
	}
	h.store(p, recordtest.Values("c"))
	require.ErrorIs(h, appendAt(h.Context(), at(6)), backend.ErrOffsetOutOfRange)
	require.Len(h, h.readAll(p), 7)
}
