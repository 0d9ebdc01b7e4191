//go:build synctests

package simulation

const (
	unreachedLog = "rewrite: a base need not reach the log"
	unsyncedBase = "rewrite: a base is not synced"
	missingPin   = "rewrite: no pin limits a late deletion"
)

// lostKeys matches a table that lacks records, or is refused because of that.
const lostKeys = "lost: |unreadable: |unwritable: "

// rewriteMutants are found by TestRewrite. Their needs get the general part of its plan.
var rewriteMutants = []mutant{
	{
		unreachedLog, "core/backend/iggy/internal/rewrite/base.go",
		"return stored <= max(b.Cut, start)", "return stored >= 0",
		cutByPowerFailures, lostKeys,
	},
	{
		"rewrite: segments are deleted before their copy is committed", "core/backend/iggy/internal/rewrite/next.go",
		"s != nil && s.End <= f.Base.Cut", "s != nil && s.End <= f.Clean",
		always, lostKeys,
	},
	{
		unsyncedBase, "core/backend/iggy/internal/partition/base/writer.go",
		"driver.DurabilitySynced", "driver.DurabilityWritten",
		cutByPowerFailures, lostKeys,
	},
	{
		missingPin, "core/backend/iggy/internal/partition/reclaim/pin.go",
		"err := s.Caps.Segments.Pin(ctx, s.Partition.At, s.Partition.Index, uint64(max(wanted.keep, 1)-1))", "err := ctx.Err()",
		always, lostKeys,
	},
}

func cutByPowerFailures(p plan) bool { return !p.Sync }
