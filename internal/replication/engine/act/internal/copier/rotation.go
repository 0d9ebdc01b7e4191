package copier

import (
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// maxWithheldTime is how long a partition keeps the first place while the source's quota withholds the responses. It is a
// little longer than the 11 seconds over which a broker measures a quota by default.
const maxWithheldTime = 15 * time.Second

// rotation decides with which partition a worker's next fetch begins.
//
// A broker fills a response in the order of the request, and only the response's first batch may exceed the size limits.
// So a large batch is crowded out by any partition before it that has a record, however small. The first place therefore
// moves forward through the partitions, in the order of their names, and stops at each one that was crowded out.
type rotation struct {
	// first is a name and not an index, because a worker's tasks come and go.
	first cluster.Partition
}

// wait is a partition's claim to the first place. It belongs to the job, which can move to another worker.
type wait struct {
	crowdedOutSince time.Time // zero unless the partition is waiting for its turn
	withheldSince   time.Time // when a quota first withheld its next batch in the first place, or zero
}

func (w wait) isWaiting() bool { return !w.crowdedOutSince.IsZero() }

// order returns the tasks, which are sorted by name, in the order of the next fetch.
func (r *rotation) order(tasks []*task) []*task {
	byName := func(t *task, name cluster.Partition) int { return t.job.Name().Compare(name) }
	i, _ := slices.BinarySearchFunc(tasks, r.first, byName)
	return slices.Concat(tasks[i:], tasks[:i])
}

// resume is called with each new share of the jobs, and gives the first place to the one that has waited longest. Over a
// slow link, the shares can change after every fetch, so a job may leave a worker before its turn has come there.
func (r *rotation) resume(tasks []*task) {
	needsNoTurn := func(t *task) bool { return !t.job.wait.isWaiting() || t.job.State() != partition.Copying }
	waiting := slices.DeleteFunc(r.order(tasks), needsNoTurn)
	if len(waiting) == 0 {
		return
	}
	byAge := func(a, b *task) int { return a.job.wait.crowdedOutSince.Compare(b.job.wait.crowdedOutSince) }
	r.first = slices.MinFunc(waiting, byAge).job.Name()
}

// advance moves the first place after a fetch. The tasks are in the order of that fetch, and have their chunks.
func (r *rotation) advance(tasks []*task, results []cluster.Fetched, now time.Time) {
	for i, t := range tasks {
		switch {
		case results[i].Err != nil:
		case !isCrowdedOut(t, results[i]):
			t.job.wait = wait{}
		case !t.job.wait.isWaiting():
			t.job.wait.crowdedOutSince = now
		}
	}
	first := &tasks[0].job.wait
	if isThrottled(results[0]) && first.outlastsThrottle(now) {
		return
	}
	first.crowdedOutSince = time.Time{} // it has had its turn, even if that has brought no records
	r.first = tasks[nextFirst(tasks, results)%len(tasks)].job.Name()
}

// outlastsThrottle reports whether a partition keeps the first place although a quota has withheld the response.
//
// If each withheld response counted as a turn, the few that are delivered could always fall to the same partitions. But
// the worker cannot see whether the batch is too large for the quota, and would block the others for ever. So a
// partition keeps its place for maxWithheldTime, once for each batch. After that, each of its turns is a single fetch.
func (w *wait) outlastsThrottle(now time.Time) bool {
	if !w.isWaiting() {
		return false
	}
	if w.withheldSince.IsZero() {
		w.withheldSince = now
	}
	return now.Sub(w.withheldSince) < maxWithheldTime
}

// nextFirst returns the index of the first task that was crowded out, apart from the one that has just had its turn.
// Without such a task, it returns the index after the last one that got a chunk.
func nextFirst(tasks []*task, results []cluster.Fetched) int {
	for i := 1; i < len(tasks); i++ {
		if isCrowdedOut(tasks[i], results[i]) {
			return i
		}
	}
	for i, t := range slices.Backward(tasks) {
		if t.hasChunk() {
			return i + 1
		}
	}
	// No task got a chunk. The source's quota may have rejected the response only because the first partition's batch
	// is too large. Let another partition go first, so that this one does not block them all.
	if slices.ContainsFunc(results, isThrottled) {
		return 1
	}
	return 0
}

// isCrowdedOut reports whether a task got no chunk although its partition has records to copy.
func isCrowdedOut(t *task, result cluster.Fetched) bool {
	return result.Err == nil && !t.hasChunk() && t.position() < result.Chunk.End
}

func isThrottled(result cluster.Fetched) bool { return errors.Is(result.Err, cluster.ErrThrottled) }
