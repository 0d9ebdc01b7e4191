//go:build synctests

package simulation

import "slices"

// mutant is a planted bug that the simulator must find.
type mutant struct {
	name string
	// in names the function or constant in which new replaces old; see planter.Patch.
	in, old, new string
	// needs selects the seeds that can find the bug.
	needs func(plan) bool
	// finding matches the failure, so that a seed that fails for another reason does not count.
	finding string
}

func with(extra string) func(plan) bool { return func(p plan) bool { return p.has(extra) } }

func both(a, b func(plan) bool) func(plan) bool { return func(p plan) bool { return a(p) && b(p) } }

func uncached(p plan) bool { return onIggy(p) && p.CacheBytes == 0 }

// misread matches the anomalies of a log whose readers and writers disagree on which batches count.
const misread = "lost: |duplicated: |reordered: |skipped: |conflict: |aborted read: "

// mutants joins the tables. A subject with several mutants has its own, in mutants_SUBJECT_test.go.
var mutants = slices.Concat(
	generalMutants,
	healthMutants,
	journalMutants,
	partitionMutants,
	poolMutants,
	quorumMutants,
	replicaMutants,
	rewriteMutants,
	storageMutants,
	volumeMutants,
)

var generalMutants = []mutant{
	{
		"partition handed over before its revocation", "Confirm",
		"if h.owned.mayInclude(h.m, isRevoking) {", "if h.owned == nil {",
		with("owners"), "two owners: partition",
	},
	{
		"share lock ignored", "offers",
		"if s.state != available || ", "if s.state != available && (s.state != acquired || s.member == c.Member) || ",
		func(p plan) bool { return p.Queue }, "delivered while another member held it",
	},
	{
		"InitProducerId keeps the epoch", "Init",
		"Epoch: s.Producer.Epoch + 1}", "Epoch: s.Producer.Epoch}",
		with("zombies"), "unfenced: ",
	},
	{
		"transactions never time out", "Retire",
		"return s.prepare(env, transaction.PrepareAbort, true)", "next := *s; next.Started = env.Now; return &next",
		with("abandoner"), "an abandoned transaction is open",
	},
	{
		"timestamps from Iggy are the append time", "originTime",
		"if m.Header.OriginTimestamp == 0 {", "if m.Header.Timestamp != 0 {",
		both(recordFormat, uncached), "altered: ",
	},
	{
		"DeleteRecords not stored on disk", "MoveStart",
		"schema.EncodeStart(before)", "schema.EncodeStart(0)",
		both(onDisk, with("deleter")), "undeleted: ",
	},
	{
		"segments not synced", "Sync",
		"s.syncErr = h.SyncData()", "s.syncErr = nil",
		onSyncedDisk, "lost: |conflict: |consumer of partition .*(lost records|OFFSET_OUT_OF_RANGE)",
	},
	{
		"retention by size keeps one segment", "countDroppable",
		"total-g.Size >= cfg.RetentionBytes", "total > g.Size",
		both(onDisk, with("retention")), "must be kept",
	},
	{
		"deletion of an ACL not stored", "store",
		"value = nil", "_ = value",
		with("ACLs"), "wrong access: ",
	},
	{
		"late writes visible", "IsLateWrite",
		"return n > 0 && message.WrittenBefore(", "return n < 0 && message.WrittenBefore(",
		func(p plan) bool { return p.Gateways > 1 && recordFormat(p) }, "duplicated: |reordered: |skipped: |aborted read: ",
	},
	{
		"a late batch counts at its expected position", "IsLateWrite",
		"return n > 0 && message.WrittenBefore(", "return n < 0 && message.WrittenBefore(",
		both(batchFormat, fenced), misread,
	},
	{
		"a batch counts off its expected position", "CountedBatch",
		"ok && before.Position == PositionOf(m)", "ok && before.Position <= PositionOf(m)",
		both(batchFormat, uncached), misread,
	},
	{
		"coordinators refuse requests on a slow disk", "await",
		"g.roles.AwaitCoordinating(ctx)", "ctx == nil",
		both(active, singleServer), "OffsetFetch refused",
	},
	{
		"retried batch stored again", "check",
		"return s.Offset, true, nil", "return 0, false, nil",
		always, "duplicated: ",
	},
	{
		"aborted transactions not indexed", "end",
		"if !commit {", "if !commit && marker < 0 {",
		always, "aborted read: ",
	},
	{
		"offsets of a transaction not committed", "notSuperseded",
		"!found || !o.SupersededBy(current)", "!found || o.SupersededBy(current)",
		func(p plan) bool { return p.Copiers }, "duplicated: |partial transaction: ",
	},
}
