package topicconfig

import (
	"cmp"
	"maps"
)

// Format is the config that chooses how Iggy stores a topic's records. It is fixed when the topic
// is created. Kafka does not have it, and it has no effect on other backends.
const Format = "iggy.format"

// The values of [Format].
const (
	// FormatRecord stores one Iggy message for each record. It is the format of a topic without
	// the config.
	FormatRecord = "record"
	// FormatBatch stores one Iggy message for each record batch.
	FormatBatch = "batch"
)

var iggyFormat = define(Format, text, FormatRecord, oneOf(FormatRecord, FormatBatch), "").
	effective("Whether Iggy stores one message for each record, which native clients can read, or for each compressed batch; fixed at creation.")

// FormatOf returns the [Format] of a topic with the given overrides.
func FormatOf(overrides map[string]string) string {
	return cmp.Or(trim(overrides[Format]), FormatRecord)
}

// KeepFormat returns the overrides after a change, with the [Format] that they had before it. It
// returns an [Error] if the change sets another format. It modifies neither map.
func KeepFormat(before, after map[string]string) (map[string]string, error) {
	if _, set := after[Format]; set && FormatOf(after) != FormatOf(before) {
		return nil, Error("The topic has " + Format + "=" + FormatOf(before) + ", which is fixed at creation. Copy the records to a new topic to change it.")
	}
	return WithFormat(after, before[Format]), nil
}

// WithFormat returns a copy of overrides with the given [Format], or without one if that is empty.
func WithFormat(overrides map[string]string, format string) map[string]string {
	with := make(map[string]string, len(overrides)+1)
	maps.Copy(with, overrides)
	with[Format] = format
	if format == "" {
		delete(with, Format)
	}
	return with
}
