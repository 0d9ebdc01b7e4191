package embedded

import (
	"context"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/watch"
)

// tasks are the goroutines that the store waits for before it closes its files.
type tasks struct {
	sync.WaitGroup
	ctx  context.Context // canceled when the tasks must stop
	stop context.CancelFunc
}

// maintainer schedules the background work: checkpoints, syncs of full
// segments, retention, compaction and checks of the free space.
type maintainer struct {
	*logStorage
	retention         *retention
	compactor         *compactor
	topics            *topicTable
	retentionInterval time.Duration
	wake              watch.Watcher // starts a round before the next tick
}

// start launches the background goroutines: one for compaction, and one for everything else.
func (k *maintainer) start() {
	select {
	case <-k.wake: // work queued by recovery waits for the first tick
	default:
	}
	k.disk.checkDisk()
	// Start the flush.ms timers for records that the previous process left unsynced.
	for _, t := range k.topics.all() {
		k.topics.scheduleFlushes(t)
	}
	k.tasks.Go(k.run)
	k.tasks.Go(func() { k.compactor.run(k.tasks.ctx) })
}

// stop cancels the background work and waits for it.
func (k *maintainer) stop() {
	k.tasks.stop()
	k.tasks.Wait()
}

// run is the loop for all background work except compaction. On a full disk, it applies retention
// in every round instead of waiting for the retention interval.
func (k *maintainer) run() {
	checkpoints := time.NewTicker(checkpointInterval)
	defer checkpoints.Stop()
	retention := time.NewTicker(k.retentionInterval)
	defer retention.Stop()
	for {
		select {
		case <-k.tasks.ctx.Done():
			return
		case <-k.wake:
		case <-checkpoints.C:
		case <-retention.C:
			k.retention.apply()
			continue
		}
		if k.disk.checkDisk(); k.disk.full() {
			k.retention.apply()
		}
		k.checkpoints.syncFullSegments()
		// Checkpoint the partitions that have changed. Their logs may have unsynced writes (false).
		err := k.checkpoints.save(k.checkpoints.takeDirty(), false)
		if err != nil && k.meta.failure() == nil { // a failure of the metadata store is already logged
			k.log.Warn("checkpoint failed; recovery at the next start will take longer", errorField(err))
		}
	}
}
