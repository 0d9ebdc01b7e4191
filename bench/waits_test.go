package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestWaitsHasAFigureForEachOperation(t *testing.T) {
	gateway, err := newTarget("A", gatewaytest.Start(t), "", cli.Connection{})
	require.NoError(t, err)
	var figures []string
	require.NoError(t, waits(t.Context(), gateway, defaults(), func(figure, _ string, _ float64) { figures = append(figures, figure) }))
	require.Equal(t, []string{
		"franz-go: one record", "franz-go: first write", "franz-go: offset commit", "franz-go: rebalance",
		"franz-go: transaction with offsets", "franz-go: share job",
	}, figures)
}

func TestOutputOfAProgramMustHaveTimes(t *testing.T) {
	s := newSamples()
	require.NoError(t, s.parse("Java: b\t2.5\r\nJava: a\t1\nJava: b\t3E-1\n"))
	require.Equal(t, []string{"Java: b", "Java: a"}, s.names)
	require.Equal(t, []float64{2.5, 0.3}, s.ms["Java: b"])
	require.ErrorContains(t, s.parse("a warning\n"), "a line without a time")
}
