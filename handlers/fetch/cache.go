package fetch

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// This file holds the cache of fetch sessions (KIP-227). It assigns session IDs, checks session
// epochs, lends each session to one request at a time, and evicts sessions to bound memory. The
// contents of a session are in session.go. A session has "watches": subscriptions through which
// the backend reports changes to the session's partitions.

const (
	// maxSessions is Kafka's default for max.incremental.fetch.session.cache.slots.
	maxSessions = 1000
	// maxSessionBytes limits the estimated memory of all sessions.
	maxSessionBytes = 64 << 20
	// evictionAge has two uses: a session that is unused for this long is evicted, and a session
	// younger than this is never evicted to make room for a larger one. It is Kafka's value.
	evictionAge = 2 * time.Minute
	// The estimated memory of each topic and partition in a session, in bytes. The figure for a
	// partition includes the store's watch on it.
	bytesPerTopic, bytesPerPartition = 384, 512
)

// The session epochs of a full fetch.
const (
	finalEpoch   = -1 // no session is wanted
	initialEpoch = 0  // a new session is wanted
)

// sessionSize is a session's number of partitions and its estimated memory.
type sessionSize struct{ partitions, bytes int }

func (s *sessionSize) addTopics(n int, name string) { s.bytes += n * (bytesPerTopic + len(name)) }

func (s *sessionSize) addPartitions(n int) {
	s.partitions += n
	s.bytes += n * bytesPerPartition
}

// slot is a session in the cache. The cache's mutex guards epoch and the fields below it.
type slot struct {
	id      int32
	owner   security.Principal
	byID    bool // topics are identified by ID
	session *session

	epoch int32 // the session epoch that the next request must have
	// counted is the session's contribution to cache.total.
	counted  sessionSize
	lastUsed time.Time
	inUse    bool // a request is using the session
	expiry   *time.Timer
}

// slotsBySize is a set of sessions, sorted by their counted partitions.
type slotsBySize []*slot

func (l slotsBySize) search(s *slot) (index int, found bool) {
	return slices.BinarySearchFunc(l, s, func(a, b *slot) int {
		return cmp.Or(cmp.Compare(a.counted.partitions, b.counted.partitions), cmp.Compare(a.id, b.id))
	})
}

func (l *slotsBySize) add(s *slot) {
	if i, found := l.search(s); !found {
		*l = slices.Insert(*l, i, s)
	}
}

func (l *slotsBySize) remove(s *slot) (found bool) {
	i, found := l.search(s)
	if found {
		*l = slices.Delete(*l, i, i+1)
	}
	return found
}

// cache holds the fetch sessions. It has no goroutine of its own: timers expire the sessions.
type cache struct {
	mu        sync.Mutex
	slots     map[int32]*slot
	total     sessionSize
	evictions uint64
	// evictable has the sessions that are older than evictionAge. The list keeps evictFor from visiting all sessions.
	// That matters when the cache is full, because a client that is refused a session asks again with every fetch.
	evictable slotsBySize
	// removed holds the sessions that were closed while mu was held. The method unlock stops their
	// watches.
	removed []*session
}

func newCache() *cache { return &cache{slots: map[int32]*slot{}} }

// unlock unlocks mu, and then stops the watches of the sessions that were removed while it was
// held. That calls the backend for each partition, which is too slow to do under the lock.
func (c *cache) unlock() {
	removed := c.removed
	c.removed = nil
	c.mu.Unlock()
	for _, s := range removed {
		s.unwatchAll()
	}
}

// acquire finds or creates the request's session, applies the request to it, and lends it to the
// caller, who must return it with release. If the returned slot is nil, a non-zero code is the
// error for the response, and code 0 means that the request has no session. If allowed is false,
// the request may close a session, but not open or continue one.
func (c *cache) acquire(who security.Principal, req *kmsg.FetchRequest, allowed bool) (_ *slot, code int16) {
	var s *slot
	switch {
	case req.Version < 7 || req.SessionEpoch == finalEpoch && req.SessionID == 0: // no session is involved
	case isIncremental(req) && allowed:
		s, code = c.resume(who, req)
	case isIncremental(req):
		c.close(who, req.SessionID)
		code = kerr.FetchSessionIDNotFound.Code
	default: // a full fetch, which closes the session that it names
		c.close(who, req.SessionID)
		// A request from a broker gets no session, because the gateway does not serve followers.
		if allowed && req.SessionEpoch == initialEpoch && !fromBroker(req) {
			s = c.open(who, req)
		}
	}
	if s == nil {
		return nil, code
	}
	s.session.update(req)
	emptied := isIncremental(req) && s.session.size.partitions == 0
	if !emptied && c.resize(s) {
		return s, 0
	}
	c.release(s, false) // false: do not keep the session
	if isIncremental(req) && !emptied {
		code = kerr.FetchSessionIDNotFound.Code
	}
	return nil, code
}

func isIncremental(req *kmsg.FetchRequest) bool {
	return req.Version >= 7 && req.SessionEpoch != initialEpoch && req.SessionEpoch != finalEpoch
}

// find returns the principal's session with the given ID, or nil. The caller holds mu.
func (c *cache) find(who security.Principal, id int32) *slot {
	if s := c.slots[id]; s != nil && s.owner == who {
		return s
	}
	return nil
}

// close closes the principal's session with the given ID, if there is one.
func (c *cache) close(who security.Principal, id int32) {
	c.mu.Lock()
	defer c.unlock()
	if s := c.find(who, id); s != nil {
		c.remove(s)
	}
}

// open returns a new session for a full fetch, or nil if the cache has no capacity.
func (c *cache) open(who security.Principal, req *kmsg.FetchRequest) *slot {
	var size sessionSize
	for i := range req.Topics {
		size.addTopics(1, req.Topics[i].Topic)
		size.addPartitions(len(req.Topics[i].Partitions))
	}
	c.mu.Lock()
	defer c.unlock()
	if !c.evictFor(nil, size) {
		return nil
	}
	s := &slot{owner: who, byID: usesTopicIDs(req), session: newSession(), epoch: 1, inUse: true}
	for s.id == 0 || c.slots[s.id] != nil {
		s.id = rand.Int32() // #nosec G404 -- only the owner can use an ID, so it is no secret
	}
	s.expiry = time.AfterFunc(evictionAge, func() { c.expire(s) })
	c.slots[s.id] = s
	c.setSize(s, size)
	return s
}

// resume returns the session of an incremental fetch, and advances its epoch.
func (c *cache) resume(who security.Principal, req *kmsg.FetchRequest) (_ *slot, code int16) {
	c.mu.Lock()
	defer c.unlock()
	s := c.find(who, req.SessionID)
	switch {
	case s == nil:
		return nil, kerr.FetchSessionIDNotFound.Code
	case s.epoch != req.SessionEpoch || s.inUse:
		return nil, kerr.InvalidFetchSessionEpoch.Code
	case s.byID != usesTopicIDs(req):
		return nil, kerr.FetchSessionTopicIDError.Code
	}
	// The epoch wraps around from the largest int32 to 1.
	s.epoch, s.inUse = s.epoch%math.MaxInt32+1, true
	return s, 0
}

// resize updates the cache's totals after a request has changed its session, and evicts other
// sessions if necessary. It returns false if the session was closed meanwhile or no longer fits.
func (c *cache) resize(s *slot) bool {
	size := s.session.size
	c.mu.Lock()
	defer c.unlock()
	if c.slots[s.id] != s {
		return false
	}
	if !c.evictFor(s, size) {
		c.evictions++
		return false
	}
	c.setSize(s, size)
	return true
}

// release ends a request's use of a session, and closes the session unless keep is set.
func (c *cache) release(s *slot, keep bool) {
	c.mu.Lock()
	defer c.unlock()
	s.inUse, s.lastUsed = false, time.Now()
	switch {
	case c.slots[s.id] != s: // it was closed while the request was using it
		c.removed = append(c.removed, s.session)
	case !keep:
		c.remove(s)
	}
}

// retractResponse is called when quota throttling replaces a session's latest response with an
// empty one. It makes the session report the same partitions again, and returns the session ID for
// the empty response. If that was the session's first response, it closes the session and returns
// 0, because an empty response cannot start a session.
func (c *cache) retractResponse(id int32) int32 {
	c.mu.Lock()
	defer c.unlock()
	switch s := c.slots[id]; {
	case s == nil || s.inUse:
	case s.session.fetches == 1:
		c.remove(s)
		return 0
	default:
		s.session.retract()
	}
	return id
}

// evictFor evicts sessions so that s, or a new session if s is nil, fits with the given size.
// As in Kafka, it evicts only sessions that have fewer partitions and are older than evictionAge,
// the smallest first. If that is not enough, it evicts none and returns false. The caller holds mu.
func (c *cache) evictFor(s *slot, size sessionSize) bool {
	slots, bytes := len(c.slots)+1, c.total.bytes+size.bytes
	if s != nil {
		slots, bytes = slots-1, bytes-s.counted.bytes
	}
	fits := func() bool { return slots <= maxSessions && bytes <= maxSessionBytes }
	if fits() {
		return true
	}
	var victims []*slot
	for _, other := range c.evictable {
		if other.counted.partitions >= size.partitions {
			break
		}
		if other == s {
			continue
		}
		victims = append(victims, other)
		slots, bytes = slots-1, bytes-other.counted.bytes
		if fits() {
			for _, victim := range victims {
				c.evictions++
				c.remove(victim)
			}
			return true
		}
	}
	return false
}

// expire runs on a session's timer, and evicts the session if it has not been used for evictionAge. Kafka keeps such
// a session until it needs the slot. Here an unused session costs more, because the backend keeps watching its
// partitions.
//
// The timer first fires when the session is evictionAge old. So expire also adds the session to c.evictable.
func (c *cache) expire(s *slot) {
	c.mu.Lock()
	defer c.unlock()
	if c.slots[s.id] != s { // it is already closed
		return
	}
	c.evictable.add(s)
	switch left := evictionAge - time.Since(s.lastUsed); {
	case s.inUse:
		s.expiry.Reset(evictionAge)
	case left > 0:
		s.expiry.Reset(left)
	default:
		c.evictions++
		c.remove(s)
	}
}

// setSize sets a session's size and adjusts the cache's totals. The caller holds mu.
func (c *cache) setSize(s *slot, size sessionSize) {
	if size == s.counted {
		return
	}
	evictable := c.evictable.remove(s)
	c.total.partitions += size.partitions - s.counted.partitions
	c.total.bytes += size.bytes - s.counted.bytes
	s.counted = size
	if evictable {
		c.evictable.add(s)
	}
}

// remove closes a session. If a request is using it, its watches stay until that request calls
// release. The caller holds mu.
func (c *cache) remove(s *slot) {
	delete(c.slots, s.id)
	c.evictable.remove(s)
	c.setSize(s, sessionSize{})
	s.expiry.Stop()
	if s.inUse {
		s.session.interrupt()
	} else {
		c.removed = append(c.removed, s.session)
	}
}

// clear closes all sessions.
func (c *cache) clear() {
	c.mu.Lock()
	defer c.unlock()
	for _, s := range c.slots {
		c.remove(s)
	}
}

// cacheStats is a snapshot for the metrics.
type cacheStats struct {
	sessions, partitions int
	evictions            uint64
}

func (c *cache) stats() cacheStats {
	c.mu.Lock()
	defer c.unlock()
	return cacheStats{len(c.slots), c.total.partitions, c.evictions}
}
