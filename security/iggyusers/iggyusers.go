package iggyusers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
	"github.com/iggykafka/gateway/security/internal/passwordcache"
	"github.com/iggykafka/gateway/security/internal/revocation"
	"github.com/iggykafka/gateway/security/plain"
)

const (
	// maxCached bounds the number of cached passwords, at about 200 bytes each
	// plus the user name. The least recently used one is evicted, and is checked
	// again at its user's next login.
	maxCached = 10_000
	// maxWaiting bounds the checks that are queued for the server. Further checks fail at once. The
	// gateway runs at most sasl.max_logins authentications at a time, and a long queue here would
	// use up that limit and block the clients whose passwords are cached.
	maxWaiting = 8
	// minRejectionTime is the minimum duration of a failed check. The server responds faster for an
	// unknown user, which would reveal which users exist. The attempt still counts toward
	// sasl.max_logins during the delay. Otherwise an attacker could measure the server's speed by
	// how long the next attempt is queued.
	minRejectionTime = 250 * time.Millisecond
)

// Server checks passwords and lists the active users; *iggy.Store implements it. CheckPassword fails with
// iggy.ErrWrongPassword or iggy.ErrInactive. Any other error means that the
// password could not be checked. Both methods return no later than when ctx is done.
type Server interface {
	CheckPassword(ctx context.Context, user, password string) error
	ActiveUserNames(ctx context.Context) ([]string, error)
}

// errBusy means that the limits on password checks are exhausted.
var errBusy = errors.New("too many password checks are waiting for the Iggy server; see the sasl.iggy settings")

// Passwords implements plain.Passwords with the users of an Iggy server. It is
// safe for concurrent use.
type Passwords struct {
	// Log gets a warning if deleted or deactivated users cannot be noticed. Set it before the first login.
	Log *zap.Logger

	server Server
	cfg    Config
	cache  *passwordcache.Passwords[time.Time] // the value is the expiry time

	flights singleflight.Group // merges concurrent checks of one password
	waiting chan struct{}      // semaphore for queued and running checks
	// inFlight is the semaphore for running checks.
	inFlight     chan struct{}
	rate         *rate.Limiter
	minRejection time.Duration // minRejectionTime, except in tests
	work         *tasks.Group  // runs the checks, so that Close can cancel them

	sessions revocation.Tracker
	polling  sync.Once // starts pollUsers
}

// New returns a Passwords that checks passwords with server. The caller must close it.
func New(server Server, cfg Config) *Passwords {
	return &Passwords{
		Log: zap.NewNop(), server: server, cfg: cfg, cache: passwordcache.New[time.Time](maxCached),
		waiting: make(chan struct{}, maxWaiting+cfg.MaxLogins), inFlight: make(chan struct{}, cfg.MaxLogins),
		rate:         rate.NewLimiter(rate.Limit(cfg.LoginRate), max(1, cfg.LoginRate)),
		minRejection: minRejectionTime, work: tasks.New(),
	}
}

// Close cancels the in-flight checks and waits for them.
func (p *Passwords) Close() { p.work.Stop() }

// Verify implements plain.Passwords.
func (p *Passwords) Verify(ctx context.Context, _ security.Requester, user, password string) error {
	began := time.Now()
	// The cache holds a keyed hash instead of the password.
	hash := p.cache.Digest(user, password)
	if p.isCached(user, hash) {
		return nil
	}
	expiry, cached := p.cache.Peek(user) // cached: the cache holds a different password for the user
	err := p.check(ctx, began, user, password, hash)
	// plain.ErrWrong means wrong credentials; any other error means that the server could not check
	// them. If a different password is cached, the client has still learned that its guess is not
	// that password. ErrCacheMismatch makes the attempt count toward the limit on failures.
	if err != nil && !errors.Is(err, plain.ErrWrong) && cached && began.Before(expiry) {
		return fmt.Errorf("%w (%w)", err, sasl.ErrCacheMismatch)
	}
	return err
}

// check asks the server whether a password is correct. Concurrent checks of one password share a call.
func (p *Passwords) check(ctx context.Context, began time.Time, user, password string, hash passwordcache.Digest) error {
	call := func(taskCtx context.Context) error { return p.checkWithServer(taskCtx, user, password, hash) }
	select {
	case result := <-p.flights.DoChan(string(hash[:]), func() (any, error) { return nil, p.work.Do(call) }):
		return p.verifyError(ctx, began, result.Err)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// verifyError converts the server's result into the error that Verify returns.
// It delays a rejection until minRejectionTime has passed since began.
func (p *Passwords) verifyError(ctx context.Context, began time.Time, err error) error {
	switch {
	case errors.Is(err, iggy.ErrMappedUser):
		err = fmt.Errorf("%w: %w", plain.ErrWrong, iggy.ErrMappedUser)
	case errors.Is(err, iggy.ErrWrongPassword):
		// The audit log should show that Iggy checked the password, because a password
		// that was set for SCRAM does not work here.
		err = fmt.Errorf("%w in the Iggy server", plain.ErrWrong)
	case errors.Is(err, iggy.ErrInactive):
		err = fmt.Errorf("%w: %w", plain.ErrWrong, err)
	default:
		return err
	}
	return cmp.Or(backoff.Sleep(ctx, time.Until(began.Add(p.minRejection))), err)
}

// isCached reports whether the password is cached and has not expired.
func (p *Passwords) isCached(user string, hash passwordcache.Digest) bool {
	expiry, ok := p.cache.Lookup(user, hash)
	if ok && !time.Now().Before(expiry) {
		p.cache.Forget(user, hash)
		return false
	}
	return ok
}

// checkWithServer checks a password with the server, within the queue, concurrency and rate
// limits, and updates the cache.
func (p *Passwords) checkWithServer(ctx context.Context, user, password string, hash passwordcache.Digest) error {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timeout)
	defer cancel()
	select {
	case p.waiting <- struct{}{}:
		defer func() { <-p.waiting }()
	default:
		return errBusy
	}
	select {
	case p.inFlight <- struct{}{}:
		defer func() { <-p.inFlight }()
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", errBusy, ctx.Err())
	}
	if err := p.rate.Wait(ctx); err != nil {
		return fmt.Errorf("%w: %w", errBusy, err)
	}
	began := time.Now()
	err := p.server.CheckPassword(ctx, user, password)
	p.updateCache(user, hash, began, err)
	return err
}

// updateCache updates the cache with the result of a check. A correct password
// expires CacheTime after the check began. A cached password is evicted if the
// server now rejects it, or if its user is inactive.
func (p *Passwords) updateCache(user string, hash passwordcache.Digest, began time.Time, err error) {
	switch {
	case err == nil && p.cfg.CacheTime > 0:
		p.cache.Remember(user, hash, began.Add(p.cfg.CacheTime))
	case errors.Is(err, iggy.ErrInactive):
		p.cache.ForgetUser(user)
	case errors.Is(err, iggy.ErrWrongPassword):
		p.cache.Forget(user, hash)
	}
}
