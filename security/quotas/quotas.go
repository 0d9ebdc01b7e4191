package quotas

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/storage/entrysync"
)

// Quotas holds the gateway's quotas, and implements security.Quotas and
// security.QuotaList. It is safe for concurrent use. Until it is loaded, only
// the quotas in the configuration apply.
type Quotas struct {
	config  Config
	entries backend.Entries // the backend's key-value store for metadata
	// createdAt is when New was called. Usage is timestamped relative to it.
	createdAt time.Time
	windows   windows // number and length of the time windows over which usage is summed
	// index serves the lookups of clients' quotas.
	index    atomic.Pointer[index]
	accounts *accounts // the recent usage of each client

	// reloader reads the stored quotas again when those in memory may be outdated: after a change
	// through another gateway, or a write whose outcome is unknown. The reloader's lock is held for
	// the whole of a change, including the write to the backend.
	reloader *entrysync.Reader
	mu       sync.RWMutex
	list     map[string]security.QuotaEntry // by name of the stored entry; guarded by mu
}

// New returns quotas that are not loaded yet. The configuration must be valid.
func New(entries backend.Entries, c Config) *Quotas {
	w := windows{c.Windows, c.WindowSize}
	q := &Quotas{config: c, entries: entries, createdAt: time.Now(), windows: w, accounts: newAccounts(w, c.MaxAccounts)}
	q.index.Store(newIndex(nil, c))
	q.reloader = entrysync.New(entries, kind, q.load)
	return q
}

// Close stops any background reload, such as the one that follows a write
// whose outcome is unknown.
func (q *Quotas) Close() { q.reloader.Close() }

// Load reads the stored quotas. An unreadable quota is an error, because
// skipping it would let a client escape its limit.
func (q *Quotas) Load(ctx context.Context) error { return q.reloader.Load(ctx) }

func (q *Quotas) load(ctx context.Context) error {
	stored, err := q.entries.Entries(ctx, kind) // the constant kind selects the entries that hold quotas
	if err != nil {
		return fmt.Errorf("read the quotas: %w", err)
	}
	list := make(map[string]security.QuotaEntry, len(stored))
	for name, value := range stored {
		if list[name], err = decode(name, value); err != nil {
			return err
		}
	}
	q.publish(list)
	return nil
}

// publish replaces the quotas in memory, and rebuilds the index that lookups use.
func (q *Quotas) publish(list map[string]security.QuotaEntry) {
	q.mu.Lock()
	q.list = list
	q.mu.Unlock()
	q.index.Store(newIndex(list, q.config))
}

// Use implements security.Quotas. It records usage, and returns how long to throttle the client.
func (q *Quotas) Use(who security.Requester, kind security.QuotaKind, amount float64) time.Duration {
	applied := q.find(who, kind)
	if applied.quota == 0 {
		return 0
	}
	account, now := q.account(applied, who, kind)
	return account.use(now, q.windows, kind, applied.quota, amount*unitFactor(kind))
}

// TryUse implements security.Quotas. It records usage only if the client is within its quota, and
// otherwise returns how long the client must wait.
func (q *Quotas) TryUse(who security.Requester, kind security.QuotaKind, amount float64) time.Duration {
	applied := q.find(who, kind)
	if applied.quota == 0 {
		return 0
	}
	account, now := q.account(applied, who, kind)
	return account.tryUse(now, q.windows, kind, applied.quota, amount*unitFactor(kind))
}

// Most implements security.Quotas. It returns the largest amount that an idle client can use at
// once without being throttled.
func (q *Quotas) Most(who security.Requester, kind security.QuotaKind) float64 {
	applied := q.find(who, kind)
	if applied.quota == 0 {
		return math.Inf(1)
	}
	n := q.windows.count
	if kind != security.PartitionChanges {
		n-- // the rate is measured over at least this many windows
	}
	return applied.quota / unitFactor(kind) * (time.Duration(n) * q.windows.size).Seconds()
}

// ConnectionRate implements security.Quotas.
func (q *Quotas) ConnectionRate(host string) float64 { return q.index.Load().connectionRate(host) }

// find returns the quota that applies to a client. Its field quota is 0 if there is no limit.
func (q *Quotas) find(who security.Requester, kind security.QuotaKind) appliedQuota {
	l := &q.index.Load().kinds[kind]
	if !l.hasAny {
		return appliedQuota{}
	}
	return l.find(who.Principal.Name, who.ClientID)
}

// account returns the record of a client's recent usage of a quota, and the time since q.createdAt.
func (q *Quotas) account(applied appliedQuota, who security.Requester, kind security.QuotaKind) (*account, time.Duration) {
	k := key{kind: kind}
	if applied.byUser {
		k.user = who.Principal.Name
	}
	if applied.byClient {
		k.client = who.ClientID
	}
	now := time.Since(q.createdAt)
	return q.accounts.get(k, who.Principal.Name, now), now
}

// unitFactor returns the factor that converts usage to the unit of a quota: one
// second of request time per second is 100 percent of a processor.
func unitFactor(kind security.QuotaKind) float64 {
	if kind == security.RequestTime {
		return 100
	}
	return 1
}
