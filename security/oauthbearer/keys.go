package oauthbearer

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/MicahParks/jwkset"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// maxSet is the largest key set, in bytes.
	maxSet = 1 << 20
	// maxKeys is how many keys a set may have: a token that names none is tried with
	// each.
	maxKeys = 100
	// fetchTimeout bounds one look at the key set.
	fetchTimeout = 10 * time.Second
	// leastInterval lies between two looks, so that tokens with keys that nobody has
	// cannot make the gateway ask without end.
	leastInterval = 10 * time.Second
)

// errKey: a token that names a key which is not in the set.
var errKey = fmt.Errorf("%w: the token's signing key is not in the JWKS", jwkset.ErrKeyNotFound)

// Keys is a set of keys that is read again and again. It is safe for concurrent use,
// and implements jwkset.Storage for readers.
type Keys struct {
	jwkset.Storage
	source  source
	place   string // of the set, as it is told
	refresh time.Duration
	log     *zap.Logger

	reading *semaphore.Weighted // held while the set is read; guards looked and broken
	looked  time.Time           // when the last look ended
	broken  error               // why what was read last is no set
	failed  atomic.Bool         // the last look did
	loads   atomic.Uint64       // how often the keys were replaced
	watcher *tasks.Group
}

// source is where a set of keys is.
type source interface {
	// read returns the set if it may have changed, nil if it has not.
	read(ctx context.Context) ([]byte, error)
	// every is how often it is worth a look, at most.
	every() time.Duration
}

// NewKeys returns the keys that a configuration names; Start reads them.
func NewKeys(c Config, log *zap.Logger) *Keys {
	k := &Keys{
		Storage: jwkset.NewMemoryStorage(), reading: semaphore.NewWeighted(1),
		refresh: c.JWKSRefresh, log: log.Named("oauthbearer"), watcher: tasks.New(),
	}
	if u, isURL := c.url(); isURL {
		k.source, k.place = &remote{u, c.JWKSCA, c.JWKSTokenFile}, u.Redacted()
	} else {
		k.source, k.place = &file{path: c.JWKS}, c.JWKS
	}
	return k
}

// Start reads the keys and looks for new ones until Stop. A file that cannot be read
// is an error; of a server that does not answer now only the log is told.
func (k *Keys) Start(ctx context.Context) error {
	if err := k.checkRemote(); err != nil {
		return err
	}
	if err := k.look(ctx); err != nil {
		if k.inFile() {
			return unusable(err)
		}
		k.log.Warn("cannot load the JWKS; OAUTHBEARER authentication is unavailable until a retry succeeds",
			zap.Duration("every", leastInterval), zap.Error(err))
	}
	k.watcher = tasks.New() // Start may follow Stop
	k.watcher.Go(k.watch)
	return nil
}

// checkRemote reports an unusable CA or token file.
func (k *Keys) checkRemote() (err error) {
	if r, ok := k.source.(*remote); ok {
		_, _, err = r.prepare()
	}
	return err
}

// inFile reports whether the set is in a file.
func (k *Keys) inFile() bool {
	_, is := k.source.(*file)
	return is
}

// Check says what is wrong with the file of the keys, as the start would. A server is not
// asked: the gateway starts without its answer.
func (c Config) Check() error {
	k := NewKeys(c, zap.NewNop())
	if c.JWKS == "" || !k.inFile() {
		return k.checkRemote()
	}
	if err := k.look(context.Background()); err != nil {
		return unusable(err)
	}
	return nil
}

// unusable is the fault of a file, with the key that names it.
func unusable(err error) error { return fmt.Errorf("sasl.oauthbearer.jwks: %w", err) }

// Stop ends the looking.
func (k *Keys) Stop() { k.watcher.Stop() }

// watch looks at the set until ctx ends: a set that could not be read soon again.
func (k *Keys) watch(ctx context.Context) {
	failing := k.failed.Load()
	for {
		pause := min(k.refresh, k.source.every())
		if failing || k.empty() {
			pause = leastInterval
		}
		if backoff.Sleep(ctx, pause) != nil {
			return
		}
		err := k.look(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			k.log.Warn("cannot refresh the JWKS; the previously loaded keys stay in use", zap.Error(err))
		}
		if err == nil && failing {
			k.log.Info("JWKS loaded")
		}
		failing = err != nil
	}
}

func (k *Keys) empty() bool {
	all, err := k.KeyReadAll(context.Background())
	return err != nil || len(all) == 0
}

// KeyRead returns a key by its id. One that is not known may be new.
func (k *Keys) KeyRead(ctx context.Context, id string) (jwkset.JWK, error) {
	if key, err := k.Storage.KeyRead(ctx, id); err == nil {
		return key, nil
	}
	k.lookAgain(ctx)
	if key, err := k.Storage.KeyRead(ctx, id); err == nil {
		return key, nil
	}
	return jwkset.JWK{}, errKey
}

// lookAgain refreshes the set, unless that was done within leastInterval. If a refresh
// is in flight, lookAgain waits for it instead, or for the end of ctx.
func (k *Keys) lookAgain(ctx context.Context) {
	if !k.reading.TryAcquire(1) {
		// A waiting login holds one of sasl.max_logins. Waiting for an issuer that is
		// known to fail would lock out the clients whose keys are loaded.
		if k.failed.Load() || k.reading.Acquire(ctx, 1) != nil {
			return
		}
	}
	defer k.reading.Release(1)
	if time.Since(k.looked) >= leastInterval {
		// Other logins wait for the result, so this client's disconnect must not cancel
		// the refresh. A failure is recorded in k.failed.
		_ = k.lookLocked(context.WithoutCancel(ctx))
	}
}

func (k *Keys) look(ctx context.Context) error {
	if err := k.reading.Acquire(ctx, 1); err != nil {
		return err
	}
	defer k.reading.Release(1)
	return k.lookLocked(ctx)
}

// unsure reports whether a key that is not known may be good all the same, because the
// set could not be read.
func (k *Keys) unsure() bool { return k.failed.Load() || k.empty() }

func (k *Keys) lookLocked(ctx context.Context) (err error) {
	defer func() {
		k.looked = time.Now()
		k.failed.Store(err != nil)
	}()
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	raw, err := k.source.read(ctx)
	switch {
	case err != nil:
		return err
	case raw == nil: // as before, and no better
		return k.broken
	}
	keys, err := parseSet(raw)
	if k.broken = nil; err != nil {
		k.broken = fmt.Errorf("%s %w", k.place, err)
		return k.broken
	}
	defer k.loads.Add(1)
	return k.KeyReplaceAll(ctx, keys)
}

// parseSet reads the keys of a set that tokens may be signed with. Others are left
// out: those of kinds that are not known, and secrets, which are no public keys. Errors say
// what is wrong with the place that the set is from.
func parseSet(raw []byte) ([]jwkset.JWK, error) {
	var set struct {
		Keys      []json.RawMessage `json:"keys"`
		Elsewhere string            `json:"jwks_uri"` // what an issuer's configuration (OpenID Connect Discovery) has instead
	}
	if err := json.Unmarshal(raw, &set); err != nil {
		return nil, errors.New("does not contain a JSON Web Key Set (RFC 7517)")
	}
	if set.Keys == nil && set.Elsewhere != "" {
		return nil, errors.New("is an OpenID Connect discovery document; set sasl.oauthbearer.jwks to its jwks_uri")
	}
	if len(set.Keys) > maxKeys {
		return nil, fmt.Errorf("contains %d keys; the limit is %d", len(set.Keys), maxKeys)
	}
	var keys []jwkset.JWK
	for _, one := range set.Keys {
		if key, ok := parseKey(one); ok {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("contains no public key that can verify tokens; symmetric keys (kty oct) are not supported")
	}
	return keys, nil
}

// parseKey reads one entry of a key set, and reports whether it is a public key.
func parseKey(raw json.RawMessage) (jwkset.JWK, bool) {
	// Verification needs the key material alone. These fields shadow the X.509
	// parameters, which issuers often get wrong and jwkset would reject the key for.
	var entry struct {
		jwkset.JWKMarshal
		URL    json.RawMessage `json:"x5u"`
		Chain  json.RawMessage `json:"x5c"`
		SHA1   json.RawMessage `json:"x5t"`
		SHA256 json.RawMessage `json:"x5t#S256"`
	}
	if json.Unmarshal(raw, &entry) != nil {
		return jwkset.JWK{}, false
	}
	// The zero options discard private key material.
	key, err := jwkset.NewJWKFromMarshal(entry.JWKMarshal, jwkset.JWKMarshalOptions{}, jwkset.JWKValidateOptions{})
	if err != nil {
		return jwkset.JWK{}, false
	}
	switch key.Key().(type) {
	case []byte, crypto.Signer:
		return jwkset.JWK{}, false
	}
	return key, true
}
