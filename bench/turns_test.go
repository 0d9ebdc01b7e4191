package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachServerGoesFirstEquallyOften(t *testing.T) {
	var targets []*target
	for range 5 {
		targets = append(targets, &target{})
		require.Equal(t, 1, fairRounds(1, targets))
		for requested := 2; requested <= 11; requested++ {
			rounds := fairRounds(requested, targets)
			require.GreaterOrEqual(t, rounds, requested)
			require.Less(t, rounds, requested+len(targets))

			first := map[*target]int{}
			for round := range rounds {
				first[inTurn(targets, round)[0]]++
			}
			for _, each := range targets {
				require.Equal(t, rounds, first[each]*len(targets))
			}
		}
	}
}
