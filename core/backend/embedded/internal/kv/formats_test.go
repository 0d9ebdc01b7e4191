package kv

import (
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestPebbleFormatMustBeKnown(t *testing.T) {
	disk := disktest.New()
	disktest.CreateWith(t, disk, "/marker.format-version.000001.x", "")
	require.ErrorContains(t, checkPebbleFormat(disk, "/"), "invalid Pebble format marker")
	disk.Fail(errorfs.OpList, "", syscall.EIO)
	require.ErrorIs(t, checkPebbleFormat(disk, "/"), syscall.EIO)
}

func TestValueOfANewerReleaseIsNamed(t *testing.T) {
	partition := func(topic byte, index int32) schema.Partition {
		return schema.Partition{Partition: backend.Partition{Topic: uuid.UUID{topic}, Index: index}}
	}
	known, unknown := partition(1, 3), partition(2, 0)
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.SaveProcess(schema.Process{}))
		set := func(key []byte, value string) { require.NoError(t, b.Set(key, []byte(value), Buffered)) }
		set(schema.TopicKey(schema.KeyTopic, known.Topic), `{"name":"orders"}`)
		set(known.NumberKey(schema.KeyIndex, 5), "\x01")
		set(partition(1, 2).NumberKey(schema.KeyIndex, 5), "\x01")
		// Corrupt keys are left to their readers.
		require.NoError(t, b.checkValue(nil, []byte{9})) // not stored, as Pebble's own assertions refuse an empty key
		set(schema.PlainKey(schema.KeyIndex), "\x01")
		set(schema.PlainKey(schema.KeyEntry), "v9:")
		require.NoError(t, b.checkFormats())

		for _, c := range []struct {
			key         []byte
			value, want string
		}{
			{schema.TopicKey(schema.KeyTopic, unknown.Topic), "v9:", "topic " + unknown.Topic.String()},
			{schema.OffsetKey("billing", known.Partition), "\x09", `committed offset of group "billing"`},
			{schema.GroupStateKey("billing"), "\x09", `state of group "billing"`},
			{schema.PlainKey(schema.KeyEpoch), "\x09", "leader epoch"},
			{schema.EntryKey(format.KindQuota, "alice"), "v9:", `quota "alice"`},
			{known.Key(schema.KeyStart), "\x09", `log start offset of topic "orders", partition 3`},
			{known.NumberKey(schema.KeyIndex, 6), "\x09", `index entry of topic "orders", partition 3`},
			{schema.PlainKey(schema.KeyState), "\x09", "state of key 73"},
		} {
			set(c.key, c.value)
			err := b.checkFormats()
			require.ErrorIs(t, err, format.ErrNewer, c.want)
			require.Regexp(t, "^"+c.want+": written by", err.Error())
			require.NoError(t, b.Set(c.key, nil, Buffered))
		}

		set(known.NumberKey(schema.KeyIndex, 4), "\x09")
		require.NoError(t, b.checkFormats(), "a start reads only the last index entry of each partition")
	})
}

func TestUnreadableStoreIsNeitherEmptyNorChecked(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.Set([]byte("a"), []byte("first"), Buffered))
		require.NoError(t, b.SaveProcess(schema.Process{}))
		b.withUnreadableTables()
		require.ErrorIs(t, b.checkFormats(), syscall.EIO)
		require.ErrorIs(t, b.checkRange(nil, nil), syscall.EIO)
	})
}

func TestStoreOfAnEarlierReleaseGetsTheLatestLayout(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.Set(schema.PlainKey(schema.KeyFormat), []byte("1"), Buffered))
		require.NoError(t, b.Set(schema.PlainKey(schema.KeyLastingLayout), []byte("2"), Buffered))
		require.NoError(t, b.SaveProcess(schema.Process{}))
		require.NoError(t, b.Close())
		b.open(WriteUnsynced)
		for kind, want := range map[byte]string{schema.KeyFormat: "4", schema.KeyLastingLayout: ""} {
			value, err := b.Get(schema.PlainKey(kind))
			require.NoError(t, err)
			require.Equal(t, want, string(value))
		}
	})
}
