package sizelimit

import (
	"fmt"
	"strings"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// minLimit is the smallest limit in bytes. It keeps "80", meant as 80%, from deleting everything.
const minLimit = 1 << 20

// Limit is a limit on the size of all segments together. The zero value is no limit.
type Limit struct {
	bytes   int64
	percent float64 // of the volume
}

// Bytes returns a limit of a size.
func Bytes(size int64) Limit { return Limit{bytes: size} }

// Parse reads a size or a percentage. "" and "0" are no limit.
func Parse(text string) (Limit, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return Limit{}, nil
	}
	if number, isShare := strings.CutSuffix(text, "%"); isShare {
		percent, err := parse.Float(number)
		if err == nil && percent >= 1 && percent <= 99 {
			return Limit{percent: percent}, nil
		}
		return Limit{}, fmt.Errorf("%q is not a share of the volume from 1%% to 99%%", text)
	}
	bytes, err := parse.Size(text)
	if err != nil {
		return Limit{}, fmt.Errorf("%w, or a share of the volume, such as 80%%", err)
	}
	if bytes != 0 && bytes < minLimit {
		return Limit{}, fmt.Errorf("%q is below 1MiB; write a size such as 100GiB, a share of the volume such as 80%%, or 0 for no limit", text)
	}
	return Bytes(bytes), nil
}

// IsSet reports whether there is a limit.
func (l Limit) IsSet() bool { return l != Limit{} }

// On returns the limit in bytes on a volume of the given size. It returns 0 if the limit is a percentage and the size
// is unknown (0 or -1).
func (l Limit) On(volume int64) int64 {
	return l.bytes + int64(float64(max(volume, 0))*l.percent/100)
}
