package security

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// ThrottledAddresses detects and throttles IP addresses whose connection attempts mostly fail: the clients
// start a TLS handshake, but never authenticate or send a request. Such an address is called a
// suspect, and a connection attempt is called an [Opening].
//
// A suspect's handshake must acquire a slot here before it waits for a slot of [CPULimiter]. The slot
// here is released only after a delay ([ThrottleDelay]), so that all suspects together get about a
// sixteenth of the capacity of CPULimiter. ThrottledAddresses is safe for concurrent use.
type ThrottledAddresses struct {
	lane  Semaphore // the slots that all suspects share; as many as CPULimiter has
	began time.Time

	mu    sync.Mutex
	known *simplelru.LRU[netip.Addr, *openings] // by source address, whether throttled or not
}

const (
	// suspectRest is the delay before a suspect's slot is released, as a multiple of the time that
	// its work took. longestRest caps the delay.
	suspectRest = 15
	longestRest = time.Second
	// suspectAfter is the minimum number of failed attempts that makes an address a suspect.
	suspectAfter = 8
	// knownOpenings is the maximum number of addresses tracked, at about 200 bytes each. Beyond it,
	// the least recently used address is evicted.
	knownOpenings = 16 << 10
	// halveOpenings is the interval at which an address's counts of good and lost attempts are
	// halved.
	halveOpenings = time.Minute
	// mostOpenings caps those counts: if either exceeds it, both are halved. They therefore decay
	// to zero within a few minutes of the last attempt.
	mostOpenings = 64
	// keptWaiting is how long the server may keep a client waiting. If the client disconnects after
	// a longer wait, the attempt does not count as failed.
	keptWaiting = 2 * time.Second
)

// openings counts the recent connection attempts of one address.
type openings struct {
	good, lost int       // attempts that succeeded and that failed
	halved     time.Time // start of the current halveOpenings interval
	// waiting is the number of attempts in which the server is waiting for the client. They count
	// as failed, except for those in young, whose wait began in the current or the previous second.
	waiting int
	young   [2]int // indexed by the parity of the second in which the wait began
	second  int64  // value of ThrottledAddresses.second when young was last brought up to date
}

func newThrottledAddresses(slots int) *ThrottledAddresses {
	known, _ := simplelru.NewLRU[netip.Addr, *openings](knownOpenings, nil) // fails for sizes below 1 only
	return &ThrottledAddresses{lane: make(Semaphore, slots), began: time.Now(), known: known}
}

// Take acquires one of the suspects' slots, waiting in order of arrival. Call it before
// [CPULimiter.Take]. It returns ctx.Err() if ctx is done first. If it returns nil, the caller must call
// Give.
func (s *ThrottledAddresses) Take(ctx context.Context) error { return s.lane.Take(ctx) }

// Give releases the slot after a delay of ThrottleDelay(used), without blocking. used is how long the
// caller held its slot of [CPULimiter]. If used is zero, the slot is released immediately.
func (s *ThrottledAddresses) Give(used time.Duration) {
	if used <= 0 {
		s.lane.Give()
		return
	}
	time.AfterFunc(ThrottleDelay(used), s.lane.Give)
}

// ThrottleDelay returns how long a suspect's slot stays unavailable after work that took used: 15
// times as long, and at most a second. This limits a flood from suspects to about a sixteenth of
// the time. A larger share noticeably slows established clients on a machine with few CPUs.
func ThrottleDelay(used time.Duration) time.Duration { return min(suspectRest*used, longestRest) }

// Has reports whether a source address (see [SourceOf]) is a suspect: at least eight of its recent
// attempts have failed, and more have failed than succeeded. An unfinished attempt counts as failed
// once the server has been waiting for the client for one to two seconds.
func (s *ThrottledAddresses) Has(source netip.Addr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.known.Contains(source) {
		return false
	}
	o := s.of(source)
	lost := o.lost + o.waiting - o.young[0] - o.young[1]
	return lost >= suspectAfter && lost > o.good
}

// second returns the number of whole seconds since s was created. The caller holds mu.
func (s *ThrottledAddresses) second() int64 { return int64(time.Since(s.began) / time.Second) }

// of returns the counts of a source address, and creates them if necessary. It first applies the
// halvings that are due and clears the expired entries of young. The caller holds mu.
func (s *ThrottledAddresses) of(source netip.Addr) *openings {
	now, second := time.Now(), s.second()
	o, known := s.known.Get(source)
	if !known {
		o = &openings{halved: now, second: second}
		s.known.Add(source, o)
	}
	for now.Sub(o.halved) >= halveOpenings && o.good+o.lost > 0 {
		o.halve()
		o.halved = o.halved.Add(halveOpenings)
	}
	if o.good+o.lost == 0 {
		o.halved = now
	}
	switch second - o.second {
	case 0:
	case 1:
		o.young[second&1] = 0
	default:
		o.young = [2]int{}
	}
	o.second = second
	return o
}

func (o *openings) halve() { o.good, o.lost = o.good/2, o.lost/2 }

func (o *openings) bound() {
	if max(o.good, o.lost) > mostOpenings {
		o.halve()
	}
}

// Opening tracks one connection attempt of an unauthenticated client, from the start of its
// handshake until the outcome is known. The first call of Good, Lost, Left or Void records the
// outcome; after that, all methods do nothing. An Opening is safe for concurrent use.
type Opening struct {
	suspects *ThrottledAddresses
	source   netip.Addr

	// Guarded by suspects.mu.
	over    bool      // the outcome has been recorded
	waits   bool      // the server is waiting for the client
	second  int64     // if waits is true: the value of ThrottledAddresses.second when that wait began
	working time.Time // if waits is false: when the client began to wait for the server
}

// Opens starts tracking a connection attempt from a source address (see [SourceOf]). Initially, the
// client is waiting for the server.
func (s *ThrottledAddresses) Opens(source netip.Addr) *Opening {
	return &Opening{suspects: s, source: source, working: time.Now()}
}

// Waits records that the server is now waiting for the client.
func (o *Opening) Waits() {
	o.suspects.mu.Lock()
	defer o.suspects.mu.Unlock()
	if o.over || o.waits {
		return
	}
	of := o.suspects.of(o.source)
	o.waits, o.second = true, of.second
	of.waiting++
	of.young[of.second&1]++
}

// Works records that the client has sent its data and is now waiting for the server.
func (o *Opening) Works() {
	o.suspects.mu.Lock()
	defer o.suspects.mu.Unlock()
	if o.over || !o.waits {
		return
	}
	o.works(o.suspects.of(o.source))
}

// works ends the server's wait for the client. The caller holds suspects.mu and has checked
// o.waits. The counts are clamped at zero because the address may have been evicted, and its counts
// recreated, during the wait.
func (o *Opening) works(of *openings) {
	o.waits, o.working = false, time.Now()
	of.waiting = max(0, of.waiting-1)
	if young := &of.young[o.second&1]; of.second-o.second < int64(len(of.young)) {
		*young = max(0, *young-1)
	}
}

// Good records a success: the client has sent its first request and, if the listener requires it,
// has authenticated.
func (o *Opening) Good() { o.ends(func(of *openings) { of.good++ }) }

// Lost records a failure that the client caused, such as an invalid handshake or request.
func (o *Opening) Lost() { o.ends(func(of *openings) { of.lost++ }) }

// Left records that the client disconnected or timed out. This counts as a failure, unless the
// client had been waiting for the server for longer than 2 seconds.
func (o *Opening) Left() {
	o.ends(func(of *openings) {
		if o.waits || time.Since(o.working) <= keptWaiting {
			of.lost++
		}
	})
}

// Void ends the attempt without counting it as a success or a failure, for example because the
// server is shutting down.
func (o *Opening) Void() { o.ends(func(*openings) {}) }

// ends finishes the attempt and calls count to update the address's counts. Only the first call has
// an effect.
func (o *Opening) ends(count func(*openings)) {
	o.suspects.mu.Lock()
	defer o.suspects.mu.Unlock()
	if o.over {
		return
	}
	o.over = true
	of := o.suspects.of(o.source)
	count(of)
	if o.waits {
		o.works(of)
	}
	of.bound()
}
