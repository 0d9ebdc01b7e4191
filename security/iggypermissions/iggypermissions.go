// Package iggypermissions is the authorizer "iggy": a client has the permissions of the Iggy user
// with the same name.
//
// The gateway looks up users with its own Iggy account, which needs the permission read_users.
// Results are cached for [Config.CacheTime] and refreshed in the background before they expire, so
// that requests are authorized from memory. Unknown and inactive users are denied everything, as is
// a user who could not be looked up.
//
// While the server is unreachable, cached permissions stay valid for [Config.StaleTime]. Denying
// access instead would do harm: Kafka clients retry after an outage but treat a denial as fatal, so
// consumers would leave their groups. Outdated permissions give no access to topics meanwhile,
// because the topics are on the same server.
//
// The tables in rights.go map Iggy permissions to Kafka operations. kafka-acls can list the
// permissions; only Iggy's own tools can change them.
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
	"github.com/iggykafka/gateway/core/backend/iggy/client"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// maxUsers bounds the number of cached users. The least recently used one is
	// evicted, and is looked up again when it returns.
	maxUsers = 10_000
	// retry is the pause after a failed lookup of a user.
	retry = time.Second
	// lookupTimeout bounds one lookup, independently of the requests that wait for
	// it.
	lookupTimeout = 10 * time.Second
	// placesFresh is how long the "places" are cached: the mapping from Iggy's numeric stream and
	// topic IDs, which permissions refer to, to names.
	placesFresh = time.Second
	// logInterval is the minimum time between two log lines about rejected
	// lookups.
	logInterval = time.Minute
)

// Server looks up users and the locations of topics. *iggy.Store implements it.
type Server interface {
	User(ctx context.Context, name string) (iggcon.UserInfoDetails, error)
	UserNames(ctx context.Context) ([]string, error)
	Places(ctx context.Context) (iggy.Places, error)
	StreamOf(topic string) string
	Mapped() bool
}

// Config configures the cache and the size of listings.
type Config struct {
	// CacheTime is how long permissions are cached while the server is reachable.
	CacheTime time.Duration
	// StaleTime is how long they are used while it is unreachable; at least
	// CacheTime.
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
	loggedAt atomic.Int64 // time of the last error log, in Unix nanoseconds
	flights  singleflight.Group
	work     *tasks.Group

	mu    sync.Mutex
	users *simplelru.LRU[string, entry]

	places recent[iggy.Places] // locations of topics
	list   recent[[]security.ACL]
}

// entry is the cached state of a user.
type entry struct {
	grants *grants   // nil if not known
	read   time.Time // when the lookup of grants began
	failed time.Time // when the last lookup failed; zero if it succeeded
}

// recent briefly caches one response of the server.
type recent[T any] struct{ last atomic.Pointer[reading[T]] }

type reading[T any] struct {
	value T
	asked time.Time
}

// get returns the cached value if it is younger than fresh, and otherwise calls
// ask.
func (r *recent[T]) get(ctx context.Context, fresh time.Duration, ask func(context.Context) (T, error)) (T, error) {
	now := time.Now()
	if last := r.last.Load(); last != nil && now.Sub(last.asked) < fresh {
		return last.value, nil
	}
	value, err := ask(ctx)
	if err == nil {
		r.last.Store(&reading[T]{value, now})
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
	if _, err := a.server.UserNames(ctx); client.Code(err) == ierror.UnauthorizedCode {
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
		return g.topic(op, a.server.StreamOf(on.Name), on.Name)
	case kmsg.ACLResourceTypeCluster:
		return on.Name == security.ClusterName && g.other(op, on.Type)
	}
	return g.other(op, on.Type)
}

// AuthorizeAny implements security.Authorizer.
func (a *Authorizer) AuthorizeAny(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool {
	g := a.grantsOf(ctx, who.Principal)
	if on == kmsg.ACLResourceTypeTopic {
		return g.anyTopic(op)
	}
	return g.other(op, on)
}

// nothing is the empty set of permissions.
var nothing = &grants{}

// grantsOf returns a principal's permissions. An unauthenticated client has none, even if an Iggy
// user is named ANONYMOUS.
//
// Once a cached entry is half of CacheTime old, grantsOf starts a refresh in the background. It
// waits for the refresh only if it has no valid entry. Concurrent calls for one user share a
// lookup.
func (a *Authorizer) grantsOf(ctx context.Context, p security.Principal) *grants {
	if p.Type != security.UserType || p.Name == "" || p == security.Anonymous || ctx.Err() != nil {
		return nothing
	}
	e, now := a.known(p.Name), time.Now()
	switch {
	case e.failed.IsZero() && now.Sub(e.read) < a.cfg.CacheTime/2:
		return e.grants
	case !e.failed.IsZero() && now.Sub(e.failed) < retry:
		return a.held(e, now)
	}
	asked := a.flights.DoChan(p.Name, func() (any, error) {
		return nil, a.work.Do(func(shared context.Context) error { a.refresh(shared, p.Name); return nil })
	})
	if a.holds(e, now) {
		return e.grants // the refresh continues in the background
	}
	select {
	case <-asked:
	case <-ctx.Done():
		return nothing
	}
	if e = a.known(p.Name); e.failed.IsZero() && e.grants != nil {
		return e.grants
	}
	return a.held(e, time.Now())
}

// holds reports whether a cached entry is still valid.
func (a *Authorizer) holds(e entry, now time.Time) bool {
	limit := a.cfg.CacheTime
	// Only a recent failure shows that the server is still unreachable. An active
	// user's next lookup begins within CacheTime, and ends within lookupTimeout.
	if !e.failed.IsZero() && now.Sub(e.failed) < a.cfg.CacheTime+lookupTimeout {
		limit = a.cfg.StaleTime
	}
	return e.grants != nil && now.Sub(e.read) < limit
}

// held returns an entry's permissions if it is still valid, and otherwise none.
func (a *Authorizer) held(e entry, now time.Time) *grants {
	if !a.holds(e, now) {
		return nothing
	}
	return e.grants
}

// known returns a user's cache entry, or the zero entry.
func (a *Authorizer) known(user string) entry {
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
	g, err := a.ask(ctx, user)
	if err != nil {
		a.logRejection(err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch e, _ := a.users.Peek(user); {
	case err == nil:
		a.users.Add(user, entry{grants: g, read: began})
	case answered(err): // the server rejected the lookup: drop the cached permissions
		a.users.Add(user, entry{failed: time.Now()})
	default:
		e.failed = time.Now()
		a.users.Add(user, e)
	}
}

// ask fetches a user's permissions from the server.
func (a *Authorizer) ask(ctx context.Context, name string) (*grants, error) {
	user, err := a.server.User(ctx, name)
	switch {
	case errors.Is(err, client.ErrNoUser):
		return nothing, nil
	case err != nil:
		return nil, err
	case user.Username != name:
		return nothing, nil
	}
	var at iggy.Places
	if user.Permissions != nil && len(user.Permissions.Streams) > 0 {
		if at, err = a.places.get(ctx, placesFresh, a.server.Places); err != nil {
			return nil, err
		}
	}
	return newGrants(user, at), nil
}

// answered reports whether an error is a rejection by the server, as opposed to
// an outage.
func answered(err error) bool {
	return client.Code(err) != 0 && !errors.Is(err, backend.ErrUnavailable)
}

// logRejection logs a lookup that the server rejected, at most once per
// logInterval.
func (a *Authorizer) logRejection(err error) {
	if !answered(err) {
		return // outages are logged elsewhere
	}
	now, last := time.Now().UnixNano(), a.loggedAt.Load()
	if last != 0 && now-last < int64(logInterval) || !a.loggedAt.CompareAndSwap(last, now) {
		return
	}
	a.log.Error("cannot read user permissions from Iggy, so operations are denied; give the gateway's Iggy user the read_users permission", zap.Error(err))
}
