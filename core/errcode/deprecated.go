package errcode

// Log is the former name of [ForPartition].
//
// Deprecated: Use [ForPartition].
func Log(err error) int16 { return ForPartition(err) }

// Fetch is the former name of [ForFetch].
//
// Deprecated: Use [ForFetch].
func Fetch(err error) int16 { return ForFetch(err) }

// Offsets is the former name of [ForOffsets].
//
// Deprecated: Use [ForOffsets].
func Offsets(err error) int16 { return ForOffsets(err) }

// Topics is the former name of [ForTopics].
//
// Deprecated: Use [ForTopics].
func Topics(err error) int16 { return ForTopics(err) }

// Disk is the former name of [ForLogDirs].
//
// Deprecated: Use [ForLogDirs].
func Disk(err error) int16 { return ForLogDirs(err) }

// LeaderEpoch is the former name of [ForLeaderEpoch].
//
// Deprecated: Use [ForLeaderEpoch].
func LeaderEpoch(believed, current int32) int16 { return ForLeaderEpoch(believed, current) }
