package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestDeclaredConfigsAreStored(t *testing.T) {
	t.Parallel()
	f := newFakes(t, withBatches)
	f.deps.BatchByDefault = true
	f.Create("default", 1)
	declared := f.Create("declared", 1, topicconfig.Format, topicconfig.FormatBatch)
	stored, _ := f.Journal.Get(metastore.TopicKey(metastore.KeyFormat, declared.ID) + "d")
	require.Equal(t, `{"iggy.format":"batch"}`, string(stored), "version 1 of the stored format")

	f.Restart()
	for name, want := range map[string][]string{"default": {topicconfig.Format}, "declared": nil} {
		topic, err := f.find(name)
		require.NoError(t, err)
		require.Equal(t, want, topic.Undeclared, name)
		onMember, err := decodeDescription(topic.ID, encodeDescription(&Topic{Info: topic}, false), f.deps.Configs)
		require.NoError(t, err)
		require.Equal(t, want, onMember.Info.Undeclared, name)
	}
}
