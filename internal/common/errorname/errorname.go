// Package errorname gives error codes their current names in text that people read. The client
// library still has an older name, which metric labels and JSON values keep for compatibility.
package errorname

import "strings"

var renamed = strings.NewReplacer("NOT_LEADER_FOR_PARTITION", "NOT_LEADER_OR_FOLLOWER")

// Current returns a message with the names that Kafka 4.4 uses.
func Current(message string) string { return renamed.Replace(message) }
