package history

import (
	"errors"
	"sync"
	"sync/atomic"
)

// recorder collects a History from concurrent clients.
type recorder struct {
	clock atomic.Int64
	idle  atomic.Bool // clients begin no new round

	mu      sync.Mutex
	history History
	// produced holds, by producer, when its latest acknowledged send or transaction began.
	produced map[int]int64
	// committed holds, by partition, when the latest acknowledged commit began.
	committed map[int32]int64
	errs      []error

	produceStall, commitStall stallTimer
}

func newRecorder() *recorder {
	return &recorder{produced: map[int]int64{}, committed: map[int32]int64{}}
}

// now returns a time that is later than all that it returned before.
func (r *recorder) now() int64 { return r.clock.Add(1) }

func (r *recorder) addSend(send Send) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Sends = append(r.history.Sends, send)
}

func (r *recorder) addTransaction(transaction Transaction) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Transactions = append(r.history.Transactions, transaction)
}

func (r *recorder) addRun(run []Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Runs = append(r.history.Runs, run)
}

func (r *recorder) addCommit(commit Commit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Commits = append(r.history.Commits, commit)
	if commit.Acknowledged {
		r.committed[commit.Partition] = commit.Start
		r.commitStall.event()
	}
}

func (r *recorder) addOffsetRead(read OffsetRead) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.OffsetReads = append(r.history.OffsetReads, read)
}

// addProgress notes that a producer's work, begun at start, was acknowledged.
func (r *recorder) addProgress(producer int, start int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.produced[producer] = max(r.produced[producer], start)
	r.produceStall.event()
}

// addError notes an error that no fault may cause.
func (r *recorder) addError(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errs = append(r.errs, err)
}

func (r *recorder) err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.errs...)
}

// progress counts the producers and partitions with acknowledged work that began after since.
func (r *recorder) progress(since int64) (producers, partitions int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, start := range r.produced {
		if start > since {
			producers++
		}
	}
	for _, start := range r.committed {
		if start > since {
			partitions++
		}
	}
	return producers, partitions
}
