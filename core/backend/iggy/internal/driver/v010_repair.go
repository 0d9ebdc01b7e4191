package driver

// Iggy 0.10.0 cannot start again if its last checkpoint lies at the end of a deleted segment. Apache's pull request 4988
// fixes that. No client can see or prevent it, so the gateway can only tell operators of the script that does.

// RepairAdvice tells how to start a server with Capabilities.StartNeedsRepair.
const RepairAdvice = "run scripts/repair-iggy-0.10.sh before every start of Iggy 0.10.0, as docs/tasks/run-on-iggy.md shows"

// ExitAdvice is for a server that does not respond, and may be one with Capabilities.StartNeedsRepair.
const ExitAdvice = "if Iggy keeps exiting, " + RepairAdvice

// RepairSteps bring back the intact records that Iggy 0.10.0 fails to read after a start without the script, or because of
// a damaged index (Apache's pull request 5095). No client can tell those from damaged records, with which the restart
// can make Iggy refuse the whole partition. That is why the readable records are saved first.
const RepairSteps = "the records may be intact, so first save the partition's other records, stop Iggy, copy its data directory, " +
	"delete the partition's .index files, and start Iggy with scripts/repair-iggy-0.10.sh, as docs/troubleshooting/recovery.md#failed-reads shows"

// RepairFirst returns the advice for records that the server does not return. lastResort may give them up.
func (c Capabilities) RepairFirst(lastResort string) string {
	if !c.StartNeedsRepair {
		return lastResort
	}
	return RepairSteps + "; only if that fails, " + lastResort
}
