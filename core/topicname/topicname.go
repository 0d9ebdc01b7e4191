//lint:file-ignore ST1005 the texts are Kafka's own, and go to clients

// Package topicname holds the rules for the names of topics.
//
// This package is for authors of handlers and backends that accept the name of a new topic.
package topicname

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// MaxLength is the longest name, in bytes.
const MaxLength = 249

// Check returns an error, in Kafka's words, if name is not a valid topic name. A valid name is 1 to 249 bytes of
// [A-Za-z0-9._-], and neither "." nor "..".
func Check(name string) error {
	switch {
	case name == "":
		return errors.New("Topic name is invalid: the empty string is not allowed")
	case name == "." || name == "..":
		return fmt.Errorf("Topic name is invalid: '%s' is not allowed", name)
	case len(name) > MaxLength:
		return fmt.Errorf("Topic name is invalid: the length of '%s' is longer than the max allowed length %d", name, MaxLength)
	}
	for i := range len(name) {
		if !legal(name[i]) {
			return fmt.Errorf("Topic name is invalid: '%s' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'", name)
		}
	}
	return nil
}

func legal(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-'
}

// Key returns the name with every dot replaced by an underscore. Kafka's metric names do not distinguish the two, so
// Kafka refuses a new topic that has the same key as an existing one.
func Key(name string) string { return strings.ReplaceAll(name, ".", "_") }

// CanCollide reports whether the name has a dot or an underscore, so that another name can have the same [Key].
func CanCollide(name string) bool { return strings.ContainsAny(name, "._") }

// DeadLetters returns the name of a topic's default dead-letter topic, which serves the share groups that name none.
// It has both a prefix and a suffix, so that a subscription to a pattern such as jobs.* or .*\.events does not match it.
// If the name would be too long, a hash replaces the end of the topic's name.
func DeadLetters(topic string) string {
	const hashBytes = 8
	if room := MaxLength - len(lettersPrefix) - len(lettersSuffix); len(topic) > room {
		hash := sha256.Sum256([]byte(topic))
		topic = topic[:room-2*hashBytes] + hex.EncodeToString(hash[:hashBytes])
	}
	return lettersPrefix + topic + lettersSuffix
}

const lettersPrefix, lettersSuffix = "dlq.auto.", ".letters"

// SourceOfDeadLetters reverses [DeadLetters], except that it cannot restore the end of a name that was too long. ok is
// false if the name is not that of a default dead-letter topic.
func SourceOfDeadLetters(name string) (topic string, ok bool) {
	rest, hasPrefix := strings.CutPrefix(name, lettersPrefix)
	topic, hasSuffix := strings.CutSuffix(rest, lettersSuffix)
	return topic, hasPrefix && hasSuffix
}

// The names of Kafka's internal topics.
const (
	ConsumerOffsets  = "__consumer_offsets"
	TransactionState = "__transaction_state"
	ClusterMetadata  = "__cluster_metadata"
)

// Reserved reports whether a name belongs to an internal topic, so that no client may create it.
func Reserved(name string) bool {
	return name == ConsumerOffsets || name == TransactionState || name == ClusterMetadata
}
