package embedded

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

	"github.com/iggykafka/gateway/internal/common/format"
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

// The layout version says which kinds of keys, values and file names a store may contain. It is
// raised only when the store first uses a newer feature, so that earlier releases can open the
// store for as long as possible.
const (
	layoutFirst = 1
	// layoutCompacted is for a store that compaction has written to. Earlier
	// releases would report its compacted segments as missing.
	layoutCompacted = 2
	// layoutTransactions is for a store with transactional records. Releases before it
	// would serve aborted records as committed.
	layoutTransactions = 3
	// layoutSharedLog is for a store whose shared write-ahead log may have records, which earlier
	// releases would miss. Unlike the others, it does not last: keyLastingLayout has the version that
	// returns once the log is empty and out of use.
	layoutSharedLog = 4
)

// layout is what keyFormat and keyLastingLayout say.
type layout struct {
	lasting   int  // the version apart from the shared log; 0 in a new store
	sharedLog bool // the shared log may have entries
}

// changeLayout commits b durably, together with what change makes of the layout.
func (m *meta) changeLayout(b *batch, change func(*layout)) error {
	m.layoutMu.Lock()
	defer m.layoutMu.Unlock()
	if m.layout.lasting == 0 {
		stored, err := m.readLayout()
		if err != nil {
			return err
		}
		m.layout = stored
	}
	next := m.layout
	switch change(&next); {
	case next == m.layout: // after a write error, it may not be on disk, but then the commit fails
	case next.sharedLog:
		b.set(plainKey(keyFormat), encodeLayout(layoutSharedLog))
		b.set(plainKey(keyLastingLayout), encodeLayout(next.lasting))
	default:
		b.set(plainKey(keyFormat), encodeLayout(next.lasting))
		if m.layout.sharedLog {
			b.delete(plainKey(keyLastingLayout))
		}
	}
	b.onCommit = append(b.onCommit, func() { m.layout = next })
	return b.commit(durable)
}

func (m *meta) readLayout() (layout, error) {
	stored, err := m.get(plainKey(keyFormat))
	if version, _ := strconv.Atoi(string(stored)); version != layoutSharedLog {
		return layout{lasting: version}, err
	}
	stored, err = m.get(plainKey(keyLastingLayout))
	version, _ := strconv.Atoi(string(stored))
	return layout{lasting: cmp.Or(version, layoutTransactions), sharedLog: true}, err // a repair drops the key
}

// markSharedLog commits b durably, with a layout that says whether the shared log may have entries.
func (m *meta) markSharedLog(b *batch, mark bool) error {
	return m.changeLayout(b, func(l *layout) { l.sharedLog = mark })
}

// raiseLayout durably sets the lasting layout version, unless it is at least that high.
func (m *meta) raiseLayout(version int) error {
	return m.changeLayout(m.batch(), func(l *layout) { l.lasting = max(l.lasting, version) })
}

func encodeLayout(version int) []byte { return []byte(strconv.Itoa(version)) }

// checkLayout checks the stored layout version, which is the value of keyFormat.
func checkLayout(value []byte) error {
	version, err := strconv.Atoi(string(value))
	if err != nil || version < 1 {
		return fmt.Errorf("invalid layout version %q", value)
	}
	return format.EmbeddedLayout.CheckVersion(version)
}

// partitionValueNames names the values that belong to a partition and begin with a version byte.
var partitionValueNames = map[byte]string{
	keyState: "state", keyStart: "log start offset", keySegment: "segment", keyCompacted: "compacted segment",
	keyProducer: "producer state", keyIndex: "index entry", keyTransactions: "transaction index", keyAborted: "aborted transaction",
}

// checkFormats checks the layout version, and then the format version of every value. Of the large
// offset index, it checks only a sample; see checkIndex.
func (m *meta) checkFormats() error {
	layout, err := m.get(plainKey(keyFormat))
	if err != nil {
		return err
	}
	if layout == nil {
		return errEmpty
	}
	if err := checkLayout(layout); err != nil {
		return err
	}
	// Check the keys before the offset index, those after it, and then the index itself.
	return cmp.Or(m.checkRange(nil, plainKey(keyIndex)), m.checkRange(plainKey(keyIndex+1), nil), m.checkIndex())
}

// checkRange checks the format versions of the values in a range of keys, and returns the first error.
func (m *meta) checkRange(from, to []byte) error {
	var versionErr error
	err := m.scanRange(from, to, func(key, value []byte) error {
		versionErr = m.checkValue(key, value)
		return versionErr
	})
	if versionErr != nil {
		return versionErr // scanRange would present it as a storage error
	}
	return err
}

// checkIndex checks the last index entry of each partition, which is where a newer
// release would have appended. Reading the whole index would make the time to
// start grow with the size of the logs.
func (m *meta) checkIndex() error {
	it, err := m.db.NewIter(&pebble.IterOptions{LowerBound: plainKey(keyIndex), UpperBound: plainKey(keyIndex + 1)})
	if err != nil {
		return err
	}
	// Go backwards. Seeking to just before a partition's keys finds the previous one's last entry.
	for ok := it.Last(); ok && err == nil; {
		err = m.checkValue(it.Key(), it.Value())
		partitionPrefix := slices.Clone(it.Key()[:min(len(it.Key()), partitionKeySize)])
		ok = it.SeekLT(partitionPrefix)
	}
	return errors.Join(err, it.Close())
}

// checkValue checks the format version of one value. The error says which value is too new.
func (m *meta) checkValue(key, value []byte) error {
	if len(key) == 0 {
		return nil
	}
	switch kind := key[0]; kind {
	case keyTopic:
		if err := format.EmbeddedTopic.Check(value); err != nil {
			return fmt.Errorf("%s: %w", m.describeTopic(key), err)
		}
	case keyOffset:
		if err := format.Offset.Check(value); err != nil {
			group, _, _ := splitOffset(key)
			return fmt.Errorf("committed offset of group %q: %w", group, err)
		}
	case keyGroup:
		if err := format.EmbeddedValue.Check(value); err != nil {
			return fmt.Errorf("state of group %q: %w", key[1:], err)
		}
	case keyEpoch:
		if err := format.EmbeddedValue.Check(value); err != nil {
			return fmt.Errorf("leader epoch: %w", err)
		}
	case keyEntry:
		if kind, name, ok := splitEntry(key); ok {
			return format.CheckEntry(kind, name, value)
		}
	case keyState, keyStart, keySegment, keyCompacted, keyProducer, keyIndex, keyTransactions, keyAborted:
		if err := format.EmbeddedValue.Check(value); err != nil {
			return fmt.Errorf("%s of %s: %w", partitionValueNames[kind], m.describeTopic(key), err)
		}
	}
	return nil
}

// describeTopic names the topic, and the partition if any, that a key belongs to.
func (m *meta) describeTopic(key []byte) string {
	if len(key) < topicKeySize {
		return fmt.Sprintf("key %x", key)
	}
	id := uuid.UUID(key[1:topicKeySize])
	text := "topic " + id.String()
	value, _ := m.get(topicKey(keyTopic, id))
	if topic, err := decodeTopic(value); err == nil {
		text = fmt.Sprintf("topic %q", topic.Name)
	}
	if len(key) >= partitionKeySize {
		_, index := splitPartition(key)
		text += fmt.Sprintf(", partition %d", index)
	}
	return text
}
