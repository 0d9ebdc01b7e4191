package topicconfig

import "strings"

// BestEffort is the config that allows acks=all for a topic whose messages Iggy acknowledges before it saves them. It
// changes nothing for a durable topic. Kafka does not have it, and it has no effect on other backends.
const BestEffort = "iggy.best.effort"

var iggyBestEffort = define(BestEffort, boolean, "false", nil, "").
	effective("Whether acks=all is accepted although the Iggy topic is not durable, so that a crash of Iggy can lose acknowledged records.")

// IsBestEffort reports whether overrides turn [BestEffort] on.
func IsBestEffort(overrides map[string]string) bool { return isTrue(overrides[BestEffort]) }

func isTrue(value string) bool { return strings.EqualFold(trim(value), "true") }
