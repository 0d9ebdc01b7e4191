package main

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarmupRoundsRunFirstAndAreNotReported(t *testing.T) {
	for name, tc := range map[string]struct {
		warmup int
		cold   bool
		order  string
		a, b   []float64
	}{
		"default":  {warmup: defaults().warmup, order: "ABABBA", a: []float64{3, 6}, b: []float64{4, 5}},
		"two":      {warmup: 2, order: "ABABABBA", a: []float64{5, 8}, b: []float64{6, 7}},
		"disabled": {warmup: 0, order: "ABBA", a: []float64{1, 4}, b: []float64{2, 3}},
		"cold":     {warmup: 2, cold: true, order: "ABBA", a: []float64{1, 4}, b: []float64{2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			var order strings.Builder
			m := measurement{name: "count", cold: tc.cold, run: func(_ context.Context, on *target, _ options, put sink) error {
				order.WriteString(on.name)
				put("calls", "", float64(order.Len()))
				return nil
			}}
			rep := newReport([]*target{{name: "A"}, {name: "B"}}, 2)
			require.NoError(t, m.runRounds(t.Context(), options{rounds: 2, warmup: tc.warmup}, rep, io.Discard))
			require.Equal(t, tc.order, order.String())
			require.Equal(t, map[string][]float64{"A": tc.a, "B": tc.b}, rep.rows()[0].Values)
		})
	}
}

func TestWarmupErrorStopsTheRun(t *testing.T) {
	m := measurement{name: "count", run: func(context.Context, *target, options, sink) error { return errors.New("refused") }}
	err := m.runRounds(t.Context(), defaults(), newReport([]*target{{name: "A", shown: "server"}}, 1), io.Discard)
	require.EqualError(t, err, "count against server, warm-up 1: refused")
}

func TestMemoryAndStartupAreMeasuredCold(t *testing.T) {
	var cold []string
	for _, m := range measurements() {
		if m.cold {
			cold = append(cold, m.name)
		}
	}
	require.Equal(t, []string{"idle", "startup"}, cold)
}

func TestDefaultRunSkipsMeasurementsThatNeedSetup(t *testing.T) {
	chosen, err := choose("")
	require.NoError(t, err)
	var got []string
	for _, m := range chosen {
		got = append(got, m.name)
	}
	require.Equal(t, []string{"throughput", "latency", "idle"}, got)
}

func TestNegativeWarmupIsRejected(t *testing.T) {
	require.EqualError(t, run(t.Context(), []string{"-warmup", "-1", "127.0.0.1:1"}), "-warmup must not be negative")
}
