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
	ctx  context.Context // ends when they are to end
	stop context.CancelFunc
}

// keeper schedules what goes on behind the calls: checkpoints, bringing full
// segments to the disk, retention, compaction, and watching the free space.
type keeper struct {
	*logStorage
	retention         *retention
	compactor         *compactor
	topics            *topicTable
	retentionInterval time.Duration
	wake              watch.Watcher // do not wait for the clock
}

func (k *keeper) start() {
	select {
	case <-k.wake: // what recovery has left to do waits for the first turn
	default:
	}
	k.disk.look()
	for _, t := range k.topics.all() {
		k.topics.scheduleFlushes(t)
	}
	k.tasks.Go(k.run)
	k.tasks.Go(func() { k.compactor.run(k.tasks.ctx) })
}

// stop ends the work and waits for it.
func (k *keeper) stop() {
	k.tasks.stop()
	k.tasks.Wait()
}

func (k *keeper) run() {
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
		if k.disk.look(); k.disk.full() {
			k.retention.apply()
		}
		k.checkpoints.settleFull()
		err := k.checkpoints.save(k.checkpoints.takeDirty(), false)
		if err != nil && k.meta.failure() == nil { // else it has been said
			k.log.Warn("checkpoint failed; recovery at the next start will take longer", cause(err))
		}
	}
}
