//go:build synctests

package simulation

// poolMutants are for TestPool, whose seeds are all suitable.
var poolMutants = []mutant{
	{
		"pool: one abort clears all members", "consumerOf",
		"}{group: r.Group, member: r.MemberID}", "}{group: r.Group}",
		always, "not copied once: ",
	},
	{
		"pool: a marker counts as input", "hadRecords",
		"|| !batch.Control() ||", "|| true ||",
		always, "needless refusals: ",
	},
}
