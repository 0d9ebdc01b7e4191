package users

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/storage/entrysync"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/util/filewatch"
	"github.com/iggykafka/gateway/security/internal/revocation"
)

// kind identifies SCRAM credentials among the entries of the backend's key-value store.
const kind = format.KindSCRAM

// Store keeps credentials in memory and in a backend. It implements
// security.ScramCredentials.
type Store struct {
	entries        backend.Entries // the backend's key-value store for metadata
	file           string          // path of the users file; "" for none
	maxCredentials int             // maximum number of stored credentials; 0: unlimited
	log            *zap.Logger

	watch    *filewatch.Watch  // watches the file after its first load
	fileSum  [sha256.Size]byte // hash of the content that was last read
	fileErr  string            // the error of that read, if any
	loggedAt time.Time         // when that error was last logged
	failing  atomic.Bool       // whether there is such an error, for the metric

	// reloader reloads the stored credentials after a change through another gateway, or a write
	// whose outcome is unknown. Its lock is held during a change.
	reloader *entrysync.Reader
	shared   bool // several gateways are active

	// sessions is updated under mu, after each change of the credentials.
	sessions revocation.Tracker

	mu        sync.RWMutex
	stored    map[id]security.ScramCredential // from the backend
	fixed     map[id]security.ScramCredential // from the users file; clients cannot alter them
	fileUsers map[string]bool                 // the users of the file
	// shapes counts the backend's credentials by shape: their iteration count and salt format.
	shapes shapes
	// fixedShapes does the same for the file's credentials. SCRAM gives an unknown user a fake
	// credential, which imitates the most common shape.
	fixedShapes shapes
	// fakeSecret is the secret from which the fake salts of unknown users are derived.
	fakeSecret []byte
}

// New returns a store that keeps credentials in entries. Start loads them.
// c.UsersFile may be empty.
func New(c Config, entries backend.Entries, log *zap.Logger) *Store {
	s := &Store{
		entries: entries, file: c.UsersFile, maxCredentials: c.MaxCredentials, log: log,
		stored: map[id]security.ScramCredential{}, shapes: shapes{},
	}
	s.reloader = entrysync.New(entries, kind, s.load)
	s.reloader.Log = log
	// A backend that several gateways share elects one of them as the controller. Only that one
	// creates the secret for fake salts, when it is elected.
	if r, ok := backend.As[scaleout.Roles](entries); ok {
		s.shared = true
		r.OnPromotion(s.shareFakeSecret)
	}
	return s
}

// Start loads the stored credentials and the users file, and watches the file.
// An unreadable file is an error, because it may hold the only administrator.
// An unreadable stored entry is logged and skipped: its user cannot
// authenticate until the credential is set again. An entry in a newer format is
// an error.
func (s *Store) Start(ctx context.Context) error {
	if err := s.reloader.Load(ctx); err != nil {
		return fmt.Errorf("users: reading the stored credentials: %w", err)
	}
	if !s.shared {
		s.storeFakeSecret(ctx)
	}
	if s.file == "" {
		return nil
	}
	return s.watchFile(filewatch.New(s.file))
}

// Stop stops watching the file, and stops any background reload.
func (s *Store) Stop() {
	s.reloader.Close()
	if s.watch != nil {
		s.watch.Stop()
		s.watch = nil
	}
}

// load replaces the stored credentials in memory with those in the backend.
func (s *Store) load(ctx context.Context) error {
	found, err := s.entries.Entries(ctx, kind)
	if err != nil {
		return err
	}
	for name, value := range found {
		if err := format.CheckEntry(kind, name, value); err != nil { // fails if a newer release wrote it
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.extractFakeSecret(found)
	s.stored, s.shapes = map[id]security.ScramCredential{}, shapes{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		key, c, err := parseEntry(name, found[name])
		if err != nil {
			s.log.Error("cannot read a stored SCRAM credential; its user cannot authenticate until the credential is set again",
				zap.String("entry", name), zap.Error(err))
			continue
		}
		s.put(key, &c)
	}
	s.sessions.Update(s.exists)
	return nil
}

// entryName returns the name of a credential's entry. The user name comes last,
// because it can be any string.
func entryName(key id) string { return security.ScramName(key.mechanism) + "/" + key.user }

// parseEntry parses an entry. Errors never quote its value.
func parseEntry(name string, value []byte) (id, security.ScramCredential, error) {
	_, user, found := strings.Cut(name, "/")
	mechanism, c, err := parse(string(value))
	if err != nil {
		return id{}, c, fmt.Errorf("the entry %w", err)
	}
	key := id{user, mechanism}
	if !found || user == "" || entryName(key) != name {
		return id{}, c, fmt.Errorf("the entry's name does not match its user or mechanism")
	}
	return key, c, nil
}

// put sets a credential in memory, or deletes it if c is nil. The caller holds s.mu.
func (s *Store) put(key id, c *security.ScramCredential) {
	if old, ok := s.stored[key]; ok {
		s.shapes.remove(key.mechanism, old)
		delete(s.stored, key)
	}
	if c != nil {
		s.shapes.add(key.mechanism, *c)
		s.stored[key] = *c
	}
}

// ScramCredential implements security.ScramCredentials. If another gateway has changed the stored
// credentials and the change cannot be loaded, the credentials in memory may have been revoked. In
// that case, only the users in the users file are found until a reload succeeds.
func (s *Store) ScramCredential(user string, mechanism int8) (security.ScramCredential, bool) {
	upToDate := s.reloader.Await(context.Background()) == nil
	s.mu.RLock()
	defer s.mu.RUnlock()
	key := id{user, mechanism}
	if s.fileUsers[user] {
		c, ok := s.fixed[key]
		return c, ok
	}
	if !upToDate {
		return security.ScramCredential{}, false
	}
	c, ok := s.stored[key]
	return c, ok
}

// WatchUser returns a function that reports whether the sessions of a user must end, because it was deleted.
func (s *Store) WatchUser(user string) (revoked func() bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.sessions.Watch(user, s.exists(user))
}

// exists reports whether a user has any credential. The caller holds s.mu.
func (s *Store) exists(user string) bool {
	for _, mechanism := range security.ScramMechanisms {
		if _, stored := s.stored[id{user, mechanism}]; stored {
			return true
		}
	}
	return s.fileUsers[user]
}

// ScramUsers implements security.ScramCredentials.
func (s *Store) ScramUsers(ctx context.Context) ([]security.ScramUser, error) {
	if err := s.reloader.Await(ctx); err != nil {
		return nil, err
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	keys := make([]id, 0, len(s.stored)+len(s.fixed))
	for key := range s.stored {
		if !s.fileUsers[key.user] {
			keys = append(keys, key)
		}
	}
	keys = slices.AppendSeq(keys, maps.Keys(s.fixed))
	slices.SortFunc(keys, func(a, b id) int {
		return cmp.Or(strings.Compare(a.user, b.user), cmp.Compare(a.mechanism, b.mechanism))
	})
	var users []security.ScramUser
	for _, key := range keys {
		if n := len(users); n == 0 || users[n-1].Name != key.user {
			users = append(users, security.ScramUser{Name: key.user, Iterations: map[int8]int32{}})
		}
		c, ok := s.fixed[key]
		if !ok {
			c = s.stored[key]
		}
		users[len(users)-1].Iterations[key.mechanism] = c.Iterations
	}
	return users, nil
}

// AlterScramCredentials implements security.ScramCredentials. If the outcome of
// the write is unknown, the changes take effect once a reload shows that they
// were stored.
func (s *Store) AlterScramCredentials(ctx context.Context, changes []security.ScramChange) error {
	if err := s.reloader.Lock(ctx); err != nil {
		return err
	}
	defer s.reloader.Unlock()
	values := make(map[string][]byte, len(changes))
	for _, change := range changes {
		if err := s.check(change); err != nil {
			return err
		}
		name := entryName(id{change.User, change.Mechanism})
		values[name] = nil
		if change.Credential != nil {
			values[name] = []byte(formatCredential(change.Mechanism, *change.Credential))
		}
	}
	if err := s.checkLimit(changes); err != nil {
		return err
	}
	// If the secret for fake salts does not exist yet, it is stored along with these changes.
	secret := s.ensureFakeSecret(values)
	if err := s.entries.ChangeEntries(ctx, kind, values); err != nil {
		// If the outcome of the write is unknown, this starts a reload.
		s.reloader.Ended(err)
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fakeSecret = secret
	for _, change := range changes {
		if change.Credential == nil {
			s.put(id{change.User, change.Mechanism}, nil)
			continue
		}
		kept := *change.Credential
		kept.Salt, kept.StoredKey, kept.ServerKey = slices.Clone(kept.Salt), slices.Clone(kept.StoredKey), slices.Clone(kept.ServerKey)
		s.put(id{change.User, change.Mechanism}, &kept)
	}
	s.sessions.Update(s.exists)
	return nil
}

// check rejects an invalid change, a change to a user in the users file, and a
// credential that could not be parsed again after it was stored.
func (s *Store) check(change security.ScramChange) error {
	s.mu.RLock()
	fixed := s.fileUsers[change.User]
	s.mu.RUnlock()
	switch {
	case change.User == "":
		return fmt.Errorf("users: the user name is empty")
	case security.ScramName(change.Mechanism) == "":
		return fmt.Errorf("users: user %q: unknown SCRAM mechanism %d", change.User, change.Mechanism)
	case fixed:
		return fmt.Errorf("users: user %q is in the users file, and cannot be altered", change.User)
	case change.Credential == nil:
		return nil
	}
	if _, _, err := parse(formatCredential(change.Mechanism, *change.Credential)); err != nil {
		return fmt.Errorf("users: the credential of user %q %w", change.User, err)
	}
	return nil
}

// TypicalScramShape implements security.ScramShapes. It returns the most common
// iteration count and salt format among the credentials of the file and of the
// backend, including stored credentials that the file overrides.
func (s *Store) TypicalScramShape(mechanism int8) security.ScramShape {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return typical(s.shapes[mechanism], s.fixedShapes[mechanism])
}
