package rehearsal

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// work is what one of the three clients does.
type work string

const (
	writes       work = "writes"
	transactions work = "transactions"
	commits      work = "consumer"
)

// activity is work that must make progress: that of one partition, or the transactions.
type activity struct {
	work      work
	partition int32
}

type progress struct {
	began time.Time // of the newest work that has been completed
	ended time.Time // of the last completion
}

// monitor finds interruptions and measures pauses. It is a hook of the clients.
//
// An interruption begins with evidence that something broke: a connection that was in constant use
// has failed, or a partition has another leader or has accepted no write for minPause. Idle
// connections, dials and slow transactions do not count, because they also occur on a healthy
// cluster. It ends when every activity has completed work that began after the latest evidence.
//
// If this process is suspended, its requests time out and its connections are closed, although the
// cluster is healthy. So failed connections and pauses are no evidence from then until every
// activity has completed new work.
type monitor struct {
	period time.Duration // the clients' own rest between rounds, which is no pause

	mu            sync.Mutex
	armed         bool // The start and the end of the clients are no interruptions.
	progress      map[activity]progress
	longest       map[work]time.Duration
	errs          map[work]error // the last error since the client's last progress
	leaders       map[int32]int32
	interruptions []Interruption
	evidence      time.Time // the time of the open interruption's latest evidence; zero if none is open
	running       time.Time // when this process was last seen to run
	resumed       time.Time // the end of a suspension from which the clients have yet to recover, or zero
	suspended     time.Duration
	events        []string
}

func newMonitor(partitions int32, period time.Duration) *monitor {
	m := &monitor{
		period: period, progress: map[activity]progress{{work: transactions}: {}}, longest: map[work]time.Duration{},
		errs: map[work]error{}, leaders: map[int32]int32{}, interruptions: []Interruption{}, running: time.Now(),
	}
	for partition := range partitions {
		m.progress[activity{writes, partition}], m.progress[activity{commits, partition}] = progress{}, progress{}
	}
	return m
}

// arm begins to count interruptions and pauses, once the clients have started.
func (m *monitor) arm() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noticeSuspension()
	m.armed = true
	m.restartPauses()
}

func (m *monitor) restartPauses() {
	for a, p := range m.progress {
		m.progress[a] = progress{p.began, time.Now()}
	}
}

// noticeSuspension detects that this process has been suspended, by a long gap since its previous call. Every method
// that judges a pause or a failed connection calls it first, because any goroutine can be the first to run again. The
// caller holds mu.
func (m *monitor) noticeSuspension() {
	gap := elapsed(m.running)
	m.running = time.Now()
	if gap <= minPause/2 {
		return
	}
	m.resumed = m.running
	m.suspended += gap
	m.restartPauses()
	m.events = append(m.events, fmt.Sprintf("This command was suspended for %v. It notices no fault until all clients work again.", seconds(gap)))
}

// elapsed is time.Since, but includes the time for which the machine slept. The monotonic clock omits that.
func elapsed(since time.Time) time.Duration {
	return max(time.Since(since), time.Since(since.Round(0)))
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (m *monitor) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if e2e.Err() != nil && slices.Contains([]kmsg.Key{kmsg.Produce, kmsg.EndTxn, kmsg.OffsetCommit}, kmsg.Key(key)) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.noticeSuspension()
		if m.resumed.IsZero() {
			m.interrupt(fmt.Sprintf("the connection to broker %d failed", broker.NodeID))
		}
	}
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten. A broker that shuts down gracefully
// hands over its partitions before it closes a connection.
func (m *monitor) OnProduceBatchWritten(broker kgo.BrokerMetadata, _ string, partition int32, _ kgo.ProduceBatchMetrics) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if former, ok := m.leaders[partition]; ok && former != broker.NodeID {
		m.interrupt(fmt.Sprintf("partition %d moved from broker %d to %d", partition, former, broker.NodeID))
	}
	m.leaders[partition] = broker.NodeID
}

// reportFault takes the operator's word as evidence.
func (m *monitor) reportFault() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.interrupt("the operator reported a fault")
}

// announce adds an event.
func (m *monitor) announce(event string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.events = append(m.events, event)
}

// interrupt notes evidence that something broke, and opens an interruption unless one is open. The caller holds mu.
func (m *monitor) interrupt(cause string) {
	if !m.armed {
		return
	}
	if m.evidence.IsZero() {
		m.interruptions = append(m.interruptions, Interruption{Time: time.Now().Truncate(time.Millisecond), Cause: cause})
		m.events = append(m.events, "Interrupted: "+cause+".")
	}
	m.evidence = time.Now()
}

// completed notes that an activity has completed work that started at began.
func (m *monitor) completed(a activity, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noticeSuspension()
	m.measure(a)
	m.progress[a] = progress{began, time.Now()}
	delete(m.errs, a.work)
}

// measure returns how long an activity has been waiting, and counts that towards the longest pauses.
func (m *monitor) measure(a activity) time.Duration {
	onlySuspended := !m.resumed.IsZero() && m.evidence.IsZero() // the pause may be this process's own
	if !m.armed || onlySuspended {
		return 0
	}
	// An aborted transaction is no progress, so a client may rest twice between two completions.
	pause := time.Since(m.progress[a].ended) - 2*m.period
	m.longest[a.work] = max(m.longest[a.work], pause)
	if !m.evidence.IsZero() {
		open := &m.interruptions[len(m.interruptions)-1]
		open.Pause = max(open.Pause, seconds(pause))
	}
	return pause
}

func (m *monitor) noteError(kind work, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.errs[kind] = err
	}
}

// refused returns an error that keeps a client from starting, if there is one. A consumer recovers
// from most refusals by joining its group again.
func (m *monitor) refused() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, kind := range []work{writes, transactions, commits} {
		if err := m.errs[kind]; denied(err) || kind != commits && refusal(err) != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}
	return nil
}

// poll looks for pauses and for a recovery, and returns the events since the last call.
func (m *monitor) poll() (events []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noticeSuspension()
	if !m.resumed.IsZero() && m.waiting(m.resumed) == nil {
		m.resumed = time.Time{}
	}
	for a := range m.progress {
		if m.measure(a) >= minPause && a.work == writes {
			m.interrupt(fmt.Sprintf("partition %d accepted no write for %v", a.partition, minPause))
		}
	}
	if !m.evidence.IsZero() && m.waiting(m.evidence) == nil {
		ended := &m.interruptions[len(m.interruptions)-1]
		ended.Recovered, m.evidence = true, time.Time{}
		m.events = append(m.events, fmt.Sprintf("Recovered: all clients work again, after a pause of %v.", ended.Pause))
	}
	events, m.events = m.events, nil
	return events
}

// stalled returns an error unless each activity has completed work that began after since, and after
// the evidence of an open interruption.
func (m *monitor) stalled(since time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.evidence.After(since) {
		since = m.evidence
	}
	if clients := m.waiting(since); clients != nil {
		return fmt.Errorf("no progress of the %s", strings.Join(clients, ", "))
	}
	return nil
}

// waiting names the clients with an activity that has completed no work that began after since.
func (m *monitor) waiting(since time.Time) (clients []string) {
	for a, p := range m.progress {
		switch err := m.errs[a.work]; {
		case p.began.After(since):
		case err != nil:
			clients = append(clients, fmt.Sprintf("%s (%v)", a.work, err))
		default:
			clients = append(clients, string(a.work))
		}
	}
	slices.Sort(clients)
	return slices.Compact(clients)
}

// suspension returns for how long this process has been suspended in all.
func (m *monitor) suspension() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.suspended
}

// finish ends the monitoring, and returns its results.
func (m *monitor) finish() ([]Interruption, Pauses) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.armed = false
	return m.interruptions, Pauses{seconds(m.longest[writes]), seconds(m.longest[transactions]), seconds(m.longest[commits])}
}
