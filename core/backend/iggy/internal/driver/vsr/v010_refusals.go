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
	log     *zap.Logger
	tasks   *tasks.Group
	probing *semaphore.Weighted

	mu       sync.Mutex
	suspects map[partition]*suspect
}

// suspect is a partition that is being probed. refusals.mu guards it.
type suspect struct{ refused bool }

func newRefusals(d *Driver) *refusals {
	return &refusals{
		probe: server010{d}.probe, refuses: d.refusesPartition, log: d.log,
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

// check returns the error for the requests of a refused partition, or nil.
func (r *refusals) check(p partition) error {
	if !r.Refused(p.topic, p.id) {
		return nil
	}
	return driver.Unavailable(fmt.Errorf("partition %d of topic %s in stream %s: %w", p.id, p.topic.Name, p.topic.Stream, driver.ErrRefused))
}

// observe records the result of an attempt. limit is how long the probes of a new suspect have to be refused.
func (r *refusals) observe(p partition, result error, limit time.Duration) {
	refused := result != nil && r.refuses(result)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch s := r.suspects[p]; {
	case result == nil && s != nil:
		r.release(p, s)
	case refused && s == nil:
		s = new(suspect)
		r.suspects[p] = s
		r.tasks.Go(func(ctx context.Context) { r.follow(ctx, p, s, limit) })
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
func (r *refusals) follow(ctx context.Context, p partition, s *suspect, limit time.Duration) {
	began := time.Now()
	for r.probing.Acquire(ctx, 1) == nil {
		overdue := time.Since(began) >= limit
		result := r.probe(ctx, p)
		r.probing.Release(1)
		suspected, refused := r.judge(p, s, result, overdue)
		pause := limit / suspectProbes
		if refused { // only a probe can end that, so they are as frequent as the attempts of a request
			pause = min(pause, pool.Pacing.Max)
		}
		if !suspected || backoff.Sleep(ctx, pause) != nil {
			return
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
		r.log.Error("Iggy keeps refusing a partition, so its requests fail at once until Iggy serves it; "+driver.RefusalRemedy, append(p.fields(), zap.Error(result))...)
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

// noteAttempt passes the result of an attempt to d.refusals. The internal stream is exempt: its journal has timeouts of
// its own, on which the lease depends.
func (d server010) noteAttempt(p partition, result error) {
	if p.topic.Stream == d.priorityStream {
		return
	}
	limit := d.cfg.RequestTimeout
	if d.nodes.Replicated() {
		limit *= electionTimeouts
	}
	d.refusals.observe(p, result, limit)
}

// probe polls past the end of a partition, once.
func (d server010) probe(ctx context.Context, p partition) error {
	from := iggcon.OffsetPollingStrategy(math.MaxUint64)
	request := d.pollRequest(p, from, codec.Poll(p.topic.Stream, p.topic.Name, p.id, from, 1))
	request.Memory = nil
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
