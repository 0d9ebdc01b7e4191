//go:build synctests

package simulation

// volumeMutants are for TestVolume, whose seeds are all suitable.
var volumeMutants = []mutant{
	{
		"volume: readable batches count as stored", "scan",
		"if r.writesBack && ", "if false && ",
		always, "lost: |false damage: |KAFKA_STORAGE_ERROR|no recovery of",
	},
	{
		"volume: the page cache is trusted", "recoverAll",
		"cacheTrusted: sameBoot && !suspect", "cacheTrusted: true",
		always, "false damage: ",
	},
	{
		"volume: a failed sync leaves the store ready", "SyncFailed",
		"h.syncErr.CompareAndSwap(nil, &err)", "_ = err",
		always, "false signal: ",
	},
	{
		"volume: a hang leaves the store ready", "Err",
		"if h.hung.Load() > 0 {", "if h.hung.Load() < 0 {",
		always, "false signal: ",
	},
	{
		"volume: an empty mount point gets a store", "MayCreate",
		"if !d.MustExist {", "if true {",
		always, "a new cluster: ",
	},
}
