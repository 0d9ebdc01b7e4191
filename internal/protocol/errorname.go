package protocol

import "strings"

// This file gives error codes their current names in text that people read. The client
// library still has an older name, which metric labels and JSON values keep for compatibility.

var renamed = strings.NewReplacer("NOT_LEADER_FOR_PARTITION", "NOT_LEADER_OR_FOLLOWER")

// WithCurrentErrorNames returns a message with the names that Kafka 4.4 uses.
func WithCurrentErrorNames(message string) string { return renamed.Replace(message) }
