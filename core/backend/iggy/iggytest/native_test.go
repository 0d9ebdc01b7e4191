package iggytest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestNativeClientReplacesAnExpiredSession(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V010))
	native := iggytest.NewNative(server, nil)
	defer native.Close()
	require.NoError(t, native.CreateStream("first"))

	server.ExpireSessions()
	require.NoError(t, native.CreateStream("second"))
}
