//go:build synctests

package simulation

import (
	"strings"
	"time"

	"github.com/iggykafka/gateway/clienttest/internal/history"
)

// maxWrites is about how many file operations an append, a checkpoint and a compaction take together.
const maxWrites = 100

// crashWhileWriting kills the gateway between two file operations.
func crashWhileWriting(t target) (e effect) {
	t.BeforeWrite(1+t.random.Int64N(maxWrites), time.Second, func() { e = crash(t) })
	return e
}

// powerFailure also loses all that was not synced, or a random part of it.
func powerFailure(t target) effect {
	e := crashWhileWriting(t)
	t.PowerOff(t.random, pick(t.random, 0, 0, 50, 90))
	return e
}

// loseUnsyncedWrites ends a seed without storage.sync. A power failure may then lose acknowledged
// records, so it gets a workload of its own.
func (r *run) loseUnsyncedWrites(config history.Config) {
	config.Topic, config.Copiers, config.Compaction = "unsynced", false, false
	r.workload = history.Start(r.t, config)
	time.Sleep(time.Duration(r.random.Int64N(int64(10 * time.Second)))) // up to two checkpoints
	r.hit = nil
	r.log.Info("inject fault: power failure")
	e := powerFailure(target{Gateway: r.Gateways[0], run: r, random: r.random})
	r.workload.VerifyAfterLoss(r.t, func() { r.heal([]effect{e}) })
}

// reportsUnsyncedLoss recognizes the log line for a gap that loseUnsyncedWrites has left in a segment.
func (r *run) reportsUnsyncedLoss(line string) bool {
	return r.plan.Embedded && !r.plan.Sync && strings.Contains(line, "has lost pages that were not known to be synced")
}
