// Package passwordcache remembers correct passwords whose check is expensive: a login at another
// server, or thousands of rounds of a hash.
//
// It keeps a password's HMAC under a random key of this process, and compares it in constant time.
// A slow hash would cost what the cache saves, and protect little: whoever can read the process's
// memory can read passwords as they arrive. Wrong passwords are not cached.
package passwordcache

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// Digest is the keyed hash of a user name and a password. It is of no use in another process.
type Digest [sha256.Size]byte

// Passwords caches the last correct password of each user, with a value of the caller's choice. It
// is safe for concurrent use.
type Passwords[T any] struct {
	key [sha256.Size]byte

	mu    sync.Mutex
	known *simplelru.LRU[string, entry[T]]
}

type entry[T any] struct {
	digest Digest
	value  T
}

// New returns a cache for a maximum number of users, each of which takes about 200 bytes plus its
// name. The least recently used one is evicted.
func New[T any](users int) *Passwords[T] {
	known, err := simplelru.NewLRU[string, entry[T]](users, nil)
	if err != nil {
		panic(err) // the size is not above zero
	}
	p := &Passwords[T]{known: known}
	_, _ = rand.Read(p.key[:]) // it never fails
	return p
}

// Digest returns the hash under which a user's password is cached.
func (p *Passwords[T]) Digest(user, password string) (d Digest) {
	h := hmac.New(sha256.New, p.key[:])
	h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(user)))) // #nosec G115 -- a name out of a token of bounded size
	h.Write([]byte(user))
	h.Write([]byte(password))
	return Digest(h.Sum(nil))
}

// Lookup returns the value cached with a user's password. ok is false if the user has no cached
// password, or a different one.
func (p *Passwords[T]) Lookup(user string, d Digest) (value T, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known, ok := p.known.Get(user)
	if !ok || !hmac.Equal(known.digest[:], d[:]) {
		return value, false
	}
	return known.value, true
}

// Peek returns the value cached with a user's password, whatever that password is.
func (p *Passwords[T]) Peek(user string) (value T, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known, ok := p.known.Peek(user)
	return known.value, ok
}

// Remember caches a correct password, replacing the user's previous one.
func (p *Passwords[T]) Remember(user string, d Digest, value T) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known.Add(user, entry[T]{d, value})
}

// Forget forgets a user's password if it is this one.
func (p *Passwords[T]) Forget(user string, d Digest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known, ok := p.known.Peek(user); ok && hmac.Equal(known.digest[:], d[:]) {
		p.known.Remove(user)
	}
}

// ForgetUser forgets a user's password, whatever it is.
func (p *Passwords[T]) ForgetUser(user string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known.Remove(user)
}
