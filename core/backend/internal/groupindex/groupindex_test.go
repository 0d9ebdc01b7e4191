package groupindex

import (
	"fmt"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestIndexIsScannedOnceUntilItHasDoubled(t *testing.T) {
	var x Index
	scans, topic, other := 0, uuid.UUID{}, uuid.UUID{1}
	readersOf := func(id uuid.UUID) []string {
		groups, err := x.Of(id, func(found func(uuid.UUID, string)) error {
			scans++
			found(topic, "stored")
			x.Committed("during the scan", []backend.Commit{{}})
			return nil
		})
		require.NoError(t, err)
		return groups
	}
	x.Committed("unbuilt", []backend.Commit{{}})
	require.Nil(t, x.byTopic)
	require.ElementsMatch(t, []string{"stored", "during the scan"}, readersOf(topic))
	for i := range 2 + slack {
		x.Committed(fmt.Sprint(i), []backend.Commit{{Partition: backend.Partition{Topic: other}}})
	}
	require.Len(t, readersOf(other), 2+slack)
	require.Equal(t, 1, scans)

	x.Committed("one more", []backend.Commit{{}})
	require.Empty(t, readersOf(other))
	require.Len(t, readersOf(topic), 2, "the limit of the dropped index does not end the new scan")
	require.Equal(t, 2, scans)
	x.Forget(topic)
	require.Empty(t, readersOf(topic))
	require.Zero(t, x.size)
}
