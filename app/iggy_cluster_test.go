package app

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestIggyAddressTakesSeveralSeeds(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"--iggy.address=a:1,b:2"},
		{"--iggy.address=tcp://a:1, iggy://b:2"},
		{"--config", write(t, "iggy:\n  address:\n    - a:1\n    - tcp://b:2")},
	} {
		got := execute(append([]string{"config", "--storage.backend=iggy"}, args...)...)
		require.Equal(t, exitOK, got.code, got.err)
		require.Regexp(t, `\niggy\.address +"a:1,b:2" `, got.out)
	}
	got := execute("config", "--storage.backend=iggy", "--iggy.address=a:1,b")
	require.Equal(t, exitFailed, got.code)
	require.Contains(t, got.err, "iggy.address: must be host:port")
}

func TestDoctorShowsTheNodesOfACluster(t *testing.T) {
	c := iggytest.FakeCluster(t)
	c.Nodes()[0].Kill()
	c.Leader()
	got := execute("doctor", "--listen=127.0.0.1:0", "--storage.backend=iggy", "--iggy.address="+c.Address(), "--iggy.password="+iggytest.Password)
	require.NotRegexp(t, `FAIL +iggy`, got.out)
	require.Contains(t, got.out, "2 of the Iggy cluster's 3 nodes are reachable")
}
