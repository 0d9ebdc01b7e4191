package fetch

// The limits of the session cache.
const (
	MaxSessions       = maxSessions
	MaxPartitions     = maxSessionBytes / bytesPerPartition
	EvictionAge       = evictionAge
	RecheckedTopics   = recheckedTopics
	BytesPerPartition = bytesPerPartition
)
