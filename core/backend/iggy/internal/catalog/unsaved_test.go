package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

func TestOnlyAMarkedTopicRefusesAcksAll(t *testing.T) {
	t.Parallel()
	f := newFakes(t)
	id := f.Create("orders", 1).ID
	buffered := f.cache.get(id).Listing
	buffered.Durability = driver.DurabilityBuffered

	topic, err := f.buildTopic(buffered, id)
	require.NoError(t, err)
	require.Empty(t, topic.Info.Unsaved, "an earlier release has served it")

	marker := journal.Change{Key: metastore.TopicKey(metastore.KeyFormat, id) + "u", Value: []byte{1}}
	require.Equal(t, marker, metastore.SetUnsaved(id), "version 1 of the stored format")
	require.NoError(t, f.deps.Meta.Commit(t.Context(), []journal.Change{marker}))
	f.Restart()
	topic, err = f.buildTopic(buffered, id)
	require.NoError(t, err)
	require.Equal(t, unsavedReason("orders"), topic.Info.Unsaved)

	description := encodeDescription(topic, false)
	require.Contains(t, string(description), `"unsaved":true`, "version 1 of the stored format")
	onMember, err := decodeDescription(id, description, f.deps.Configs)
	require.NoError(t, err)
	require.Equal(t, unsavedReason("orders"), onMember.Info.Unsaved)
}
