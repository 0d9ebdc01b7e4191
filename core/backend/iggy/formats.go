package iggy

import (
	"fmt"
	"math/big"
	"strings"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/format"
)

// checkFormats returns an error for the first value in the journal that a newer
// version has written. It runs before the start changes or removes any value.
//
// Group states are opaque here; the coordinator that saved them checks them.
func checkFormats(values journal.View) error {
	for key, value := range values.Scan("") {
		if err := checkFormat(key, value); err != nil {
			return err
		}
	}
	return nil
}

// checkFormat checks one value and names it in the error.
func checkFormat(key string, value []byte) error {
	kind, rest, _ := strings.Cut(key, "/")
	switch kind + "/" {
	case keyTopic:
		if err := format.TopicEntry.Check(value); err != nil {
			stream, id, _ := strings.Cut(rest, "\x00")
			return fmt.Errorf("entry of topic %d in stream %q: %w", new(big.Int).SetBytes([]byte(id)), stream, err)
		}
	case keyConfigs:
		if err := format.TopicConfigs.Check(value); err != nil {
			id, _ := uuid.FromBytes([]byte(rest))
			return fmt.Errorf("configs of topic %s: %w", id, err)
		}
	case keyPending:
		if err := format.TopicConfigs.Check(value); err != nil {
			stream, name, _ := strings.Cut(rest, "\x00")
			return fmt.Errorf("configs of topic %q in stream %q: %w", name, stream, err)
		}
	case keyOffset:
		if err := format.Offset.Check(value); err != nil {
			group, _, _ := splitOffset(key)
			return fmt.Errorf("committed offset of group %q: %w", group, err)
		}
	case keyEpoch + "/", keyHistory:
		if err := format.EpochHistory.Check(value); err != nil {
			return fmt.Errorf("key %q: %w", key, err)
		}
	case keyValue:
		entryKind, name, _ := strings.Cut(rest, "\x00")
		return format.CheckEntry(entryKind, name, value)
	}
	return nil
}
