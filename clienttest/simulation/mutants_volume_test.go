//go:build synctests

package simulation

// volumeMutants are for TestVolume, whose seeds are all suitable.
var volumeMutants = []mutant{
	{
		"volume: readable batches count as stored", "core/backend/embedded/scan.go",
		"if r.writesBack && ", "if false && ",
		always, "lost: |false damage: |KAFKA_STORAGE_ERROR|no recovery of",
	},
	{
		"volume: the page cache is trusted", "core/backend/embedded/recover.go",
		"cacheTrusted: sameBoot && !suspect", "cacheTrusted: true",
		always, "false damage: ",
	},
	{
		"volume: a failed sync leaves the store ready", "core/backend/embedded/volume.go",
		"v.syncErr.CompareAndSwap(nil, &err)", "_ = err",
		always, "false signal: ",
	},
	{
		"volume: a hang leaves the store ready", "core/backend/embedded/volume.go",
		"if v.hung.Load() > 0 {", "if v.hung.Load() < 0 {",
		always, "false signal: ",
	},
	{
		"volume: an empty mount point gets a store", "core/backend/embedded/datadir.go",
		"if !d.mustExist {", "if true {",
		always, "a new cluster: ",
	},
}
