package recordage_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/topics/recordage"
)

func TestExpired(t *testing.T) {
	t.Parallel()
	const week = recordage.Week
	for name, c := range map[string]struct {
		retention, sinceTimestamp, sinceWrite int64
		want                                  bool
	}{
		"unlimited":                         {-1, 9 * week, 9 * week, false},
		"a timestamp at the limit":          {10, 10, 9 * week, false},
		"a backfill under a week":           {week - 1, week, 0, true},
		"a backfill in its week":            {week, 9 * week, week, false},
		"a backfill after its week":         {week, 9 * week, week + 1, true},
		"a longer retention adds no weeks":  {4 * week, 9 * week, week + 1, true},
		"a longer retention keeps the week": {4 * week, 9 * week, week, false},
	} {
		require.Equal(t, c.want, recordage.Expired(c.retention, c.sinceTimestamp, c.sinceWrite), name)
	}
}
