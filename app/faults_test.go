package app

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFaultsAreNotForProduction(t *testing.T) {
	t.Parallel()
	l, err := load("", nil, map[string]string{"faults": "true"})
	require.NoError(t, err)
	report := l.checklist(l.setup(nil), nil, nil)[:1]
	require.False(t, report.Healthy())
	require.Equal(t, "fault injection is on (flag --faults)", report[0].Text)
}
