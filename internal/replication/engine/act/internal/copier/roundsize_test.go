package copier

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRoundSizeFollowsTheLink(t *testing.T) {
	size := newRoundSize(maxRoundBytes)
	size.adapt(size.bytes, 200*time.Millisecond)
	require.Equal(t, maxRoundBytes, size.bytes, "a fast but distant link")
	size.adapt(0, time.Second)
	require.Equal(t, maxRoundBytes, size.bytes, "an idle source")
	size.adapt(size.bytes, 5*time.Second)
	require.Equal(t, maxRoundBytes, size.bytes, "a slow disk")
	size.adapt(3_000_000, 100*time.Second)
	require.Equal(t, 240_000, size.bytes, "a slow link")
	size.adapt(0, time.Minute)
	require.Equal(t, minRoundBytes, size.bytes, "an outage")

	limited := newRoundSize(1024)
	limited.adapt(0, time.Minute)
	require.Equal(t, 1024, limited.bytes)
}
