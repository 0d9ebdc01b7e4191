//go:build synctests

package simulation

// quorumMutants are for TestQuorum, whose seeds are all suitable.
var quorumMutants = []mutant{
	{
		"quorum: the journal does not sync consumer offsets", "create",
		"Durability: s.durability, SyncOffsets: true", "Durability: s.durability",
		always, "stopped: ",
	},
	{
		"quorum: a base does not sync consumer offsets", "Create",
		"Durability: durability, SyncOffsets: true,", "Durability: durability,",
		always, "unreadable: ",
	},
}
