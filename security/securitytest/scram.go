package securitytest

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/security"
)

// Credential returns a well-formed credential without the cost of hashing a
// password. Its keys and salt are derived from name.
func Credential(mechanism int8, name string, iterations int32) security.ScramCredential {
	salted := bytes.Repeat([]byte(name), 1+64/(1+len(name)))
	return security.NewScramCredential(mechanism, salted, []byte("salt of "+name[:min(len(name), 16)]), iterations)
}

// Users is an in-memory security.ScramCredentials for tests. The zero value has
// no users.
type Users struct {
	// Err, if set, is returned by ScramUsers and AlterScramCredentials.
	Err error

	mu          sync.Mutex
	credentials map[string]map[int8]security.ScramCredential
}

// ScramCredential implements security.ScramCredentials.
func (u *Users) ScramCredential(user string, mechanism int8) (security.ScramCredential, bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	c, ok := u.credentials[user][mechanism]
	return c, ok
}

// ScramUsers implements security.ScramCredentials.
func (u *Users) ScramUsers(context.Context) ([]security.ScramUser, error) {
	if u.Err != nil {
		return nil, u.Err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	var users []security.ScramUser
	for _, name := range slices.Sorted(maps.Keys(u.credentials)) {
		user := security.ScramUser{Name: name, Iterations: map[int8]int32{}}
		for mechanism, c := range u.credentials[name] {
			user.Iterations[mechanism] = c.Iterations
		}
		users = append(users, user)
	}
	return users, nil
}

// AlterScramCredentials implements security.ScramCredentials.
func (u *Users) AlterScramCredentials(_ context.Context, changes []security.ScramChange) error {
	if u.Err != nil {
		return u.Err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, change := range changes {
		for _, c := range u.credentials[change.User] {
			if c.Fixed {
				return fmt.Errorf("user %q is fixed", change.User)
			}
		}
	}
	for _, change := range changes {
		u.set(change)
	}
	return nil
}

// Fix gives a user a read-only credential, like one from the users file. AlterScramCredentials then
// rejects all changes to that user.
func (u *Users) Fix(user string, mechanism int8, c security.ScramCredential) {
	u.mu.Lock()
	defer u.mu.Unlock()
	c.Fixed = true
	u.set(security.ScramChange{User: user, Mechanism: mechanism, Credential: &c})
}

func (u *Users) set(change security.ScramChange) {
	if change.Credential == nil {
		if delete(u.credentials[change.User], change.Mechanism); len(u.credentials[change.User]) == 0 {
			delete(u.credentials, change.User)
		}
		return
	}
	if u.credentials == nil {
		u.credentials = map[string]map[int8]security.ScramCredential{}
	}
	if u.credentials[change.User] == nil {
		u.credentials[change.User] = map[int8]security.ScramCredential{}
	}
	c := *change.Credential
	c.Salt, c.StoredKey, c.ServerKey = slices.Clone(c.Salt), slices.Clone(c.StoredKey), slices.Clone(c.ServerKey)
	u.credentials[change.User][change.Mechanism] = c
}

// OpenScram opens an empty credential store. reopen opens the same store again,
// as after a restart; it is nil if the store is not persistent.
type OpenScram func(t *testing.T) (c security.ScramCredentials, reopen func() security.ScramCredentials)

// ScramCredentials is the conformance suite for security.ScramCredentials.
func ScramCredentials(t *testing.T, open OpenScram) {
	for _, test := range []struct {
		name string
		run  func(*scramHarness)
	}{
		{"empty store", scramEmptyStore},
		{"set, replace and delete", scramLifecycle},
		{"unusual user names", scramNames},
		{"many credentials in one call", scramMany},
		{"arguments are copied", scramCopiesArguments},
		{"concurrent changes", scramConcurrent},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c, reopen := open(t)
			test.run(&scramHarness{t, c, reopen})
		})
	}
}

// scramHarness combines a test with the credential store that it tests.
type scramHarness struct {
	*testing.T
	security.ScramCredentials
	reopen func() security.ScramCredentials
}

// set stores a credential, or deletes it if c is nil.
func (h *scramHarness) set(user string, mechanism int8, c *security.ScramCredential) {
	h.Helper()
	require.NoError(h, h.AlterScramCredentials(h.Context(), []security.ScramChange{{User: user, Mechanism: mechanism, Credential: c}}))
}

// requireUsers checks that the store has exactly these users. If the store is persistent, it
// reopens the store and checks again.
func (h *scramHarness) requireUsers(want ...security.ScramUser) {
	h.Helper()
	check := func(c security.ScramCredentials) {
		users, err := c.ScramUsers(h.Context())
		require.NoError(h, err)
		require.Equal(h, want, users)
	}
	check(h.ScramCredentials)
	if h.reopen != nil {
		h.ScramCredentials = h.reopen()
		check(h.ScramCredentials)
	}
}

// requireCredential checks one credential.
func (h *scramHarness) requireCredential(user string, mechanism int8, want security.ScramCredential) {
	h.Helper()
	c, ok := h.ScramCredential(user, mechanism)
	require.True(h, ok)
	// Not require.Equal, which would print the keys on a failure.
	require.True(h, c.Iterations == want.Iterations && bytes.Equal(c.Salt, want.Salt) &&
		bytes.Equal(c.StoredKey, want.StoredKey) && bytes.Equal(c.ServerKey, want.ServerKey), "the stored credential differs from the expected one")
}

// scramUser returns a user with the given iteration counts for SCRAM-SHA-256 and SCRAM-SHA-512. A
// count of 0 means that the user has no credential for that mechanism.
func scramUser(name string, sha256, sha512 int32) security.ScramUser {
	u := security.ScramUser{Name: name, Iterations: map[int8]int32{}}
	if sha256 > 0 {
		u.Iterations[security.ScramSHA256] = sha256
	}
	if sha512 > 0 {
		u.Iterations[security.ScramSHA512] = sha512
	}
	return u
}

// scramEmptyStore checks an empty store, in which deleting a credential is not an error.
func scramEmptyStore(h *scramHarness) {
	users, err := h.ScramUsers(h.Context())
	require.NoError(h, err)
	require.Empty(h, users)
	_, ok := h.ScramCredential("alice", security.ScramSHA256)
	require.False(h, ok)
	require.NoError(h, h.AlterScramCredentials(h.Context(), nil))
	h.set("alice", security.ScramSHA256, nil)
	_, ok = h.ScramCredential("alice", security.ScramSHA256)
	require.False(h, ok)
}

// scramLifecycle sets, replaces and deletes credentials.
func scramLifecycle(h *scramHarness) {
	first, second := Credential(security.ScramSHA256, "first", 4096), Credential(security.ScramSHA512, "second", 16384)
	h.set("bob", security.ScramSHA256, &first)
	h.set("alice", security.ScramSHA512, &second)
	h.requireUsers(scramUser("alice", 0, 16384), scramUser("bob", 4096, 0))
	h.requireCredential("bob", security.ScramSHA256, first)
	h.requireCredential("alice", security.ScramSHA512, second)
	_, ok := h.ScramCredential("bob", security.ScramSHA512)
	require.False(h, ok)

	other := Credential(security.ScramSHA256, "other", 8192)
	h.set("bob", security.ScramSHA256, &other)
	h.set("bob", security.ScramSHA512, &second)
	h.requireUsers(scramUser("alice", 0, 16384), scramUser("bob", 8192, 16384))
	h.requireCredential("bob", security.ScramSHA256, other)

	h.set("bob", security.ScramSHA256, nil)
	h.set("alice", security.ScramSHA512, nil)
	h.requireUsers(scramUser("bob", 0, 16384))
	_, ok = h.ScramCredential("alice", security.ScramSHA512)
	require.False(h, ok)
}

// scramNames checks that unusual user names are stored unchanged.
func scramNames(h *scramHarness) {
	names := []string{" ", "#", "/", "SCRAM-SHA-256/x", "a,b=c", "a:SCRAM-SHA-256$", "nul\x00", "ü", "\U0001f511", strings.Repeat("n", 3000)}
	var want []security.ScramUser
	for _, name := range slices.Sorted(slices.Values(names)) {
		c := Credential(security.ScramSHA512, name, 4096)
		h.set(name, security.ScramSHA512, &c)
		want = append(want, scramUser(name, 0, 4096))
	}
	h.requireUsers(want...)
	for _, name := range names {
		h.requireCredential(name, security.ScramSHA512, Credential(security.ScramSHA512, name, 4096))
	}
}

// scramMany stores a thousand credentials in one call.
func scramMany(h *scramHarness) {
	var changes []security.ScramChange
	var want []security.ScramUser
	for i := range 1000 {
		name := fmt.Sprintf("user-%04d", i)
		c := Credential(security.ScramSHA256, name, 4096)
		changes = append(changes, security.ScramChange{User: name, Mechanism: security.ScramSHA256, Credential: &c})
		want = append(want, scramUser(name, 4096, 0))
	}
	require.NoError(h, h.AlterScramCredentials(h.Context(), changes))
	h.requireUsers(want...)
}

// The store must copy its arguments, which may point into a reused request
// buffer.
func scramCopiesArguments(h *scramHarness) {
	c, want := Credential(security.ScramSHA256, "x", 4096), Credential(security.ScramSHA256, "x", 4096)
	h.set("x", security.ScramSHA256, &c)
	clear(c.Salt)
	clear(c.StoredKey)
	clear(c.ServerKey)
	h.requireCredential("x", security.ScramSHA256, want)
}

// scramConcurrent changes and reads the credentials of several users at once.
func scramConcurrent(h *scramHarness) {
	var wg sync.WaitGroup
	want := make([]security.ScramUser, 8)
	for i := range want {
		name := fmt.Sprintf("user-%d", i)
		want[i] = scramUser(name, 4096, 0)
		wg.Go(func() {
			c := Credential(security.ScramSHA256, name, 4096)
			for _, credential := range []*security.ScramCredential{&c, nil, &c} {
				err := h.AlterScramCredentials(h.Context(), []security.ScramChange{{User: name, Mechanism: security.ScramSHA256, Credential: credential}})
				if err != nil {
					h.Error(err)
				}
				h.ScramCredential(name, security.ScramSHA256)
				_, _ = h.ScramUsers(h.Context())
			}
		})
	}
	wg.Wait()
	h.requireUsers(want...)
}
