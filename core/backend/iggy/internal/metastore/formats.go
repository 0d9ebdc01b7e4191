package metastore

import (
	"fmt"
	"math/big"
	"strings"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/common/format"
)

// formats has the values whose errors name only their key, by prefix.
var formats = map[string]format.Format{
	KeyEpoch + "/":  format.EpochHistory,
	KeyHistory:      format.EpochHistory,
	KeyFences:       format.WriterFences,
	KeyManaged:      format.RetentionMarker,
	KeyCompacted:    format.CompactionState,
	KeyTransactions: format.TransactionIndex,
	KeyMember:       format.Member,
	KeyAssignment:   format.Assignment,
	KeySettings:     format.Settings,
	KeyPin:          format.Pin,
}

// CheckFormat returns an error that names the value if a newer version has written it.
// Group states are opaque here. The coordinator that saved them checks them.
func CheckFormat(key string, value []byte) error {
	kind, rest, _ := strings.Cut(key, "/")
	if f, ok := formats[kind+"/"]; ok {
		if err := f.Check(value); err != nil {
			return fmt.Errorf("key %q: %w", key, err)
		}
	}
	switch kind + "/" {
	case KeyTopic:
		if err := format.TopicEntry.Check(value); err != nil {
			stream, id, _ := strings.Cut(rest, "\x00")
			return fmt.Errorf("entry of topic %d in stream %q: %w", new(big.Int).SetBytes([]byte(id)), stream, err)
		}
	case KeyConfigs:
		if err := format.TopicConfigs.Check(value); err != nil {
			id, _ := uuid.FromBytes([]byte(rest))
			return fmt.Errorf("configs of topic %s: %w", id, err)
		}
	case KeyDescription:
		if err := format.TopicDescription.Check(value); err != nil {
			id, _ := uuid.FromBytes([]byte(rest))
			return fmt.Errorf("description of topic %s: %w", id, err)
		}
	case KeyPending:
		if err := format.TopicConfigs.Check(value); err != nil {
			stream, name, _ := strings.Cut(rest, "\x00")
			return fmt.Errorf("configs of topic %q in stream %q: %w", name, stream, err)
		}
	case KeyOffset:
		if err := format.Offset.Check(value); err != nil {
			group, _, _ := splitOffsetKey(key)
			return fmt.Errorf("committed offset of group %q: %w", group, err)
		}
	case KeyEntry:
		entryKind, name, _ := strings.Cut(rest, "\x00")
		return format.CheckEntry(entryKind, name, value)
	}
	return nil
}
