package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLayoutIsBalanced(t *testing.T) {
	ids := []int32{1, 2, 3}
	require.True(t, layout{2, ids, nil}.balancedAmong(ids))
	require.True(t, layout{2, ids, []int32{1, 2, 3, 1}}.balancedAmong(ids))
	for name, l := range map[string]layout{
		"uneven":             {2, ids, []int32{1, 2, 2, 1}},
		"no leader":          {2, ids, []int32{1, 2, 3, -1}},
		"stopped leader":     {2, ids, []int32{1, 2, 3, 4}},
		"stopped controller": {4, ids, []int32{1, 2, 3}},
		"not listed yet":     {2, ids[:2], nil},
	} {
		require.False(t, l.balancedAmong(ids), name)
	}
}

func TestScaleOutArguments(t *testing.T) {
	for want, args := range map[string][]string{
		"requires -iggy and -gateway": {"-iggy", "i"},
		"no such file":                {"-gateway", "g", "-iggy", t.TempDir() + "/absent"},
	} {
		require.ErrorContains(t, run(t.Context(), append([]string{scaleOutCommand}, args...)), want)
	}
}
