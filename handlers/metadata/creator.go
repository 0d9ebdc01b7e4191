package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// This file creates the missing topics that a Metadata request names.
//
// On Iggy, creating a topic can take minutes, or wait that long behind other creations. A connection's responses are
// sent in order, so a Metadata request that waited so long would also hold up the client's writes to other topics. As
// in Kafka, topics are therefore created in the background.
//
// Unlike in Kafka, requests do wait during the first creationWait, because some clients give up after a few quick
// retries. After that deadline, a request for the topic is told at once to retry. librdkafka sends many such
// requests, and their waits would add up.

const (
	// creationWait is how long a request waits for all of its new topics together.
	creationWait = 2 * time.Second
	// attemptTimeout bounds one creation. Otherwise a backend call that hangs would prevent all further attempts to
	// create that topic.
	attemptTimeout = 5 * time.Minute
	// maxAttempts bounds the memory of unfinished creations.
	maxAttempts = 4096
)

// creator creates topics in the background. It is safe for concurrent use.
type creator struct {
	topics backend.Topics
	log    *zap.Logger

	running context.Context // canceled by stop
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu       sync.Mutex          // also keeps an attempt from starting during stop
	attempts map[string]*attempt // the unfinished ones, by topic name
}

// attempt is the creation of one topic. Its result and errors are valid once done is closed.
type attempt struct {
	deadline time.Time // after this time, requests no longer wait for the result
	done     chan struct{}
	result   entry
	err      error // the backend's error
	panicked error // set if the creation has panicked
}

func newCreator(topics backend.Topics, log *zap.Logger) *creator {
	running, cancel := context.WithCancel(context.Background())
	return &creator{topics: topics, log: log, running: running, cancel: cancel, attempts: map[string]*attempt{}}
}

// stop cancels the unfinished attempts and waits for them. No attempt starts afterwards.
func (c *creator) stop() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.workers.Wait()
}

// start returns the attempt that is creating a topic. If there is none yet, it charges the caller's quota and starts
// one. If it cannot start one, it returns nil and an error code that makes the client retry.
//
// previous is the same request's latest attempt, or nil. A new attempt shares its deadline, and calls the backend
// only after previous has finished, so that one request cannot fill the backend's queue.
func (c *creator) start(ctx context.Context, call handler.Call, n backend.NewTopic, previous *attempt) (_ *attempt, code int16) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a := c.attempts[n.Name]; a != nil {
		return a, 0
	}
	if len(c.attempts) >= maxAttempts || c.running.Err() != nil {
		return nil, kerr.LeaderNotAvailable.Code
	}
	charged := call.ChargePartitions(int(n.Partitions), true)
	if !charged {
		return nil, kerr.UnknownTopicOrPartition.Code
	}
	a := &attempt{deadline: time.Now().Add(creationWait), done: make(chan struct{}), result: notReady(&n.Name)}
	if previous != nil {
		a.deadline = previous.deadline
	}
	c.workers.Go(func() {
		defer c.finish(n.Name, a)
		if previous != nil {
			<-previous.done
		}
		if c.running.Err() != nil {
			return
		}
		// The creation outlives the request, but is canceled when the gateway stops.
		work, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
		defer cancel()
		stop := context.AfterFunc(c.running, cancel)
		defer stop()
		a.result, a.err = c.create(work, call, n)
	})
	c.attempts[n.Name] = a
	return a, 0
}

// finish ends an attempt, and must be deferred. A panic in the background would crash the gateway. So finish recovers
// it, and attempt.await repeats it in each waiting request, where it only closes a connection.
func (c *creator) finish(name string, a *attempt) {
	if p := recover(); p != nil {
		a.panicked = fmt.Errorf("%v\n%s", p, debug.Stack())
	}
	err := cmp.Or(a.panicked, a.err)
	if err != nil && time.Now().After(a.deadline) {
		c.log.Warn("the automatic creation of a topic has failed after the response; its client keeps trying", zap.String("topic", name), zap.Error(err))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.attempts, name)
	close(a.done)
}

func (c *creator) create(ctx context.Context, call handler.Call, n backend.NewTopic) (entry, error) {
	t, err := c.topics.CreateTopic(ctx, n)
	topicadmin.AuditCreation(call, kmsg.Metadata, n.Name, errcode.ForTopics(err))
	if errors.Is(err, backend.ErrTopicExists) { // a concurrent request created it first
		t, err = c.topics.Topic(ctx, n.Name)
	}
	switch {
	case err == nil:
		return entryOf(&t), nil
	case errors.Is(err, backend.ErrOutcomeUnknown), errors.Is(err, backend.ErrNotController), ctx.Err() != nil:
		return notReady(&n.Name), err
	}
	return entry{name: &n.Name, code: errcode.ForTopics(err)}, err
}

// await waits for the attempt until its deadline, and reports whether it has finished.
func (a *attempt) await(ctx context.Context) bool {
	ctx, cancel := context.WithDeadline(ctx, a.deadline)
	defer cancel()
	select {
	case <-a.done:
	case <-ctx.Done():
		return false
	}
	if a.panicked != nil {
		panic(a.panicked)
	}
	return true
}

// notReady returns the entry of a topic that may exist soon, so that the client retries.
func notReady(name *string) entry { return entry{name: name, code: kerr.LeaderNotAvailable.Code} }
