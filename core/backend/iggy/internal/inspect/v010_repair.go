package inspect

import "github.com/iggykafka/gateway/core/backend/iggy/internal/driver"

// CheckRepair tells of the script that Iggy 0.10.0 needs until Apache's pull request 4988. It is only a note, because no
// client can see whether the script runs.
func (i Inspector) CheckRepair() {
	if i.Server.Capabilities().StartNeedsRepair {
		i.note("without the repair script, a restart of this version of Iggy can make records unreadable and stop it for good, and doctor cannot see whether the script runs; " + driver.RepairAdvice)
	}
}
