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
// too, to an account that they all share.

const (
	// shards is the number of independently locked maps of accounts.
	shards = 32
	// longestName is the length, in bytes, above which a name is stored as its
	// hash, so that a client ID of 32 KiB costs no more than a short one.
	longestName = 128
	// overflow reserves 1/overflow of each shard's capacity for per-user overflow
	// accounts.
	overflow = 8
)

// accounts tracks the usage of clients. It is safe for concurrent use.
type accounts struct {
	windows windows
	most    int // maximum size of a shard's byKey
	users   int // maximum size of a shard's byUser
	seed    maphash.Seed
	shards  [shards]shard
}

type shard struct {
	mu    sync.Mutex
	byKey map[key]*account
	// byUser has one overflow account per user, for clients that do not fit in
	// byKey. A user who invents client IDs therefore cannot use up the quota of
	// other users.
	byUser map[key]*account
	// swept is when idle accounts were last removed.
	swept time.Duration
	// shared has one account per quota kind, for clients that do not fit in byUser
	// either.
	shared [security.PartitionChanges + 1]account
}

// key identifies an account.
type key struct {
	kind         security.QuotaKind
	user, client string
}

// account is the usage of one client, or of several that share a quota.
type account struct {
	mu     sync.Mutex
	quota  float64 // the quota in effect at the last use
	rate   rate    // for all kinds but PartitionChanges
	bucket bucket  // for PartitionChanges
}

func newAccounts(w windows, most int) *accounts {
	each := most / shards
	users := max(1, each/overflow)
	a := &accounts{windows: w, most: max(1, each-users), users: users, seed: maphash.MakeSeed()}
	for i := range a.shards {
		a.shards[i].byKey, a.shards[i].byUser = map[key]*account{}, map[key]*account{}
	}
	return a
}

// of returns the account for a key, and creates it if necessary. If the key's shard is full, it
// returns the overflow account of user, or else the shared one. now is the time since the quota
// manager was created.
func (a *accounts) of(k key, user string, now time.Duration) *account {
	k.user, k.client = short(k.user), short(k.client)
	s := &a.shards[(maphash.String(a.seed, k.client)^maphash.String(a.seed, k.user)*3)%shards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if found := s.byKey[k]; found != nil {
		return found
	}
	// A sweep visits every account, so it runs at most once per window.
	if now-s.swept >= a.windows.size {
		s.swept = now
		sweep(s.byKey, now, a.windows)
		sweep(s.byUser, now, a.windows)
	}
	if found := getOrAdd(s.byKey, k, a.most); found != nil {
		return found
	}
	if found := getOrAdd(s.byUser, key{kind: k.kind, user: short(user)}, a.users); found != nil {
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
// returns nil if that would exceed most accounts.
func getOrAdd(all map[key]*account, k key, most int) *account {
	if found := all[k]; found != nil || len(all) >= most {
		return found
	}
	made := &account{}
	all[k] = made
	return made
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

// short returns a name, or the hash of a long one.
func short(name string) string {
	if len(name) <= longestName {
		return name
	}
	hash := sha256.Sum256([]byte(name))
	return string(hash[:])
}

// use records usage and returns how long the client must be throttled.
func (c *account) use(now time.Duration, w windows, kind security.QuotaKind, quota, amount float64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.quota = quota
	if kind == security.PartitionChanges {
		c.bucket.fill(now, w, quota)
		c.bucket.add(w, quota, amount)
		return c.bucket.over(quota)
	}
	c.rate.add(now, w, amount)
	over := c.rate.over(now, w, quota)
	if kind == security.RequestTime {
		// Cap the delay at one window, so that a client with slow requests still
		// makes progress.
		over = min(over, w.size)
	}
	return over
}

// tryUse records usage only if the client is within its quota. Otherwise it
// returns how long the client must wait.
func (c *account) tryUse(now time.Duration, w windows, kind security.QuotaKind, quota, amount float64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.quota = quota
	if kind == security.PartitionChanges {
		c.bucket.fill(now, w, quota)
		if over := c.bucket.over(quota); over > 0 {
			return over
		}
		c.bucket.add(w, quota, amount)
		return 0
	}
	if over := c.rate.over(now, w, quota); over > 0 {
		return over
	}
	c.rate.add(now, w, amount)
	return 0
}

// idle reports whether the account is equivalent to a new one, and so can be
// removed.
func (c *account) idle(now time.Duration, kind security.QuotaKind, w windows) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if kind == security.PartitionChanges {
		return c.bucket.idle(now, w, c.quota)
	}
	return c.rate.idle(now, w)
}
