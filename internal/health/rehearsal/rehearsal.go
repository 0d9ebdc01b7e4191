// Package rehearsal tests a live cluster while its operator breaks something. It is an ordinary
// Kafka client, and causes no fault itself.
//
// A rehearsal creates a topic, and runs an idempotent producer, a transactional producer and a
// consumer group on it. At the end it waits for them to recover, reads the topic, and has package
// anomaly compare that with all that the clients observed. Then it deletes the topic and the group.
//
// The checker needs the whole history in memory. So a rehearsal writes at most maxRecords, and a
// longer one writes more slowly.
package rehearsal

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// MaxDuration keeps the rounds of the slowest rehearsal a few seconds apart.
	MaxDuration = 24 * time.Hour

	// minPause is how long writes must wait before that alone counts as an interruption.
	minPause = 5 * time.Second

	// maxSuspension is well below the day after which Kafka forgets an idle producer. Committed offsets
	// and the topic's records expire later.
	maxSuspension = 12 * time.Hour

	maxRecords = 300_000
	// minPeriod is the shortest time between two rounds of a client. In a round, a producer writes
	// one record to each partition.
	minPeriod = 20 * time.Millisecond
	// tick is the time between two checks of the clients' progress, and between two attempts.
	tick = 250 * time.Millisecond
)

var retries = backoff.Policy{First: tick}

// Config describes a rehearsal. All fields but Configs and HowToReport are required.
type Config struct {
	// NewClient returns a client of the cluster, which need not have connected yet.
	NewClient func(...kgo.Opt) (*kgo.Client, error)
	// Prefix begins the name that the topic, the group and the transactional ID share.
	Prefix string
	// Replicas is the topic's replication factor, or -1 for the cluster's default.
	Replicas int16
	// Configs are the topic's. Those that limit its retention are ignored.
	Configs map[string]*string
	// Duration is how long the operator has. Wait limits the recovery after that, and the final read.
	Duration, Wait time.Duration
	// Timeout limits each other step, such as the start of the clients and the removal of the topic.
	Timeout time.Duration
	// Log receives events, and Progress the counts at every tick. Only Run's goroutine calls them.
	Log      func(string)
	Progress func(Counts)
	// FaultReported is true once each time that the operator says that a fault has happened, which the
	// clients may not have noticed. HowToReport tells the operator how to say so.
	FaultReported func() bool
	HowToReport   string
}

// Run rehearses until the duration has passed or ctx ends. In both cases it goes on to check the
// history and to clean up. An error means that the clients could not start.
func Run(ctx context.Context, config Config) (report Report, err error) {
	c := &cluster{newClient: config.NewClient, name: config.Prefix + strings.ToLower(rand.Text()[:10])}
	for _, name := range slices.Sorted(maps.Keys(keepRecords)) {
		if config.Configs[name] != nil {
			config.Log(fmt.Sprintf("Warning: %s is ignored, because the check needs every record.", name))
		}
	}
	afterwards := context.WithoutCancel(ctx)
	// Ctrl-C does not cancel this request, because the deletion could then overtake it.
	err = within(afterwards, config.Timeout, func(ctx context.Context) error { return c.createTopic(ctx, config.Replicas, config.Configs) })
	if refusal(err) == nil { // Without a response, the topic may exist too.
		defer func() { report.LeftBehind = cleanUp(afterwards, c, config) }()
	}
	if err != nil {
		return Report{}, fmt.Errorf("creating topic %s: %w", c.name, err)
	}

	period := roundPeriod(config.Duration, c.partitions)
	r := &run{Config: config, cluster: c, recorder: new(recorder), monitor: newMonitor(c.partitions, period)}
	stop := startWorkload(afterwards, c, period, r.recorder, r.monitor)
	defer stop()
	// The clients rest for a period between their rounds. It can take three such rests until a transaction has been
	// committed and a new record consumed, so the waits for their progress allow for those.
	rests := 3 * period
	if err := within(ctx, config.Timeout+rests, r.awaitStart); err != nil {
		return Report{}, err
	}
	config.Log(fmt.Sprintf("The clients are running on %v.", c))
	began := time.Now()
	r.monitor.arm() // from now on, it counts interruptions and pauses
	config.Log(fmt.Sprintf("Break something now, and repair it. The check follows in %v, or after Ctrl-C.", config.Duration))
	if config.HowToReport != "" {
		config.Log("If the fault interrupts nothing, report it with: " + config.HowToReport)
	}
	_ = within(ctx, config.Duration, func(ctx context.Context) error { return r.watch(ctx, r.recorder.full) }) // any end is a normal one

	config.Log(fmt.Sprintf("Checking, which waits up to %v for the cluster. Ctrl-C may now leave the topic and the group behind.", config.Wait))
	stalled := within(afterwards, config.Wait+rests, r.awaitProgress)
	report = Report{Topic: c.name, Partitions: c.partitions, ReplicationFactor: c.replicas, Duration: seconds(time.Since(began))}
	report.Interruptions, report.LongestPause = r.monitor.finish()
	stop()
	stalled = cmp.Or(stalled, within(afterwards, config.Timeout, r.readLastOffsets))
	history, unread := r.completeHistory(afterwards, stalled == nil)
	report.Counts = r.recorder.counts()
	// The verdict also depends on what has hindered the check: clients that have not recovered, an incomplete final
	// read, and the time for which this process was suspended.
	report.judge(history, obstacles{stalled: stalled, unread: unread, suspended: r.monitor.suspension()})
	return report, nil
}

// roundPeriod spreads maxRecords over a duration.
func roundPeriod(duration time.Duration, partitions int32) time.Duration {
	const producers = 2
	return max(minPeriod, duration/maxRecords*producers*time.Duration(partitions))
}

func within(ctx context.Context, timeout time.Duration, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return step(ctx)
}

// run follows the running clients.
type run struct {
	Config
	cluster  *cluster
	recorder *recorder // keeps what the clients observe, for the check
	monitor  *monitor  // follows the clients' progress, and finds interruptions
}

// watch reports events and progress until done returns true or ctx ends.
func (r *run) watch(ctx context.Context, done func() bool) error {
	for range retries.Attempts(ctx) {
		if r.FaultReported() {
			r.monitor.reportFault()
		}
		finished := done() // first, so that the events include the recovery that ends the wait
		for _, event := range r.monitor.poll() {
			r.Log(event)
		}
		r.Progress(r.recorder.counts())
		if finished {
			return nil
		}
	}
	return ctx.Err()
}

// awaitStart waits until every client works. It gives up at a refusal, such as that of an ACL.
func (r *run) awaitStart(ctx context.Context) error {
	since := time.Now()
	err := r.watch(ctx, func() bool { return r.monitor.stalled(since) == nil || r.monitor.refused() != nil })
	if refused := r.monitor.refused(); refused != nil {
		return refused
	}
	if stalled := r.monitor.stalled(since); err != nil && stalled != nil {
		return fmt.Errorf("the clients did not start within %v: %w", r.Timeout, stalled)
	}
	return err
}

// awaitProgress waits until every client has completed new work, and no interruption is open.
func (r *run) awaitProgress(ctx context.Context) error {
	since := time.Now()
	_ = r.watch(ctx, func() bool { return r.monitor.stalled(since) == nil })
	return r.monitor.stalled(since)
}

// readLastOffsets records the group's offsets once more. The consumer reads them only before it commits, so no read
// has yet followed its last commit before it stopped or stalled.
func (r *run) readLastOffsets(ctx context.Context) error {
	return r.cluster.retry(ctx, func(client *kgo.Client) error { return r.cluster.readOffsets(ctx, client, r.recorder) })
}

// completeHistory adds the final read to the history. An error means that the read is incomplete.
// Clients that have not recovered have used up the wait, so the read then gets only the timeout.
func (r *run) completeHistory(ctx context.Context, recovered bool) (anomaly.History, error) {
	history, limit := r.recorder.snapshot(), r.Timeout
	if recovered {
		limit = max(limit, r.Wait)
	}
	err := within(ctx, limit, func(ctx context.Context) (err error) {
		history.Log, err = r.cluster.readLog(ctx)
		return err
	})
	if errors.Is(err, errTopicGone) {
		r.Log("The cluster responds, but no longer has the topic.")
		return history, nil
	}
	return history, err
}

// cleanUp deletes the topic and the group. It logs and returns what may be left.
func cleanUp(ctx context.Context, c *cluster, config Config) []string {
	left := []string{}
	ctx, cancel := context.WithTimeout(ctx, config.Timeout)
	defer cancel()
	note := func(kind string, err error) {
		if err != nil {
			left = append(left, kind)
			config.Log(fmt.Sprintf("Warning: the %[1]s may be left (%[3]v). Remove it with the command \"%[1]ss delete %[2]s\".", kind, c.name, err))
		}
	}
	note("topic", c.deleteTopic(ctx))
	note("group", c.deleteGroup(ctx))
	return left
}
