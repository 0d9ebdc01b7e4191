package standintest

import (
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
)

// Kind is what goes wrong with a request.
type Kind int

// Kinds of faults.
const (
	_ Kind = iota
	// CutBefore ends the connection before the request is executed.
	CutBefore
	// CutAfter executes it and ends the connection before the reply.
	CutAfter
	// CutWithin executes it and ends the connection after Bytes bytes of the
	// reply.
	CutWithin
	// SilentBefore does nothing until Release; then the request is executed and
	// answered, whether or not the client is still there, as a server does that
	// was paused.
	SilentBefore
	// SilentAfter executes it and does not answer until Release.
	SilentAfter
	// Drip executes it and sends the reply a byte at a time, Pace apart.
	Drip
	// WrongLength executes it and answers with Length as the length of the
	// reply, whatever follows.
	WrongLength
	// Refuse answers with Status without executing it.
	Refuse
	// RefuseAfter executes it and answers with Status all the same.
	RefuseAfter

	// The remaining kinds are for servers 0.9 and 0.10.

	// NoOffset executes a send and confirms it without an offset, as the release does
	// for a duplicate.
	NoOffset
	// FailedRead answers a poll as for a log that never had a message, as an overloaded
	// server does.
	FailedRead
	// FailedDiskRead answers a poll with the current offset and no messages.
	FailedDiskRead
	// Misdelivered sends another client's confirmation before the reply.
	Misdelivered
	// Delayed ends the connection, and executes the request at Release. Server 0.9 does so
	// even if the client has tried to revoke its session meanwhile.
	Delayed
	// InTransit ends the connection only for the client, and lets the request arrive at Release, as
	// a proxy does after an outage. The server refuses it if its session has ended by then.
	InTransit
)

// Fault is a rule: which requests are hit, and what becomes of them.
type Fault struct {
	// Code is the code of the requests; 0 is any. With server 0.10, PollMessages includes
	// waiting polls and fetches, and UpdateTopic, UpdateStream and UpdateUser stand for the
	// request that has replaced them.
	Code uint32
	// Stream and Topic, when they are set, are the names in the requests that
	// are hit.
	Stream, Topic string
	// Nth is the first of these requests to be hit, counted from now; 0 is 1,
	// the next one.
	Nth int
	// Times is how many are hit from there on: 0 is 1, and -1 all.
	Times int

	Kind   Kind
	Status uint32
	Length uint32
	Bytes  int
	Pace   time.Duration
}

// Injected is a fault that is waiting for its requests.
type Injected struct {
	fault   Fault
	faults  *faults
	struck  chan struct{}  // closed at the first hit
	gone    chan struct{}  // closed by Release
	delayed sync.WaitGroup // the requests that Delayed holds

	// under faults.mu
	seen, hits int
	released   bool
}

// Inject adds a fault. Of several that fit a request the oldest hits it.
func (all *faults) Inject(f Fault) *Injected {
	f.Nth = max(f.Nth, 1)
	if f.Times == 0 {
		f.Times = 1
	}
	i := &Injected{fault: f, faults: all, struck: make(chan struct{}), gone: make(chan struct{})}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.all = append(all.all, i)
	return i
}

// Struck is closed when the first request has been hit; whether it has been
// executed by then depends on the kind.
func (i *Injected) Struck() <-chan struct{} { return i.struck }

// Hits is how many requests have been hit.
func (i *Injected) Hits() int {
	i.faults.mu.Lock()
	defer i.faults.mu.Unlock()
	return i.hits
}

// Release lets the requests go on that a silence holds, and takes the fault
// away.
func (i *Injected) Release() {
	i.faults.mu.Lock()
	defer i.faults.mu.Unlock()
	if !i.released {
		i.released = true
		close(i.gone)
	}
}

// DelaySend injects Delayed for the next send to a topic. commit waits for that send, and
// returns when the server has executed or refused it.
func (all *faults) DelaySend(topic string) (taken <-chan struct{}, commit func()) {
	i := all.Inject(Fault{Code: wiretest.SendMessages, Topic: topic, Kind: Delayed})
	return i.struck, func() {
		<-i.struck
		i.Release()
		i.delayed.Wait()
	}
}

type faults struct {
	mu  sync.Mutex
	all []*Injected
}

// strike returns the fault that hits a request, and nil when none does.
func (f *faults) strike(r *request) *Injected {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, i := range f.all {
		if i.hit(r) {
			return i
		}
	}
	return nil
}

func (i *Injected) hit(r *request) bool {
	if i.released || i.fault.Times == 0 || !i.fault.fits(r) {
		return false
	}
	if i.seen++; i.seen < i.fault.Nth {
		return false
	}
	if i.fault.Times > 0 {
		i.fault.Times--
	}
	if i.is(Delayed) {
		i.delayed.Add(1)
	}
	if i.hits++; i.hits == 1 {
		close(i.struck)
	}
	return true
}

func (f Fault) fits(r *request) bool {
	if f.Code != 0 && f.Code != r.code && f.Code != r.formerCode() {
		return false
	}
	if f.Stream == "" && f.Topic == "" {
		return true
	}
	stream, topic := r.target()
	return (f.Stream == "" || f.Stream == stream) && (f.Topic == "" || f.Topic == topic)
}
