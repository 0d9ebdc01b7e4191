package main

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFixedRateDecidesTheNumberOfOperations(t *testing.T) {
	var calls [3]atomic.Int64
	o := operation{perStep: 1, rate: 1500}
	for i := range calls {
		o.steps = append(o.steps, func() error {
			calls[i].Add(1)
			return nil
		})
	}
	count, err := o.repeat(t.Context(), 4*time.Millisecond)
	require.NoError(t, err)
	require.EqualValues(t, 30, count)

	var total int64
	for i := range calls {
		require.Positive(t, calls[i].Load(), "every client takes part")
		total += calls[i].Load()
	}
	require.Equal(t, count, total)
}

func TestFailedStepEndsARoundAtAFixedRate(t *testing.T) {
	refused := errors.New("refused")
	o := operation{perStep: 1, rate: 1500, steps: []step{func() error { return refused }}}
	_, err := o.repeat(t.Context(), time.Hour)
	require.ErrorIs(t, err, refused)
}
