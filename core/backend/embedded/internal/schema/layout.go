package schema

import (
	"fmt"
	"strconv"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// The layout version says which kinds of keys, values and file names a store may contain. It is
// raised only when the store first uses a newer feature, so that earlier releases can open the
// store for as long as possible.
const (
	LayoutFirst = 1
	// LayoutCompacted is for a store that compaction has written to. Earlier
	// releases would report its compacted segments as missing.
	LayoutCompacted = 2
	// LayoutTransactions is for a store with transactional records. Releases before it
	// would serve aborted records as committed.
	LayoutTransactions = 3
	// LayoutSharedLog is for a store whose shared write-ahead log may have records, which earlier
	// releases would miss. Unlike the others, it does not last: KeyLastingLayout has the version that
	// returns once the log is empty and out of use.
	LayoutSharedLog = 4
)

// EncodeLayout returns the value of KeyFormat or KeyLastingLayout.
func EncodeLayout(version int) []byte { return []byte(strconv.Itoa(version)) }

// CheckLayout checks the stored layout version, which is the value of KeyFormat.
func CheckLayout(value []byte) error {
	version, err := strconv.Atoi(string(value))
	if err != nil || version < 1 {
		return fmt.Errorf("invalid layout version %q", value)
	}
	return format.EmbeddedLayout.CheckVersion(version)
}
