//go:build synctests

package simulation

const (
	unreachedLog  = "rewrite: a base need not reach the log"
	unsyncedBase  = "rewrite: a base is not synced"
	missingPin    = "rewrite: no pin limits a late deletion"
	unpinnedNode  = "rewrite: a deletion does not wait for a node without a pin"
	staleFiles    = "rewrite: a new base keeps the files of a deleted one"
	unemptiedBase = "rewrite: a base is deleted before it is empty"
	uncheckedCopy = "rewrite: only an estimate guards the disk"
	forgottenWait = "rewrite: a new leader begins the wait again"
)

// lostKeys matches a table that lacks records, or is refused because of that.
const lostKeys = "lost: |unreadable: |unwritable: "

// rewriteMutants are found by TestRewrite. Their needs get the general part of its plan.
var rewriteMutants = []mutant{
	{
		unreachedLog, "Reaches",
		"return stored <= max(b.Cut, start)", "return stored >= 0",
		cutByPowerFailures, lostKeys,
	},
	{
		"rewrite: segments are deleted before their copy is committed", "Next",
		"s != nil && s.End <= f.Base.Cut", "s != nil && s.End <= f.Clean",
		always, lostKeys,
	},
	{
		unsyncedBase, "base.durability",
		"driver.DurabilitySynced", "driver.DurabilityWritten",
		cutByPowerFailures, lostKeys,
	},
	{
		missingPin, "store",
		"err := s.Caps.Segments.Pin(ctx, s.Partition.IggyTopic, s.Partition.Index, pin.Offset())", "err := ctx.Err()",
		always, lostKeys,
	},
	{
		unpinnedNode, "CheckNodes",
		"if lacking != nil {", "if len(lacking) > 1 {",
		lagsInOneLog, lostKeys,
	},
	{
		staleFiles, "leavesFiles",
		"return !d.nodes.Replicated() }", "return false }",
		leavesFiles, lostKeys,
	},
	{
		unemptiedBase, "Delete",
		"err = eraser.Erase(ctx, at)", "err = ctx.Err()",
		both(leavesFiles, batchFormat), "not erased: ",
	},
	{
		uncheckedCopy, "send",
		"err := w.space.Take(ctx, w.unsentBytes)", "err := ctx.Err()",
		always, "a rewrite has filled the disk",
	},
	{
		forgottenWait, "Recall",
		"if stored.Appended == 0 || ", "if true || ",
		batchFormat, "not erased between restarts",
	},
}

func cutByPowerFailures(p plan) bool { return !p.Sync }
