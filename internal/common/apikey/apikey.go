// Package apikey names API keys, including those that only the gateway has.
package apikey

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ImportRecords is the key of the API that fills mirror topics. It is far above Kafka's keys and
// the private ranges of other brokers.
const ImportRecords int16 = 20000

// ForPlugins reports whether a key is in the range for the APIs that plugins define.
func ForPlugins(key int16) bool { return key > ImportRecords }

// Name returns the name of an API, or "Unknown". That of a plugin's own API is like "Key21000", so that each has its own metrics.
func Name(key int16) string {
	if key == ImportRecords {
		return "ImportRecords"
	}
	if ForPlugins(key) {
		return "Key" + strconv.Itoa(int(key))
	}
	return kmsg.NameForKey(key)
}
