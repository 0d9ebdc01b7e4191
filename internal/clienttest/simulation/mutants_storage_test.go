//go:build synctests

package simulation

// storageMutants depend on the size of records, or on what happens to stored ones.
var storageMutants = []mutant{
	{
		"a damaged batch ends a search", "probe",
		"if stored.Failed(err) {", "if false {",
		batchFormat, "unreadable: ",
	},
	{
		"an accepted loss forgets how a transaction ended", "applyLostOutcomes",
		"t.pendingLosses[0].At <= offset", "t.pendingLosses[0].At < 0",
		both(storesBatches, singleServer), "aborted read: ",
	},
	{
		"expired batches give their offsets away", "refreshTail",
		"if unseen {", "if unseen && false {",
		batchFormat, "conflict: |unwritable: ",
	},
	{
		"a wide gap gets several placeholders", "AppendPlaceholder",
		"return b.Finish(int32(min(last-base, MaxPlaceholderOffsets)))",
		"return AppendPlaceholder(b.Finish(int32(min(last-base, MaxPlaceholderOffsets))), base+MaxPlaceholderOffsets+1, last)",
		batchFormat, "phantom: ",
	},
	{
		"compaction takes records to be the size of their marker", "fillsSegment",
		"return d.bytes >= cfg.SegmentBytes, nil", "return end-d.from >= cfg.SegmentBytes/200, nil",
		both(onIggy, with("changelog")), "compaction makes no progress",
	},
	{
		"a request times out while it moves", "lastProgress",
		"if last == nil {", "if last == nil || start >= 0 {",
		onIggy, "(unwritable|unreadable): ",
	},
}
