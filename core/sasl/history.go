package sasl

import (
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	// maxTrackedAddresses and maxTrackedAccounts bound the history. The least recently used
	// entries are evicted.
	maxTrackedAddresses = 4096
	maxTrackedAccounts  = 16 << 10
	// failureExpiry is how long an address is remembered after its last failure.
	failureExpiry = time.Minute
	// maxFailureCount caps an address's failure count. The failure delay doubles with each failure,
	// and by this count even a 1 ms delay has grown beyond the largest configurable one, 30 seconds.
	maxFailureCount = 17
)

// account is a pair of a client's IP address and the user name that the client claims.
type account struct {
	source netip.Addr
	user   uint64 // a hash of the name
	oauth  bool   // the name is claimed by an OAuth token, and not with a password
}

// history remembers which IP addresses have recently failed to authenticate, and which accounts
// have succeeded. The brute-force limiter (limiter.go) uses it to delay the former and to give
// priority to the latter. It is safe for concurrent use.
type history struct {
	mu       sync.Mutex
	failures *simplelru.LRU[netip.Addr, failures]
	known    *simplelru.LRU[account, struct{}]
}

type failures struct {
	count int
	last  time.Time
}

func newHistory() *history {
	// NewLRU fails only for sizes below 1.
	failed, _ := simplelru.NewLRU[netip.Addr, failures](maxTrackedAddresses, nil)
	known, _ := simplelru.NewLRU[account, struct{}](maxTrackedAccounts, nil)
	return &history{failures: failed, known: known}
}

func (h *history) recordSuccess(a account) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.known.Add(a, struct{}{})
}

// isKnown reports whether the user has authenticated from that address before.
func (h *history) isKnown(a account) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.known.Contains(a)
}

func (h *history) recordFailure(source netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failures.Add(source, failures{min(h.countLocked(source)+1, maxFailureCount), time.Now()})
}

// recentFailures returns the number of recent failures from an address. The count restarts after
// failureExpiry without a failure.
func (h *history) recentFailures(source netip.Addr) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.countLocked(source)
}

func (h *history) countLocked(source netip.Addr) int {
	if f, ok := h.failures.Peek(source); ok && time.Since(f.last) < failureExpiry {
		return f.count
	}
	return 0
}
