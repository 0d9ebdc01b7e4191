package parse

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// KafkaConfig converts a value such as 7d or 1GiB to the integer that a topic config takes, if the config's name ends
// in .ms or .bytes. It returns any other config's value, and a value without digits, unchanged.
func KafkaConfig(name, value string) (string, error) {
	inMillis, inBytes := strings.HasSuffix(name, ".ms"), strings.HasSuffix(name, ".bytes")
	if !inMillis && !inBytes || !strings.ContainsAny(value, "0123456789") {
		return value, nil
	}
	n, err := Int(value, 64)
	switch {
	case err == nil:
	case inBytes:
		n, err = Size(value)
	default:
		var d time.Duration
		if d, err = Duration(value); d%time.Millisecond != 0 {
			err = fmt.Errorf("%q is not a whole number of milliseconds", value)
		}
		n = d.Milliseconds()
	}
	return strconv.FormatInt(n, 10), err
}
