package kv

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// The checks in this file find metadata that a newer release of the gateway has
// written. They run while the metadata store, a Pebble database, is read-only, before
// recovery changes anything. They look only at format versions, such as the first
// byte of a value. Corrupt values are reported later, when they are decoded.

// checkPebbleFormat refuses files in a later Pebble format than the store writes.
func checkPebbleFormat(fs vfs.FS, dir string) error {
	marker, err := atomicfs.ReadMarker(fs, dir, "format-version")
	if err != nil || marker == "" {
		return err
	}
	version, err := strconv.Atoi(marker)
	if err != nil {
		return fmt.Errorf("invalid Pebble format marker %q", marker)
	}
	return format.Format{Name: "Pebble", Latest: int(pebbleFormat)}.CheckVersion(version)
}

// partitionValueNames names the values that belong to a partition and begin with a version byte.
var partitionValueNames = map[byte]string{
	schema.KeyState: "state", schema.KeyStart: "log start offset", schema.KeySegment: "segment", schema.KeyCompacted: "compacted segment",
	schema.KeyProducer: "producer state", schema.KeyIndex: "index entry", schema.KeyTransactions: "transaction index", schema.KeyAborted: "aborted transaction",
	schema.KeyFinished: "transactional producer", schema.KeyLostStart: "lost start",
}

// checkFormats checks the layout version, and then the format version of every value. Of the large
// offset index, it checks only a sample; see checkIndex.
func (m *DB) checkFormats() error {
	layout, err := m.Get(schema.PlainKey(schema.KeyFormat))
	if err != nil {
		return err
	}
	if layout == nil {
		return errEmpty
	}
	if err := schema.CheckLayout(layout); err != nil {
		return err
	}
	// Check the keys before the offset index, those after it, and then the index itself.
	return cmp.Or(m.checkRange(nil, schema.PlainKey(schema.KeyIndex)), m.checkRange(schema.PlainKey(schema.KeyIndex+1), nil), m.checkIndex())
}

// checkRange checks the format versions of the values in a range of keys, and returns the first error.
func (m *DB) checkRange(from, to []byte) error {
	var versionErr error
	err := m.ScanRange(from, to, func(key, value []byte) error {
		versionErr = m.checkValue(key, value)
		return versionErr
	})
	if versionErr != nil {
		return versionErr // ScanRange would present it as a storage error
	}
	return err
}

// checkIndex checks the last index entry of each partition, which is where a newer
// release would have appended. Reading the whole index would make the time to
// start grow with the size of the logs.
func (m *DB) checkIndex() error {
	it, err := m.db.NewIter(&pebble.IterOptions{LowerBound: schema.PlainKey(schema.KeyIndex), UpperBound: schema.PlainKey(schema.KeyIndex + 1)})
	if err != nil {
		return err
	}
	// Go backwards. Seeking to just before a partition's keys finds the previous one's last entry.
	for ok := it.Last(); ok && err == nil; {
		err = m.checkValue(it.Key(), it.Value())
		partitionPrefix := slices.Clone(it.Key()[:min(len(it.Key()), schema.PartitionKeySize)])
		ok = it.SeekLT(partitionPrefix)
	}
	return errors.Join(err, it.Close())
}

// checkValue checks the format version of one value. The error says which value is too new.
func (m *DB) checkValue(key, value []byte) error {
	if len(key) == 0 {
		return nil
	}
	switch kind := key[0]; kind {
	case schema.KeyTopic:
		if err := format.EmbeddedTopic.Check(value); err != nil {
			return fmt.Errorf("%s: %w", m.describeTopic(key), err)
		}
	case schema.KeyOffset:
		if err := format.Offset.Check(value); err != nil {
			group, _, _ := schema.SplitOffset(key)
			return fmt.Errorf("committed offset of group %q: %w", group, err)
		}
	case schema.KeyGroup:
		if err := format.EmbeddedValue.Check(value); err != nil {
			return fmt.Errorf("state of group %q: %w", key[1:], err)
		}
	case schema.KeyEpoch:
		if err := format.EmbeddedValue.Check(value); err != nil {
			return fmt.Errorf("leader epoch: %w", err)
		}
	case schema.KeyEntry:
		if kind, name, ok := schema.SplitEntry(key); ok {
			return format.CheckEntry(kind, name, value)
		}
	case schema.KeyState, schema.KeyStart, schema.KeySegment, schema.KeyCompacted, schema.KeyProducer, schema.KeyIndex, schema.KeyTransactions, schema.KeyFinished, schema.KeyAborted, schema.KeyLostStart:
		if err := format.EmbeddedValue.Check(value); err != nil {
			return fmt.Errorf("%s of %s: %w", partitionValueNames[kind], m.describeTopic(key), err)
		}
	}
	return nil
}

// describeTopic names the topic, and the partition if any, that a key belongs to.
func (m *DB) describeTopic(key []byte) string {
	if len(key) < schema.TopicKeySize {
		return fmt.Sprintf("key %x", key)
	}
	id := uuid.UUID(key[1:schema.TopicKeySize])
	text := "topic " + id.String()
	value, _ := m.Get(schema.TopicKey(schema.KeyTopic, id))
	if topic, err := schema.DecodeTopic(value); err == nil {
		text = fmt.Sprintf("topic %q", topic.Name)
	}
	if len(key) >= schema.PartitionKeySize {
		_, index := schema.SplitPartition(key)
		text += fmt.Sprintf(", partition %d", index)
	}
	return text
}
