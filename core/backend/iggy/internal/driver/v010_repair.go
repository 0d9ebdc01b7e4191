package driver

// Iggy 0.10.0 cannot start again if its last checkpoint lies at the end of a deleted segment. Apache's pull request 4988
// fixes that. No client can see or prevent it, so the gateway can only tell operators of the script that does.

// RepairAdvice tells how to start a server with Capabilities.StartNeedsRepair.
const RepairAdvice = "run scripts/repair-iggy-0.10.sh before every start of Iggy 0.10.0, as docs/tasks/run-on-iggy.md shows"

// ExitAdvice is for a server that does not respond, and may be one with Capabilities.StartNeedsRepair.
const ExitAdvice = "if Iggy keeps exiting, " + RepairAdvice
