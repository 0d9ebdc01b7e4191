package protocol

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file names API keys, including those that only the gateway has.

// ImportRecordsKey is the key of the API that fills mirror topics. It is far above Kafka's keys and
// the private ranges of other brokers.
const ImportRecordsKey int16 = 20000

// IsPluginKey reports whether a key is in the range for the APIs that plugins define.
func IsPluginKey(key int16) bool { return key > ImportRecordsKey }

// APIName returns the name of an API, or "Unknown". That of a plugin's own API is like "Key21000", so that each has its own metrics.
func APIName(key int16) string {
	if key == ImportRecordsKey {
		return "ImportRecords"
	}
	if IsPluginKey(key) {
		return "Key" + strconv.Itoa(int(key))
	}
	return kmsg.NameForKey(key)
}
