package format

// The formats of compaction and retention on Iggy. A release that does not know their
// journal keys ignores them, and shows the records that they would hide.
var (
	CompactionState = Format{"compaction state", 1, firstByte}
	RetentionMarker = Format{"retention marker", 1, firstByte}
)

// The formats of several active gateways. They are written only with journal record version 3.
var (
	Member     = Format{"gateway membership", 1, textPrefix}
	Assignment = Format{"partition assignment", 1, firstByte}
)
