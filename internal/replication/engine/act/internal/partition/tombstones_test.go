package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/wallclock"
)

func TestBacklogAgesByBothClocks(t *testing.T) {
	began := time.Now()
	backlog := backlogAge{readableAfter: began}
	require.True(t, backlog.isYoungerThan(time.Hour, began.Add(time.Minute)))
	afterSleep := wallclock.Step(t, began, 2*time.Hour)
	require.False(t, backlog.isYoungerThan(time.Hour, afterSleep))
	setBack := wallclock.Step(t, began.Add(2*time.Hour), -2*time.Hour)
	require.False(t, backlog.isYoungerThan(time.Hour, setBack))
}
