//go:build synctests

package simulation

// journalMutants are in the internal stream and its leases.
var journalMutants = []mutant{
	{
		"journal compaction drops aborted transactions", "records",
		`more := yieldChunks(content.Scan(""), yield)`,
		`for key := range content.Clone().Scan("a/") { content.Set(key, nil) }; more := yieldChunks(content.Scan(""), yield)`,
		func(p plan) bool { return p.CompactJournal }, "aborted read: ",
	},
	{
		"a refused connection counts as a crash", "suspect",
		"m.found == Dead || ", "m.found != Alive || ",
		func(p plan) bool { return active(p) && p.Cluster }, "a short reset has cost a lease",
	},
}
