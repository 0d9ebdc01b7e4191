//go:build synctests

package simulation

// journalMutants are in the internal stream and its leases.
var journalMutants = []mutant{
	{
		"journal compaction drops aborted transactions", "core/backend/iggy/journal/generation.go",
		"j.copy(ctx, next, j.content.snapshot(), between)",
		`j.copy(ctx, next, func(m *pairs.Map) *pairs.Map { for key := range m.Clone().Scan("a/") { m.Set(key, nil) }; return m }(j.content.snapshot()), between)`,
		func(p plan) bool { return p.CompactJournal }, "aborted read: ",
	},
	{
		"a refused connection counts as a crash", "core/backend/iggy/internal/lease/monitor.go",
		"m.found == Dead || ", "m.found != Alive || ",
		func(p plan) bool { return active(p) && p.Cluster }, "a short reset has cost a lease",
	},
}
