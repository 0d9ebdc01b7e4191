package vsr

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Server 0.10.0 refuses a partition for good if it finds its files damaged at a start. A deletion that has failed is
// enough for that, until Apache's pull request 5384. The server then answers every request for the partition with error
// 58, which also means "overloaded" and "still loading". The driver repeats such a request for a whole request timeout,
// and the other partitions of the same Kafka request would wait for it every time.
//
// So the first refusal of any request makes a partition a suspect, which the driver probes with polls. If those keep
// being refused, the partition counts as refused, and its requests fail at once. The first success ends both states.
// Only the probes count, because an overloaded server refuses sends too. On a cluster, the same goes for a partition
// whose primary is unreachable, and is not replaced.
//
// The journal is probed too, so that health checks can name it. But its requests never fail for that reason, because it
// has timeouts of its own, on which the lease depends.

const (
	// suspectProbes is the number of probes after the first that a suspect gets before it counts as refused. They are few,
	// because an election makes suspects of many partitions.
	suspectProbes = 5
	// probesAtOnce keeps the probes of many partitions from taking all connections.
	probesAtOnce = 2
)

// refusals tracks the partitions whose requests the server does not accept. It is safe for concurrent use.
type refusals struct {
	// probe polls a partition once. refuses reports whether a request's error counts against its partition.
	probe   func(context.Context, partition) error
	refuses func(error) bool
	// limit returns how long the probes of a suspect have to be refused.
	limit func() time.Duration
	// exempt is the stream of the journal.
	exempt  string
	log     *zap.Logger
	tasks   *tasks.Group
	probing *semaphore.Weighted

	mu       sync.Mutex
	suspects map[partition]*suspect
}

// suspect is a partition that is being probed.
type suspect struct {
	refused bool // guarded by refusals.mu
	// wanted holds a token if a request has failed since the last probe.
	wanted chan struct{}
}

// awaitProbe waits until the next probe of a refused partition is due. While clients want the partition, probes are as
// frequent as the attempts of a request. Otherwise they are rare, because the server logs each.
func (s *suspect) awaitProbe(ctx context.Context, idle time.Duration) {
	_ = backoff.Sleep(ctx, pool.Pacing.Max)
	select {
	case <-s.wanted:
	case <-time.After(idle):
	case <-ctx.Done():
	}
}

func newRefusals(d *Driver) *refusals {
	return &refusals{
		probe: server010{d}.probe, refuses: d.refusesPartition, limit: d.refusalLimit, exempt: d.priorityStream, log: d.log,
		tasks: tasks.New(), probing: semaphore.NewWeighted(probesAtOnce), suspects: map[partition]*suspect{},
	}
}

// Refused implements driver.Refusals.
func (r *refusals) Refused(t driver.Topic, id uint32) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.suspects[partition{t, id}]
	return s != nil && s.refused
}

// PriorityRefused implements driver.Refusals.
func (r *refusals) PriorityRefused() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, s := range r.suspects {
		if s.refused && p.topic.Stream == r.exempt {
			return true
		}
	}
	return false
}

// check returns the error for the requests of a refused partition, or nil.
func (r *refusals) check(p partition) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.suspects[p]
	if s == nil || !s.refused || p.topic.Stream == r.exempt {
		return nil
	}
	select {
	case s.wanted <- struct{}{}:
	default:
	}
	return driver.Unavailable(fmt.Errorf("partition %d of topic %s in stream %s: %w", p.id, p.topic.Name, p.topic.Stream, driver.ErrRefused))
}

// observe records the result of an attempt.
func (r *refusals) observe(p partition, result error) {
	refused := result != nil && r.refuses(result)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch s := r.suspects[p]; {
	case result == nil && s != nil:
		r.release(p, s)
	case refused && s == nil:
		s = &suspect{wanted: make(chan struct{}, 1)}
		r.suspects[p] = s
		r.tasks.Go(func(ctx context.Context) { r.follow(ctx, p, s) })
	}
}

// release ends the suspicion. The caller holds mu.
func (r *refusals) release(p partition, s *suspect) {
	delete(r.suspects, p)
	if s.refused {
		r.log.Info("Iggy no longer refuses a partition", p.fields()...)
	}
}

// follow probes a suspect until it is released.
func (r *refusals) follow(ctx context.Context, p partition, s *suspect) {
	began, limit := time.Now(), r.limit()
	for r.probing.Acquire(ctx, 1) == nil {
		overdue := time.Since(began) >= limit
		result := r.probe(ctx, p)
		r.probing.Release(1)
		switch suspected, refused := r.judge(p, s, result, overdue); {
		case !suspected:
			return
		case refused:
			s.awaitProbe(ctx, limit)
		default:
			_ = backoff.Sleep(ctx, limit/suspectProbes) // Acquire notices the end of ctx
		}
	}
}

// judge records the result of a probe, and returns the partition's state. overdue says that all probes have been
// refused for long enough.
func (r *refusals) judge(p partition, s *suspect, result error, overdue bool) (suspected, refused bool) {
	counts := result != nil && r.refuses(result)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.suspects[p] != s: // a request has succeeded meanwhile
		return false, false
	case counts && overdue && !s.refused:
		s.refused = true
		r.log.Error("Iggy keeps refusing the requests of a partition; "+driver.RefusalRemedy, append(p.fields(), zap.Error(result))...)
	case counts:
	case s.refused && isOutage(result): // a restart of the server need not have changed anything
	default:
		r.release(p, s)
		return false, false
	}
	return true, s.refused
}

// isOutage reports whether a request has failed because no server has answered it.
func isOutage(err error) bool {
	return driver.IsUnreachable(err) && !driver.UnreadableOrTooLarge(err) && !errors.As(err, new(*driver.Recreated))
}

// refusesPartition reports whether an error is about one partition of a server that otherwise works.
func (d *Driver) refusesPartition(err error) bool {
	if d.nodes.Replicated() {
		return d.nodes.Up() && isOutage(err)
	}
	return errors.Is(err, refusedError{})
}

// refusalLimit is longer on a cluster, where an election refuses requests too.
func (d *Driver) refusalLimit() time.Duration {
	if d.nodes.Replicated() {
		return driver.ElectionTimeouts * d.cfg.RequestTimeout
	}
	return d.cfg.RequestTimeout
}

// probe polls past the end of a partition, once.
func (d server010) probe(ctx context.Context, p partition) error {
	poll := codec.Poll(p.topic.Stream, p.topic.Name, p.id, iggcon.OffsetPollingStrategy(math.MaxUint64), 1)
	request := node.Request{Request: poll, Lane: pool.Poll, Name: pool.NamePoll}
	topic := d.routes.of(p.topic)
	r, err := d.routeOf(ctx, topic, p)
	if err != nil {
		return err
	}
	request.Command.Context = r.Context
	_, err = d.attempt(ctx, r.primary, p, request)
	if blamesRoute(err) {
		topic.fail(p.id, r)
	}
	return err
}

// fields identify the partition in a log line.
func (p partition) fields() []zap.Field {
	return []zap.Field{zap.String("stream", p.topic.Stream), zap.String("topic", p.topic.Name), zap.Uint32("partition", p.id)}
}
