package embedded_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
)

func TestCollisionIsRefusedUntilEverySuchTopicIsDeleted(t *testing.T) {
	s := embeddedtest.Open(t)
	create := func(name string, refuseCollision bool) (backend.Topic, error) {
		return s.CreateTopic(t.Context(), backend.NewTopic{Name: name, Partitions: 1, RefuseCollision: refuseCollision})
	}
	first, err := create("a.b.c", true)
	require.NoError(t, err)
	second, err := create("a.b_c", false)
	require.NoError(t, err)
	_, err = create("a.b.c", true)
	require.ErrorIs(t, err, backend.ErrTopicExists)

	for _, existing := range []backend.Topic{first, second} {
		_, err = create("a_b_c", true)
		require.ErrorIs(t, err, backend.ErrTopicCollides)
		require.NoError(t, s.DeleteTopic(t.Context(), existing.ID))
	}
	_, err = create("a_b_c", true)
	require.NoError(t, err)
}
