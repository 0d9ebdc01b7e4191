package rehearsal

import (
	"sync"
	"sync/atomic"

	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
)

// Counts is the work that the cluster has confirmed.
type Counts struct {
	// Acknowledged includes the records of transactions that were aborted later.
	Acknowledged int `json:"acknowledged"`
	Transactions int `json:"committed_transactions"`
	Consumed     int `json:"consumed"`
}

// recorder collects a history from concurrent clients.
type recorder struct {
	clock atomic.Int64

	mu      sync.Mutex
	history anomaly.History
	done    Counts
}

// now returns a time that is later than all that it returned before.
func (r *recorder) now() int64 { return r.clock.Add(1) }

// update changes the history and the counts under the lock.
func (r *recorder) update(change func(*anomaly.History, *Counts)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.history, &r.done)
}

func (r *recorder) counts() Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.done
}

func (r *recorder) snapshot() anomaly.History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.history
}

// full reports whether the history has outgrown its bound. The producers' pace cannot cause that,
// but a consumer that is sent back again and again can.
func (r *recorder) full() bool { return r.counts().Consumed > 3*maxRecords }
