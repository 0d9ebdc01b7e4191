package catalog

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// storedDescription is version 1, which every later release has to read.
const storedDescription = `{"name":"orders","partitions":3,"overrides":{"retention.ms":"1000"},"managed":true,"deleting":true,` +
	`"stream":"shop","topic":"o","number":7,"created":9,"expiry":1000000,"max_size":18446744073709551615,"segment_size":1024,"durability":2,"replicas":3}`

func TestStoredDescription(t *testing.T) {
	configs, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	id, overrides := uuid.New(), map[string]string{"retention.ms": "1000"}
	topic, err := decodeDescription(id, []byte(storedDescription), configs)
	require.NoError(t, err)
	require.Equal(t, backend.Topic{Name: "orders", ID: id, Partitions: 3, Overrides: overrides, Config: configs.Resolve(overrides)}, topic.Info)
	require.Equal(t, driver.Topic{Stream: "shop", Name: "o", Created: 9}, topic.At)
	require.Equal(t, metastore.Slot{Stream: "shop", Number: 7}, topic.Slot)
	require.Equal(t, driver.Retention{Expiry: 1_000_000, MaxSize: driver.Unlimited}, topic.Retention)
	require.Equal(t, storedDescription, string(encodeDescription(topic, topic.Deleting)))

	for value, want := range map[string]error{
		"v2:" + storedDescription: format.ErrNewer,
		storedDescription[:20]:    backend.ErrStorage,
		`{"partitions":-1}`:       backend.ErrStorage,
	} {
		_, err := decodeDescription(id, []byte(value), configs)
		require.ErrorIs(t, err, want, value)
	}
}
