package selftest

import "github.com/iggykafka/gateway/core/backend/iggy/internal/driver"

// checks lists what the gateway assumes of a server, in the order in which the assumptions are tested.
var checks = []check{
	{name: "topics", assumption: "a topic is listed, can be changed and grown, and cannot be created twice", run: checkTopics},
	{
		name: "durability", assumption: "a new topic has the durability that the gateway asks for", run: checkDurability,
		applies: func(c driver.Capabilities) bool { return c.TopicDurability },
	},
	{name: "missing", assumption: "a missing topic or partition gives an error, and not an empty log", run: checkMissing},
	{name: "messages", assumption: "payloads, headers, ids and timestamps are read back unchanged", run: checkMessages},
	{name: "offsets", assumption: "offsets are consecutive from 0 in each partition, also for repeated message ids", run: checkOffsets},
	{name: "polls", assumption: "a poll starts at its offset, keeps to its count and shows the end of the log", run: checkPolls},
	{name: "timestamps", assumption: "append times do not decrease, and a poll by time finds them", run: checkTimestamps},
	{name: "statistics", assumption: "a partition's statistics count its messages", run: checkStatistics},
	{name: "recreation", assumption: "a recreated topic is empty and has a later creation time", run: checkRecreation},
	{
		name: "leftovers", assumption: "a new topic can be cleared of the files of a deleted one", run: checkLeftovers,
		applies: func(c driver.Capabilities) bool { return c.Staging != nil },
	},
	{
		name: "segments", assumption: "full segments are sealed and counted, and a deletion takes only so many of the oldest, and never the active one", run: checkSegments,
		applies: deletes,
	},
	{name: "pin", assumption: "a consumer offset is stored, can be lowered, and keeps later segments from being deleted", run: checkPin, applies: deletes},
	{name: "copies", assumption: "a topic for rewritten records is synced, and can be emptied where its deletion needs that", run: checkCopies, applies: deletes},
	{
		name: "barrier", assumption: "a barrier succeeds, and later polls show every acknowledged send", run: checkBarrier,
		applies: func(c driver.Capabilities) bool { return c.Barrier != nil },
	},
	{
		name: "incarnations", assumption: "a recreated partition refuses a send that was meant for the old one", run: checkIncarnations,
		applies: func(c driver.Capabilities) bool { return c.Incarnations != nil },
	},
	{
		name: "sessions", assumption: "a session outlives its connection, executes a repeated change once, and ends with its logout", run: checkSessions,
		applies: func(c driver.Capabilities) bool { return c.Sessions != nil },
	},
	{
		name: "waiting", assumption: "a waiting poll returns when a message arrives", run: checkArrivals,
		applies: func(c driver.Capabilities) bool { return c.Arrivals != nil },
	},
	{
		name: "replicas", assumption: "a topic on a single node reports that, and can be written and read", run: checkReplicas,
		applies: func(c driver.Capabilities) bool { return c.TopicReplicas && c.Cluster != nil },
	},
}

// deletes reports whether the gateway deletes segments on a server.
func deletes(c driver.Capabilities) bool { return c.Segments != nil }
