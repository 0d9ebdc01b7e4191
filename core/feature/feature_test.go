package feature_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/feature"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestList(t *testing.T) {
	a, z := feature.Feature{Name: "a", Max: 1}, feature.Feature{Name: "z", Max: 2, Level: 2}
	list, err := feature.List([]feature.Feature{z, a})
	require.NoError(t, err)
	require.Equal(t, []feature.Feature{a, feature.Metadata(), z}, list)

	_, err = feature.List([]feature.Feature{a, z, a})
	require.EqualError(t, err, `feature "a" is declared twice`)
	_, err = feature.List([]feature.Feature{{Name: "a", Max: 1, Level: 2}})
	require.EqualError(t, err, `feature "a": level 2 is outside the range 0 to 1`)
}
