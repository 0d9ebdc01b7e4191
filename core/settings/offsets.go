package settings

import (
	"math"
	"unicode/utf16"
)

// MetadataFits reports whether the metadata of a committed offset may be stored. It must
// have at most MetadataMax UTF-16 units, which is how Kafka counts. It must also fit the
// 16-bit string length of OffsetFetch v1–5.
func (o Offsets) MetadataFits(metadata string) bool {
	if len(metadata) > math.MaxInt16 {
		return false
	}
	units := 0
	for _, r := range metadata {
		units += utf16.RuneLen(r)
	}
	return units <= o.MetadataMax
}
