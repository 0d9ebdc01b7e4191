//go:build synctests

package simulation

// healthMutants are for TestHealth.
var healthMutants = []mutant{
	{
		"health: a write that keeps failing is no problem", "internal/feature/watchdog/backend.go",
		"err = results[i].Err", "err = nil",
		onIggy, "false health: ",
	},
	{
		"health: a problem ends when its clients give up", "internal/feature/watchdog/suspects.go",
		"known.passed && !known.needsWrite():", "known.passed:",
		onIggy, "false health: .*given up",
	},
}
