//go:build synctests

package simulation

const (
	frozenCommits  = "replica: a commit that a power failure brings back counts as the group's own"
	endlessRetries = "replica: an offline partition stops all others"
)

// mutantFlags narrows the faults for a mutant that the usual mix rarely finds. The first needs a power failure
// that takes more commits than the state remembers, and most other faults sync them.
var mutantFlags = map[string][]string{
	frozenCommits: {"-faults=replica loses power"}, endlessRetries: {"-faults=partition is offline"},
	unreachedLog: {"-faults=power failure of all"}, unsyncedBase: {"-faults=power failure"}, missingPin: {"-faults=late request"},
	staleFiles: {"-faults=removes files"}, unemptiedBase: {"-faults=removes files"}, uncheckedCopy: {"-faults=little space"}, forgottenWait: {"-faults=frequent restarts"},
}

// replicaMutants are for TestReplica, whose seeds are all suitable.
var replicaMutants = []mutant{
	{
		"replica: a new leader epoch is not checked if the log is long enough", "compareTails",
		"sides.CheckEpochEnds(",
		"tails = slices.DeleteFunc(slices.Clone(tails), func(t *observe.Tail) bool { return t.Epoch >= 0 }); sides.CheckEpochEnds(",
		always, "false signal: .* the record",
	},
	{
		"replica: a lost start is followed", "noLossBeforeLogStart",
		"FirstRecordsLost.Absent()", "FirstRecordsLost.Known()",
		always, "lost: the replica has deleted the only copy",
	},
	{
		"replica: a hidden topic counts as deleted", "readTopics",
		"LookUpOmitted(ctx, source, expected)", "LookUpOmitted(ctx, source, expected[:0])",
		always, "false signal: ",
	},
	{
		endlessRetries, "Retry",
		"case c.limit == 0 || ", "case c.limit >= 0 || ",
		always, "stuck: nothing has prevented the copy .* the record",
	},
	{
		frozenCommits, "committedByRun",
		"commit.At <= highest", "highest < -1",
		always, "stuck: .*(lacks the commit|active on the target)|false signal: .* the commit",
	},
	{
		"replica: a DENY is removed before its ALLOW", "dropChangesThatWait",
		"facts.waitsForNarrowing(change)", "facts.waitsForNarrowing(change) && change.Source != nil",
		always, "exposed: ",
	},
	{
		"replica: a changed password counts as equal", "compareUsers",
		"reflect.DeepEqual(a, b)", "reflect.DeepEqual(a.Iterations, b.Iterations)",
		always, "false signal: differences is 0|stuck: the replica is not healthy",
	},
	{
		"replica: producer IDs count from 0", "Start",
		"return 1<<62 + rand.Int64N(1<<61)", "return rand.Int64N(1)",
		always, "lost: .* after the promotion|a producer fails after the promotion",
	},
}
