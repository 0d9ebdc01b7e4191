package metastore

import (
	"fmt"
	"math/big"
	"strings"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// After a rollback, or during a rolling upgrade, the journal may hold values that a newer release has written. This
// file recognizes them by their versions, so that the gateway stops instead of misreading them.

// formats has the format of each versioned value, by key prefix. The formats under KeyEntry depend on the entry's kind.
var formats = map[string]format.Format{
	KeyTopic:        format.TopicEntry,
	KeyConfigs:      format.TopicConfigs,
	KeyFormat:       format.TopicFormat,
	KeyPending:      format.TopicConfigs,
	KeyDescription:  format.TopicDescription,
	KeyOffset:       format.Offset,
	KeyEpoch + "/":  format.EpochHistory,
	KeyHistory:      format.EpochHistory,
	KeyFences:       format.WriterFences,
	KeyManaged:      format.RetentionMarker,
	KeyCompacted:    format.CompactionState,
	KeyTransactions: format.TransactionIndex,
	KeyMember:       format.Member,
	KeyAssignment:   format.Assignment,
	KeySettings:     format.Settings,
	KeyChoice:       format.Choice,
	KeyPin:          format.Pin,
}

// suffixFormats has the formats of the values under KeyIncarnation, by the suffix after the partition.
var suffixFormats = map[string]format.Format{
	suffixLineage: format.Lineage, suffixMarker: format.DeferredMarker, suffixBatchEnd: format.BatchEnd, suffixLost: format.LostMarkers,
	suffixHoles: format.Holes, suffixProducer: format.SavedProducer, suffixBase: format.Base, suffixCleanup: format.Cleanup,
}

// CheckFormat returns an error that names the value if a newer release has written it in a format that this one cannot
// read. Group states are opaque here; the coordinator that saved them checks them.
func CheckFormat(key string, value []byte) error {
	kind, rest, _ := strings.Cut(key, "/")
	if kind+"/" == KeyEntry {
		entryKind, name, _ := strings.Cut(rest, "\x00")
		return format.CheckEntry(entryKind, name, value)
	}
	f, ok := formats[kind+"/"]
	const suffixAt = len(uuid.UUID{}) + 4 // after the topic and the partition
	if kind+"/" == KeyIncarnation && len(rest) > suffixAt {
		f, ok = suffixFormats[rest[suffixAt:suffixAt+1]]
	}
	// The values that RaiseVersion stores are format markers, which only look like topic entries of a newer version.
	if ok && !raisesVersion(key) {
		if err := f.Check(value); err != nil {
			return fmt.Errorf("%s: %w", describe(key), err)
		}
	}
	return nil
}

// describe names the value of a key for an operator.
func describe(key string) string {
	kind, rest, _ := strings.Cut(key, "/")
	id, _ := uuid.FromBytes([]byte(rest))
	stream, topic, _ := strings.Cut(rest, "\x00")
	switch kind + "/" {
	case KeyTopic:
		return fmt.Sprintf("entry of topic %d in stream %q", new(big.Int).SetBytes([]byte(topic)), stream)
	case KeyConfigs:
		return fmt.Sprintf("configs of topic %s", id)
	case KeyDescription:
		return fmt.Sprintf("description of topic %s", id)
	case KeyPending:
		return fmt.Sprintf("configs of topic %q in stream %q", topic, stream)
	case KeyOffset:
		group, _, _ := splitOffsetKey(key)
		return fmt.Sprintf("committed offset of group %q", group)
	}
	return fmt.Sprintf("key %q", key)
}
