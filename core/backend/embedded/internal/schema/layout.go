package schema

import (
	"fmt"
	"strconv"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// Layout returns the value of KeyFormat: the version that says which kinds of keys, values and file names a store may
// contain.
func Layout() []byte { return []byte(strconv.Itoa(format.EmbeddedLayout.Latest)) }

// CheckLayout checks the stored layout version, which is the value of KeyFormat.
func CheckLayout(value []byte) error {
	version, err := strconv.Atoi(string(value))
	if err != nil || version < 1 {
		return fmt.Errorf("invalid layout version %q", value)
	}
	return format.EmbeddedLayout.CheckVersion(version)
}
