package scram

import (
	"context"
	"crypto/pbkdf2"
	"crypto/subtle"
	"slices"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/internal/passwordcache"
	"github.com/iggykafka/gateway/security/internal/revocation"
)

// Passwords checks plaintext passwords, as PLAIN sends them, against SCRAM
// credentials.
//
// A check costs one round of HMAC per iteration of the credential, or some
// milliseconds of CPU. A semaphore, [security.CPULimiter], limits how many checks run
// at once, to leave CPU for other work. A correct password is cached for as long
// as its credential is unchanged, so returning clients cost almost nothing.
type Passwords struct {
	users      security.ScramCredentials
	mechanisms []*Mechanism
	slots      *security.CPULimiter // a semaphore: Take acquires, Give releases, Yield lets other work run
	cache      *passwordcache.Passwords[verified]
}

// maxCached bounds the number of cached passwords, at about 300 bytes each.
const maxCached = 10_000

// verified identifies the credential that a cached password matched.
type verified struct {
	mechanism *Mechanism
	storedKey []byte
}

// NewPasswords returns a password checker for the credentials in users. slots is
// the semaphore that the checks share with other CPU-intensive work, such as TLS
// handshakes. If slots is nil, the checker gets its own semaphore.
func NewPasswords(users security.ScramCredentials, slots *security.CPULimiter) *Passwords {
	if slots == nil {
		slots = security.NewCPULimiter()
	}
	p := &Passwords{users: users, slots: slots, cache: passwordcache.New[verified](maxCached)}
	for _, number := range security.ScramMechanisms {
		p.mechanisms = append(p.mechanisms, New(number, users))
	}
	return p
}

// Only returns a checker that ignores the credentials of all but the named SASL mechanisms.
func (p *Passwords) Only(mechanisms []string) *Passwords {
	// The cache is not shared, because it has passwords that matched the other credentials.
	only := &Passwords{users: p.users, slots: p.slots, cache: passwordcache.New[verified](maxCached)}
	for _, m := range p.mechanisms {
		if slices.Contains(mechanisms, m.Name()) {
			only.mechanisms = append(only.mechanisms, m)
		}
	}
	return only
}

// Check reports whether a password matches the user's credential for either
// mechanism. An unknown user takes as long as one whose credentials have the
// typical iteration count, and a cached password takes less. It returns an error
// only if ctx is done before the check can start.
func (p *Passwords) Check(ctx context.Context, user, password string) (bool, error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	// The cache holds a keyed hash instead of the password.
	hash := p.cache.Digest(user, password)
	if p.isCached(user, hash) {
		return true, nil
	}
	if err := p.slots.Take(ctx); err != nil {
		return false, err
	}
	defer p.slots.Give()
	// Check every mechanism, with a fake credential where the user has none, so that the duration
	// does not reveal which credentials exist.
	correct := false
	for _, m := range p.mechanisms {
		c, known := m.credential(user)
		if equal := m.matches(password, c, p.slots.Yield); equal && known {
			correct = true
			p.cache.Remember(user, hash, verified{m, c.StoredKey})
		}
	}
	return correct, nil
}

// WatchUser returns a function that reports whether the sessions of a user must end, because it was deleted. It returns
// nil if the credentials cannot tell.
func (p *Passwords) WatchUser(user string) (revoked func() bool) {
	return revocation.Watch(p.users, user)
}

// isCached reports whether a password is cached and its credential is
// unchanged.
func (p *Passwords) isCached(user string, hash passwordcache.Digest) bool {
	cached, ok := p.cache.Lookup(user, hash)
	if !ok {
		return false
	}
	c, known := cached.mechanism.credential(user)
	if !known || subtle.ConstantTimeCompare(c.StoredKey, cached.storedKey) == 0 {
		p.cache.Forget(user, hash)
		return false
	}
	return true
}

// matches reports whether a password matches a credential. It calls yield
// periodically during the computation.
func (m *Mechanism) matches(password string, c security.ScramCredential, yield func()) bool {
	saltedPassword, err := pbkdf2.Key(yielding(m.hash, yield), password, c.Salt, int(c.Iterations), m.hash().Size())
	if err != nil {
		return false
	}
	derived := security.NewScramCredential(m.number, saltedPassword, c.Salt, c.Iterations)
	return subtle.ConstantTimeCompare(derived.StoredKey, c.StoredKey) == 1
}
