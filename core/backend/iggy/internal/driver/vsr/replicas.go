package vsr

import (
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
)

// This file holds the driver's state for each partition in use. Above all, that is the "known end": the log end offset
// that a cluster has shown or confirmed. barrier.go uses it to recognize the responses of a node that lags behind.

// replicatedLog is what the driver knows about a partition.
type replicatedLog struct {
	route cluster.Route
	stall stall
	// barrier holds a token while a barrier is in progress.
	barrier chan struct{}
	// created is when this driver created the topic, or zero.
	created time.Time

	mu sync.Mutex
	// end is a log end offset that the cluster has committed.
	end uint64
}

func (l *replicatedLog) knownEnd() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.end
}

// raise records a log end offset that some node has shown.
func (l *replicatedLog) raise(end uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end = max(l.end, end)
}

// confirm records a log end offset that a quorum has confirmed. before is the known end from before the request. If
// end is below it, the log has lost messages or the topic was recreated. The driver then accepts the lower end, and
// leaves it to its caller to notice the loss.
func (l *replicatedLog) confirm(before, end uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if end < before || end > l.end {
		l.end = end
	}
}

// replicatedLogs holds a replicatedLog for each partition in use.
type replicatedLogs struct {
	mu     sync.Mutex
	topics map[driver.Topic]replicatedTopic
}

type replicatedTopic struct {
	created time.Time
	logs    map[uint32]*replicatedLog
}

func (r *replicatedLogs) get(p partition) *replicatedLog {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.topics[p.topic]
	if t.logs == nil {
		t.logs = map[uint32]*replicatedLog{}
		r.topics[p.topic] = t
	}
	if t.logs[p.id] == nil {
		t.logs[p.id] = &replicatedLog{barrier: make(chan struct{}, 1), created: t.created}
	}
	return t.logs[p.id]
}

// created starts afresh for a topic that did not exist at the given time.
func (r *replicatedLogs) created(t driver.Topic, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.topics[t] = replicatedTopic{created: at}
}

// forget drops a topic that no longer exists.
func (r *replicatedLogs) forget(t driver.Topic) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.topics, t)
	delete(r.topics, driver.Topic{Stream: t.Stream, Name: t.Name}) // created has stored the topic without Topic.Created
}
