package format

// The formats of compaction and retention on Iggy.
var (
	CompactionState = Format{"compaction state", 1, firstByte}
	RetentionMarker = Format{"retention marker", 1, firstByte}
)

// The formats with which the gateway tracks a partition while native Iggy clients change it.
var (
	Lineage        = Format{"partition lineage", 1, textPrefix}
	DeferredMarker = Format{"deferred transaction marker", 1, textPrefix}
)

// TopicFormat is the format of a topic's stored iggy.format.
var TopicFormat = Format{"topic format", 1, textPrefix}

// Settings is the format of the settings that the gateways of a journal compare.
var Settings = Format{"gateway settings", 1, textPrefix}

// The formats of several active gateways. They are written only with journal record version 3.
var (
	Member     = Format{"gateway membership", 1, textPrefix}
	Assignment = Format{"partition assignment", 1, firstByte}
	Choice     = Format{"chosen leader", 1, firstByte}
	Pin        = Format{"partition pin", 1, firstByte}
)

// BatchEnd is the format of the checkpoint of a partition that stores whole batches. It is written
// only with journal record version 4.
var BatchEnd = Format{"batch checkpoint", 1, textPrefix}

// The formats of what a partition knows about records that it no longer has.
var (
	LostMarkers   = Format{"outcomes of transactions at a loss", 1, textPrefix}
	Holes         = Format{"unreadable messages", 1, textPrefix}
	SavedProducer = Format{"saved producer", 1, textPrefix}
)

// Cleanup is the format of a partition's pin and compaction status.
var Cleanup = Format{"cleanup status", 1, textPrefix}

// Base is the format of the journal's value that names a partition's base, and BaseMessage that of the
// base's messages. Both are written only with journal record version 5.
var (
	Base        = Format{"base", 1, textPrefix}
	BaseMessage = Format{"message of a base", 1, nil}
)
