package oauthbearer

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPairsComeInAnyOrder(t *testing.T) {
	t.Parallel()
	_, token, err := parse("n,,\x01host=localhost\x01auth=Bearer a.b.c\x01port=9092\x01\x01")
	require.NoError(t, err)
	require.Equal(t, "a.b.c", token)
	_, _, err = parse("n,,\x01host=localhost\x01auth=Bearer a.b.c\x01auth=Bearer d.e.f\x01\x01")
	require.Error(t, err)
}
