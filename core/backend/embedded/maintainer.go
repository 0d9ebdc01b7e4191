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
// segments, retention, compaction and checks of the free space. A checkpoint saves a partition's
// state in the metadata store, so that recovery has less to scan.
type maintainer struct {
	*logStorage
	retention         *retention
	compactor         *compactor
	topics            *topicTable
	retentionInterval time.Duration
	wake              watch.Watcher // runs an iteration of the loop in run before the next tick
}

// start launches the background goroutines: one for compaction, one for the shared log, and one for
// everything else.
func (m *maintainer) start() {
	select {
	case <-m.wake: // work queued by recovery waits for the first tick
	default:
	}
	m.disk.checkDisk()
	// Start the flush.ms timers for records that the previous process left unsynced.
	for _, t := range m.topics.all() {
		m.topics.scheduleFlushes(t)
	}
	m.tasks.Go(m.run)
	m.tasks.Go(func() { m.compactor.run(m.tasks.ctx) })
	m.tasks.Go(func() { trimmer{m.logStorage, m.topics}.run(m.tasks.ctx) })
}

// stop cancels the background work and waits for it.
func (m *maintainer) stop() {
	m.tasks.stop()
	m.tasks.Wait()
}

// run is the loop for all background work except compaction and the shared log. On a full disk, it
// applies retention in every round instead of waiting for the retention interval.
func (m *maintainer) run() {
	checkpoints := time.NewTicker(checkpointInterval)
	defer checkpoints.Stop()
	retention := time.NewTicker(m.retentionInterval)
	defer retention.Stop()
	for {
		select {
		case <-m.tasks.ctx.Done():
			return
		case <-m.wake:
		case <-checkpoints.C:
		case <-retention.C:
			m.retention.apply()
			continue
		}
		if m.disk.checkDisk(); m.disk.full() {
			m.retention.apply()
		}
		m.checkpoints.syncFullSegments()
		// Checkpoint the partitions that have changed. false means that their logs may not be synced.
		err := m.checkpoints.save(m.checkpoints.takeDirty(), false)
		if err != nil && m.meta.failure() == nil { // a failure of the metadata store is already logged
			m.log.Warn("checkpoint failed; recovery at the next start will take longer", errorField(err))
		}
	}
}
