package deletetopics

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin/admintest"
)

// keeper is a backend that keeps the state of some topics.
type keeper struct {
	backend.Topics
	kept map[uuid.UUID]bool
}

func (k keeper) KeepsTopic(_ context.Context, id uuid.UUID) (bool, error) { return k.kept[id], nil }

func (k keeper) DiscardTopic(_ context.Context, id uuid.UUID, _ string) error {
	if !k.kept[id] {
		return backend.ErrUnknownTopic
	}
	delete(k.kept, id)
	return nil
}

func TestKeptStateIsDiscardedOnlyByItsNameAndWithTheClusterRight(t *testing.T) {
	t.Parallel()
	id := uuid.New()
	name, store := backend.KeptPrefix+id.String(), keeper{admintest.New(t), map[uuid.UUID]bool{id: true}}
	remove := func(access *handlertest.Access, topics ...kmsg.DeleteTopicsRequestTopic) []int16 {
		call := admintest.Call()
		call.Access = access
		resp, err := New(store, settings.Topics{DeleteEnable: true}).Handle(t.Context(), call, &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: 60_000, Topics: topics})
		require.NoError(t, err)
		return codes(resp)
	}
	admin, byName := handlertest.Allowing("delete:cluster"), kmsg.DeleteTopicsRequestTopic{Topic: &name}
	require.Equal(t, []int16{29}, remove(handlertest.Allowing("describe:topic:"+name, "delete:topic:"+name), byName))
	require.Equal(t, []int16{100, 3}, remove(admin, kmsg.DeleteTopicsRequestTopic{TopicID: id}, kmsg.DeleteTopicsRequestTopic{Topic: new("kept:orders")}))
	require.Equal(t, []int16{42}, remove(admin, byName, byName))
	require.True(t, store.kept[id])
	require.Equal(t, []int16{0}, remove(admin, byName))
	require.Equal(t, []int16{3}, remove(admin, byName))
}
