package iggypermissions

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// maxUsers bounds the number of cached users. The least recently used user
	// is evicted, and is looked up again at that user's next request.
	maxUsers = 10_000
	// retryInterval is the pause after a failed lookup of a user.
	retryInterval = time.Second
	// lookupTimeout bounds one lookup, independently of the requests that wait for
	// it.
	lookupTimeout = 10 * time.Second
	// streamMapTTL is how long the names of Iggy's streams and topics (iggy.Places) are cached.
	// Permissions refer to them only by numeric ID.
	streamMapTTL = time.Second
	// logInterval is the minimum time between two log lines about lookups that the
	// server rejected.
	logInterval = time.Minute
)

// Server looks up users and the locations of topics. Iggy groups topics into streams. *iggy.Store
// implements it.
type Server interface {
	User(ctx context.Context, name string) (iggcon.UserInfoDetails, error)
	UserNames(ctx context.Context) ([]string, error)
	// Places returns the names of the streams and topics, by their numeric IDs.
	Places(ctx context.Context) (iggy.Places, error)
	// StreamOf returns the stream that holds a Kafka topic, or would hold it.
	StreamOf(topic string) string
	// Mapped reports whether the setting iggy.topic_map spreads the topics over several streams.
	Mapped() bool
}

// Config configures the cache and the size of listings.
type Config struct {
	// CacheTime is how long permissions are cached while the server is reachable.
	CacheTime time.Duration
	// StaleTime is how long cached permissions are used while the server is
	// unreachable. It is at least CacheTime.
	StaleTime time.Duration
	// MaxACLs is the maximum number of ACLs in a listing of the permissions.
	MaxACLs int
}

// Authorizer implements security.Authorizer and a read-only security.ACLs. It
// is safe for concurrent use, and must be closed.
type Authorizer struct {
	server   Server
	cfg      Config
	log      *zap.Logger
	loggedAt atomic.Int64       // time of the last error log, in Unix nanoseconds
	flights  singleflight.Group // merges concurrent lookups of one user
	work     *tasks.Group       // runs the lookups, so that Close can cancel them

	mu    sync.Mutex
	users *simplelru.LRU[string, entry]

	streamMap cachedValue[iggy.Places]    // names of streams and topics, by numeric ID
	list      cachedValue[[]security.ACL] // all permissions, as DescribeACLs lists them
}

// entry is the cached state of a user.
type entry struct {
	grants    *grants   // the user's permissions; nil if not known
	fetchedAt time.Time // when the lookup that returned the permissions began
	failedAt  time.Time // when the last lookup failed; zero if it succeeded
}

// cachedValue briefly caches one response of the server.
type cachedValue[T any] struct {
	last atomic.Pointer[fetchedValue[T]]
}

type fetchedValue[T any] struct {
	value T
	at    time.Time
}

// get returns the cached value if it is younger than ttl, and otherwise calls fetch.
func (r *cachedValue[T]) get(ctx context.Context, ttl time.Duration, fetch func(context.Context) (T, error)) (T, error) {
	now := time.Now()
	if last := r.last.Load(); last != nil && now.Sub(last.at) < ttl {
		return last.value, nil
	}
	value, err := fetch(ctx)
	if err == nil {
		r.last.Store(&fetchedValue[T]{value, now})
	}
	return value, err
}

// New returns an authorizer for a server.
func New(server Server, cfg Config, log *zap.Logger) *Authorizer {
	users, err := simplelru.NewLRU[string, entry](maxUsers, nil)
	if err != nil {
		panic(err) // the size is a constant above zero
	}
	cfg.StaleTime = max(cfg.StaleTime, cfg.CacheTime)
	return &Authorizer{server: server, cfg: cfg, log: log, users: users, work: tasks.New()}
}

// Check returns an error if the gateway's Iggy user may not read users, in
// which case everything would be denied. An unreachable server is not an error,
// because lookups are retried.
func (a *Authorizer) Check(ctx context.Context) error {
	if _, err := a.server.UserNames(ctx); iggy.ErrorCode(err) == ierror.UnauthorizedCode {
		return errors.New("authorization.authorizer: iggy: the gateway's user in the Iggy server, iggy.username, needs the permission read_users")
	}
	return nil
}

// Close cancels the in-flight lookups and waits for them.
func (a *Authorizer) Close() { a.work.Stop() }

// Authorize implements security.Authorizer.
func (a *Authorizer) Authorize(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on security.Resource) bool {
	g := a.grantsOf(ctx, who.Principal)
	switch on.Type {
	case kmsg.ACLResourceTypeTopic:
		return g.allowsOnTopic(op, a.server.StreamOf(on.Name), on.Name)
	case kmsg.ACLResourceTypeCluster:
		return on.Name == security.ClusterName && g.allowsOnOther(op, on.Type)
	}
	return g.allowsOnOther(op, on.Type) // a group, a transactional ID or another type
}

// AuthorizeAny implements security.Authorizer.
func (a *Authorizer) AuthorizeAny(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool {
	g := a.grantsOf(ctx, who.Principal)
	if on == kmsg.ACLResourceTypeTopic {
		return g.allowsOnAnyTopic(op)
	}
	return g.allowsOnOther(op, on)
}

// noGrants is the empty set of permissions.
var noGrants = &grants{}

// grantsOf returns a principal's permissions. An unauthenticated client has none, even if an Iggy
// user is named ANONYMOUS.
//
// Once a cached entry is half of CacheTime old, grantsOf starts a refresh in the background. It
// waits for the refresh only if it has no valid entry. Concurrent calls for one user share a
// lookup.
func (a *Authorizer) grantsOf(ctx context.Context, p security.Principal) *grants {
	if p.Type != security.UserType || p.Name == "" || p == security.Anonymous || ctx.Err() != nil {
		return noGrants
	}
	e, now := a.cached(p.Name), time.Now()
	switch {
	case e.failedAt.IsZero() && now.Sub(e.fetchedAt) < a.cfg.CacheTime/2:
		return e.grants
	case !e.failedAt.IsZero() && now.Sub(e.failedAt) < retryInterval:
		return a.validGrants(e, now)
	}
	refreshed := a.flights.DoChan(p.Name, func() (any, error) {
		return nil, a.work.Do(func(taskCtx context.Context) error { a.refresh(taskCtx, p.Name); return nil })
	})
	if a.isValid(e, now) {
		return e.grants // the refresh continues in the background
	}
	select {
	case <-refreshed:
	case <-ctx.Done():
		return noGrants
	}
	if e = a.cached(p.Name); e.failedAt.IsZero() && e.grants != nil {
		return e.grants
	}
	return a.validGrants(e, time.Now())
}

// isValid reports whether a cached entry may still be used: for CacheTime, or for StaleTime while
// the server is unreachable.
func (a *Authorizer) isValid(e entry, now time.Time) bool {
	limit := a.cfg.CacheTime
	// Only a recent failure shows that the server is still unreachable. An active
	// user's next lookup begins within CacheTime, and ends within lookupTimeout.
	if !e.failedAt.IsZero() && now.Sub(e.failedAt) < a.cfg.CacheTime+lookupTimeout {
		limit = a.cfg.StaleTime
	}
	return e.grants != nil && now.Sub(e.fetchedAt) < limit
}

// validGrants returns an entry's permissions if it is still valid, and otherwise none.
func (a *Authorizer) validGrants(e entry, now time.Time) *grants {
	if !a.isValid(e, now) {
		return noGrants
	}
	return e.grants
}

// cached returns a user's cache entry, or the zero entry.
func (a *Authorizer) cached(user string) entry {
	a.mu.Lock()
	defer a.mu.Unlock()
	e, _ := a.users.Get(user)
	return e
}

// refresh looks up a user and caches the result.
func (a *Authorizer) refresh(ctx context.Context, user string) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	began := time.Now()
	g, err := a.fetchGrants(ctx, user)
	if err != nil {
		a.logRejection(err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch e, _ := a.users.Peek(user); {
	case err == nil:
		a.users.Add(user, entry{grants: g, fetchedAt: began})
	case isRejection(err): // the server rejected the lookup: drop the cached permissions
		a.users.Add(user, entry{failedAt: time.Now()})
	default:
		e.failedAt = time.Now()
		a.users.Add(user, e)
	}
}

// fetchGrants fetches a user's permissions from the server.
func (a *Authorizer) fetchGrants(ctx context.Context, name string) (*grants, error) {
	user, err := a.server.User(ctx, name)
	switch {
	case errors.Is(err, iggy.ErrNoUser):
		return noGrants, nil
	case err != nil:
		return nil, err
	case user.Username != name:
		return noGrants, nil
	}
	var namesByID iggy.Places
	if user.Permissions != nil && len(user.Permissions.Streams) > 0 {
		if namesByID, err = a.streamMap.get(ctx, streamMapTTL, a.server.Places); err != nil {
			return nil, err
		}
	}
	return newGrants(user, namesByID), nil
}

// isRejection reports whether an error is a rejection by the server, as opposed to
// an outage.
func isRejection(err error) bool {
	return iggy.ErrorCode(err) != 0 && !errors.Is(err, backend.ErrUnavailable) // Code is 0 unless the server sent an error
}

// logRejection logs a lookup that the server rejected, at most once per
// logInterval.
func (a *Authorizer) logRejection(err error) {
	if !isRejection(err) {
		return // outages are logged elsewhere
	}
	now, last := time.Now().UnixNano(), a.loggedAt.Load()
	if last != 0 && now-last < int64(logInterval) || !a.loggedAt.CompareAndSwap(last, now) {
		return
	}
	a.log.Error("cannot read user permissions from Iggy, so operations are denied; give the gateway's Iggy user the read_users permission", zap.Error(err))
}
