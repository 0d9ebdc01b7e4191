package watchdog

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/internal/health/watchdog/alarm"
)

const tick = time.Second

// entry is the alarm of a subject.
type entry struct {
	alarm   alarm.Alarm
	call    call      // the failed call; a successful retry of it ends the alarm
	err     error     // the latest
	since   time.Time // zero until it is first listed
	probing bool
	overdue bool // one of its calls has taken longer than the constant overdue
}

// tracker keeps an alarm for each subject that has had no success since a call ended badly. It does no I/O.
type tracker struct {
	// ours reports whether a subject is this gateway's to serve.
	ours func(subject) bool
	now  atomic.Int64
	// open and hints count the entries, so that a success can usually see without mu that it has no alarm to end. open
	// counts them by operation, and hints by operation and a hash of the partition.
	open  [operationCount]atomic.Int32
	hints [operationCount][256]atomic.Int32

	mu      sync.Mutex
	entries map[subject]*entry
}

func newTracker(ours func(subject) bool) *tracker {
	return &tracker{ours: ours, entries: map[subject]*entry{}}
}

func (t *tracker) hint(s subject) *atomic.Int32 {
	return &t.hints[s.op][(int32(s.partition.Topic[15])+s.partition.Index)&0xff]
}

// tracks reports whether an operation has any alarm.
func (t *tracker) tracks(op operation) bool { return t.open[op].Load() != 0 }

// succeeded records a successful call. A retry of the failed call ends the subject's alarm. The success of another
// client's request counts only as a passed probe.
func (t *tracker) succeeded(c *call) {
	if t.hint(c.subject).Load() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch e := t.entries[c.subject]; {
	case e == nil:
	case c.retries(&e.call):
		t.remove(e)
	case c.op.ofClients():
		now := t.now.Load()
		e.alarm.Probed(now, now, alarm.Passed) // its duration says nothing of the backend
	}
}

// record takes a call that has failed, is unexplained or was abandoned.
func (t *tracker) record(c *call, v verdict, err error) {
	if !t.ours(c.subject) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now.Load()
	e := t.entries[c.subject]
	if e == nil {
		e = &entry{alarm: alarm.New(now, operations[c.op].probing), call: *c, err: err}
		t.entries[c.subject] = e
		t.count(c.subject, 1)
	}
	if v == abandoned {
		return
	}
	// Choose the call that the entry remembers. An unconfirmed alarm may have one that was only abandoned, but a probe
	// must repeat a call that has really failed. For requests, take the latest, whose client is the most likely to
	// retry.
	if e.alarm.State() == alarm.Unconfirmed || c.op.ofClients() {
		e.call, e.err = *c, err
	}
	e.overdue = e.overdue || now-c.began > overdue
	if v == failed {
		e.alarm.CallFailed(now, c.began)
	} else if !e.alarm.CallRejected(now, c.began) {
		return
	}
	e.err = err
}

// failingFor returns the subjects of a call's operation that have last failed for its client.
func (t *tracker) failingFor(c *call) (subjects []subject) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s, e := range t.entries {
		if s.op == c.op && c.retries(&e.call) {
			subjects = append(subjects, s)
		}
	}
	return subjects
}

// remove forgets an entry; mu is held.
func (t *tracker) remove(e *entry) {
	delete(t.entries, e.call.subject)
	t.count(e.call.subject, -1)
}

func (t *tracker) count(s subject, change int32) {
	t.open[s.op].Add(change)
	t.hint(s).Add(change)
}

// dueProbe is a probe to run. Its call begins when the probe does, and err is what clients got.
type dueProbe struct {
	call
	err error
	of  *entry
}

// review forgets the alarms that have ended, and returns the probes that are due. Each must be
// passed to probed or forget.
func (t *tracker) review() (due []dueProbe) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s, e := range t.entries {
		switch {
		case !t.ours(s):
			t.remove(e)
		case e.probing:
		case e.alarm.Tick(t.now.Load()):
			e.probing = true
			due = append(due, dueProbe{e.call, e.err, e})
		case e.alarm.State() == alarm.Inactive:
			t.remove(e)
		}
	}
	return due
}

// probed takes the result of a probe.
func (t *tracker) probed(p dueProbe, result alarm.Result, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := p.of
	e.probing = false
	if t.entries[p.subject] != e || !p.retries(&e.call) { // a call has succeeded meanwhile, or another has failed
		return
	}
	e.alarm.Probed(t.now.Load(), p.began, result)
	if result == alarm.Failed {
		e.err = err
	}
	if e.alarm.State() == alarm.Inactive {
		t.remove(e)
	}
}

// excuse notes that a probe has found a wider outage.
func (t *tracker) excuse(p dueProbe) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p.of.alarm.Excuse(t.now.Load())
}

// forget drops the alarm of a subject that no longer exists.
func (t *tracker) forget(s subject) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.entries[s]; e != nil {
		t.remove(e)
	}
}

// appendFiring adds the firing alarms of one source to listed: those of requests and connections if ofClients is true,
// and otherwise those of backend calls. It first suppresses the alarms that the findings in listed explain. excused
// says that there is a wider outage, which need not be listed yet.
func (t *tracker) appendFiring(listed []finding, ofClients, excused bool) []finding {
	explained := coverageOf(listed)
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now.Load()
	for s, e := range t.entries {
		switch {
		case s.op.ofClients() != ofClients:
			continue
		case explained.covers(s):
			e.alarm.Suppress(now)
		case excused:
			e.alarm.Excuse(now)
		case s.op == opFetch && e.overdue: // a Fetch makes several calls, and can time out although each succeeds
			e.alarm.Unsuppress(now)
		}
		if e.alarm.State() != alarm.Firing {
			continue
		}
		if e.since.IsZero() {
			e.since = time.Now().Add(-time.Duration(now-e.alarm.Since()) * tick)
		}
		listed = append(listed, finding{subject: s, since: e.since, err: e.err, needsWrite: e.alarm.NeedsWrite()})
	}
	return listed
}
