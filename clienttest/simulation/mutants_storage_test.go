//go:build synctests

package simulation

// storageMutants depend on the size of records, or on what happens to stored ones.
var storageMutants = []mutant{
	{
		"compaction takes the size of records from the last write", "core/backend/iggy/internal/cleaner/due.go",
		"err != nil || d.bytes < cfg.SegmentBytes", "err != nil || extent.End-from < cfg.SegmentBytes/extent.MeanSize",
		func(p plan) bool { return batchFormat(p) && p.has("changelog") && !uncached(p) }, "compaction makes no progress",
	},
	{
		"a request times out while it moves", "core/backend/iggy/internal/driver/pool/progress.go",
		"if last == nil {", "if last == nil || start >= 0 {",
		onIggy, "(unwritable|unreadable): ",
	},
}
