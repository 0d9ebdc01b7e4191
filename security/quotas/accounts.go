package quotas

import (
	"crypto/sha256"
	"hash/maphash"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/security"
)

// An account records the recent usage of one client, or of all clients that share a quota. Clients
// choose their own client IDs, so the number of accounts is limited (quotas.max_accounts). Beyond
// the limit, new clients are charged to one overflow account for each user and, if those run out
// too, to an account that they all share. The accounts are divided into shards, and each shard has
// its own overflow and shared accounts.

const (
	// shards is the number of independently locked maps of accounts.
	shards = 32
	// maxNameLength is the length, in bytes, above which a name is stored as its
	// hash, so that a client ID of 32 KiB costs no more than a short one.
	maxNameLength = 128
	// overflowDivisor reserves 1/overflowDivisor of each shard's capacity for per-user overflow
	// accounts.
	overflowDivisor = 8
)

// accounts tracks the usage of clients. It is safe for concurrent use.
type accounts struct {
	windows          windows // number and length of the time windows over which usage is summed
	capacity         int     // maximum size of a shard's byKey
	overflowCapacity int     // maximum size of a shard's byUser
	seed             maphash.Seed
	shards           [shards]shard
}

type shard struct {
	mu    sync.Mutex
	byKey map[key]*account
	// byUser has one overflow account per user, for clients that do not fit in
	// byKey. A user who invents client IDs therefore cannot use up the quota of
	// other users.
	byUser map[key]*account
	// lastSweep is when idle accounts were last removed, as time since the quota manager was created.
	lastSweep time.Duration
	// shared has one account per quota kind, for clients that do not fit in byUser
	// either. PartitionChanges is the highest kind.
	shared [security.PartitionChanges + 1]account
}

// key identifies an account. user or client is empty if the quota is shared across all users or all
// client IDs.
type key struct {
	kind         security.QuotaKind
	user, client string
}

// account is the usage of one client, or of several that share a quota.
type account struct {
	mu     sync.Mutex
	quota  float64 // the quota in effect at the last use
	rate   rate    // for all kinds but PartitionChanges
	bucket bucket  // for PartitionChanges, which is Kafka's controller_mutation_rate
}

func newAccounts(w windows, limit int) *accounts {
	perShard := limit / shards
	overflow := max(1, perShard/overflowDivisor)
	a := &accounts{windows: w, capacity: max(1, perShard-overflow), overflowCapacity: overflow, seed: maphash.MakeSeed()}
	for i := range a.shards {
		a.shards[i].byKey, a.shards[i].byUser = map[key]*account{}, map[key]*account{}
	}
	return a
}

// get returns the account for a key, and creates it if necessary. If the key's shard is full, it
// returns the overflow account of the given user, or else the shard's shared account. now is the
// time since the quota manager was created.
func (a *accounts) get(k key, user string, now time.Duration) *account {
	k.user, k.client = hashIfLong(k.user), hashIfLong(k.client)
	// The factor 3 keeps the two hashes from canceling out if the user and client ID are equal.
	s := &a.shards[(maphash.String(a.seed, k.client)^maphash.String(a.seed, k.user)*3)%shards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if found := s.byKey[k]; found != nil {
		return found
	}
	// A sweep visits every account, so it runs at most once per window.
	if now-s.lastSweep >= a.windows.size {
		s.lastSweep = now
		sweep(s.byKey, now, a.windows)
		sweep(s.byUser, now, a.windows)
	}
	if found := getOrAdd(s.byKey, k, a.capacity); found != nil {
		return found
	}
	if found := getOrAdd(s.byUser, key{kind: k.kind, user: hashIfLong(user)}, a.overflowCapacity); found != nil {
		return found
	}
	return &s.shared[k.kind]
}

// sweep removes idle accounts.
func sweep(all map[key]*account, now time.Duration, w windows) {
	for k, account := range all {
		if account.idle(now, k.kind, w) {
			delete(all, k)
		}
	}
}

// getOrAdd returns the account for a key, and creates it if necessary. It
// returns nil if that would exceed limit accounts.
func getOrAdd(all map[key]*account, k key, limit int) *account {
	if found := all[k]; found != nil || len(all) >= limit {
		return found
	}
	created := &account{}
	all[k] = created
	return created
}

// len returns how many accounts there are.
func (a *accounts) len() int {
	n := 0
	for i := range a.shards {
		a.shards[i].mu.Lock()
		n += len(a.shards[i].byKey) + len(a.shards[i].byUser)
		a.shards[i].mu.Unlock()
	}
	return n
}

// hashIfLong returns a name, or the hash of a long one.
func hashIfLong(name string) string {
	if len(name) <= maxNameLength {
		return name
	}
	hash := sha256.Sum256([]byte(name))
	return string(hash[:])
}

// use records usage and returns how long the client must be throttled.
func (a *account) use(now time.Duration, w windows, kind security.QuotaKind, quota, amount float64) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.quota = quota
	if kind == security.PartitionChanges {
		a.bucket.fill(now, w, quota)
		a.bucket.add(w, quota, amount)
		return a.bucket.throttleTime(quota)
	}
	a.rate.add(now, w, amount)
	throttle := a.rate.throttleTime(now, w, quota)
	if kind == security.RequestTime {
		// Cap the delay at one window, so that a client with slow requests still
		// makes progress.
		throttle = min(throttle, w.size)
	}
	return throttle
}

// tryUse records usage only if the client is within its quota. Otherwise it
// returns how long the client must wait.
func (a *account) tryUse(now time.Duration, w windows, kind security.QuotaKind, quota, amount float64) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.quota = quota
	if kind == security.PartitionChanges {
		a.bucket.fill(now, w, quota)
		if throttle := a.bucket.throttleTime(quota); throttle > 0 {
			return throttle
		}
		a.bucket.add(w, quota, amount)
		return 0
	}
	if throttle := a.rate.throttleTime(now, w, quota); throttle > 0 {
		return throttle
	}
	a.rate.add(now, w, amount)
	return 0
}

// idle reports whether the account is equivalent to a new one, and so can be
// removed.
func (a *account) idle(now time.Duration, kind security.QuotaKind, w windows) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if kind == security.PartitionChanges {
		return a.bucket.idle(now, w, a.quota)
	}
	return a.rate.idle(now, w)
}
