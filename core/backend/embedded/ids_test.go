package embedded_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

// A running producer takes its ID along to a restored backup, or to another cluster.
func TestProducerIDsDifferBetweenStores(t *testing.T) {
	t.Parallel()
	seen := map[int64]bool{}
	draw := func(b backend.Backend) {
		for range 100 {
			id, err := b.NewProducerID(t.Context())
			require.NoError(t, err)
			require.GreaterOrEqual(t, id, int64(1<<62), "Kafka and earlier releases assign the lower IDs")
			require.False(t, seen[id], id)
			seen[id] = true
		}
	}
	running, restore := newBox(t, nil, withoutSync()).backup()
	draw(running)
	draw(restore())
	draw(restore())
	draw(newBox(t, nil, withoutSync()).store)
}
