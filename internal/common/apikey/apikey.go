// Package apikey names API keys, including those that only the gateway has.
package apikey

import "github.com/twmb/franz-go/pkg/kmsg"

// ImportRecords is the key of the API that fills mirror topics. It is far above Kafka's keys and
// the private ranges of other brokers.
const ImportRecords int16 = 20000

// Name returns the name of an API, or "Unknown".
func Name(key int16) string {
	if key == ImportRecords {
		return "ImportRecords"
	}
	return kmsg.NameForKey(key)
}
