//go:build synctests

package simulation

// partitionMutants are in the partitions of the Iggy backend.
var partitionMutants = []mutant{
	{
		"DeleteRecords not stored in Iggy", "trim",
		"metastore.SetNumber(key, before)", "metastore.SetNumber(key, 1)",
		both(onIggy, with("deleter")), "undeleted: ",
	},
	{
		"lookup by time ignores early timestamps", "atLeast",
		"max(ms, l.skew)-l.skew", "ms",
		both(recordFormat, with("lookups")), "wrong lookup: ",
	},
	{
		"a displaced batch is acknowledged", "Store",
		"if at.First != r.PlannedFirst {", "if at.First < r.PlannedFirst {",
		batchFormat, misread,
	},
	{
		"the session of a late send is not revoked", "Revoke",
		"successor.replaces = pooled.sender.Client", "_ = pooled",
		both(recordFormat, revokes), misread,
	},
}
