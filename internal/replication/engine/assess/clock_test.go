package assess

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/wallclock"
)

func TestTimeKeepsItsAgeWhenTheClockIsSetBack(t *testing.T) {
	past := time.Now()
	require.Equal(t, past, CorrectTime(past, past.Add(time.Minute)))
	now := wallclock.Step(t, past.Add(time.Minute), -8*time.Hour)
	require.Equal(t, now.Unix()-60, CorrectTime(past, now).Unix())
	require.Zero(t, CorrectTime(past.Round(0), now), "a stored time has no monotonic reading")
	require.Zero(t, CorrectTime(time.Time{}, now))
}
