package protocol

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The client library still has the old name of one error code. Messages, metric labels and JSON show Kafka's current one.
const (
	oldName     = "NOT_LEADER_FOR_PARTITION"
	currentName = "NOT_LEADER_OR_FOLLOWER"
)

// ErrorName returns the name that Kafka 4.4 gives an error, such as UNKNOWN_TOPIC_OR_PARTITION.
func ErrorName(code *kerr.Error) string { return WithCurrentErrorNames(code.Message) }

// WithCurrentErrorNames is for a message that may quote an error of the client library.
func WithCurrentErrorNames(message string) string {
	return strings.ReplaceAll(message, oldName, currentName)
}
