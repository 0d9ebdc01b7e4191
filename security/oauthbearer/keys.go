package oauthbearer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/MicahParks/jwkset"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/metric"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// maxKeySetSize is the maximum size of a key set, in bytes.
	maxKeySetSize = 1 << 20
	// maxKeys is the maximum number of keys in a set. A token without a key ID is
	// tried with every key.
	maxKeys = 100
	// fetchTimeout bounds one load of the key set.
	fetchTimeout = 10 * time.Second
	// minReloadInterval is how long after a load a token with an unknown key ID can
	// cause another, so that such tokens cannot make the gateway flood the issuer.
	minReloadInterval = 10 * time.Second
)

// errKey means that a token's key ID is not in the set.
var errKey = fmt.Errorf("%w: the token's signing key is not in the JWKS", jwkset.ErrKeyNotFound)

// Keys holds the public keys with which token signatures are verified. They come from a JSON Web
// Key Set (JWKS, RFC 7517) in a file or at a URL, which is reloaded periodically. It is safe for
// concurrent use.
type Keys struct {
	source   source
	location string // the file or redacted URL, for messages
	refresh  time.Duration
	log      *zap.Logger

	loading  *semaphore.Weighted          // held during a load; guards loadedAt and parseErr
	loadedAt time.Time                    // when the last load ended
	parseErr error                        // why the last content was not a valid key set
	failure  atomic.Pointer[error]        // why the last load failed, or nil
	current  atomic.Pointer[[]jwkset.JWK] // never modified, only replaced
	watcher  *tasks.Group                 // runs the background reloads
}

// source is a file or URL that provides a key set.
type source interface {
	// read returns the set if it may have changed, nil if it has not.
	read(ctx context.Context) ([]byte, error)
	// refreshInterval returns the longest interval between two polls.
	refreshInterval() time.Duration
}

// NewKeys returns the key set that a configuration names. Start loads it.
func NewKeys(c Config, log *zap.Logger) *Keys {
	k := &Keys{
		loading: semaphore.NewWeighted(1),
		refresh: c.JWKSRefresh, log: log.Named("oauthbearer"), watcher: tasks.New(),
	}
	k.current.Store(new([]jwkset.JWK))
	if u, isURL := c.url(); isURL {
		k.source, k.location = &remote{u, c.JWKSCA, c.JWKSTokenFile}, u.Redacted()
	} else {
		k.source, k.location = &file{path: c.JWKS}, c.JWKS
	}
	return k
}

// registerMetrics registers the metric of the key set. reg may be nil.
func (k *Keys) registerMetrics(reg prometheus.Registerer) error {
	var set metric.Set
	set.BoolFunc("jwks_reload_failing",
		"1 while the key set in sasl.oauthbearer.jwks cannot be loaded and any previous keys remain valid, 0 otherwise.", k.failed)
	return set.Register(reg)
}

// Start loads the keys, and reloads them in the background until Stop. An
// unreadable file is an error. An unreachable URL is only logged.
func (k *Keys) Start(ctx context.Context) error {
	if err := k.checkRemote(); err != nil {
		return err
	}
	if err := k.load(ctx); err != nil {
		if k.isFile() {
			return fileError(err)
		}
		k.log.Warn("cannot load the JWKS; OAUTHBEARER authentication is unavailable until a retry succeeds",
			zap.Duration("every", minReloadInterval), zap.Error(err))
	}
	k.watcher = tasks.New() // Start may follow Stop
	k.watcher.Go(k.watch)
	return nil
}

// checkRemote returns an error if the key set is fetched from a URL, and the CA file or bearer token
// file for that request is unusable.
func (k *Keys) checkRemote() (err error) {
	if r, ok := k.source.(*remote); ok {
		_, _, err = r.prepare() // reads the files, and sends no request
	}
	return err
}

// isFile reports whether the set is in a file.
func (k *Keys) isFile() bool {
	_, ok := k.source.(*file)
	return ok
}

// Check validates the local files as Start would. It does not contact the JWKS
// endpoint, because the gateway starts even if the endpoint is unreachable.
func (c Config) Check() error {
	k := NewKeys(c, zap.NewNop())
	if c.JWKS == "" || !k.isFile() {
		return k.checkRemote()
	}
	if err := k.load(context.Background()); err != nil {
		return fileError(err)
	}
	return nil
}

// fileError prefixes an error of the JWKS file with its configuration key.
func fileError(err error) error { return fmt.Errorf("sasl.oauthbearer.jwks: %w", err) }

// Stop stops the background reloads.
func (k *Keys) Stop() { k.watcher.Stop() }

// watch reloads the set until ctx is done. After a failure, it retries every minReloadInterval.
func (k *Keys) watch(ctx context.Context) {
	failing := k.failed()
	for {
		pause := min(k.refresh, k.source.refreshInterval())
		if failing || k.empty() {
			pause = minReloadInterval
		}
		if k.sleep(ctx, pause) != nil {
			return
		}
		err := k.load(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			k.log.Warn("cannot refresh the JWKS; the previously loaded keys stay in use", zap.Error(err))
		}
		if err == nil && failing {
			k.log.Info("JWKS loaded")
		}
		failing = err != nil
	}
}

// sleep waits between two background reloads. Meanwhile, a token with an unknown key may trigger a reload. If that
// reload fails, sleep ends early. Otherwise the metric would show a failure for the rest of the pause, although
// nothing was logged.
func (k *Keys) sleep(ctx context.Context, pause time.Duration) error {
	for pause > minReloadInterval && !k.failed() {
		pause -= minReloadInterval
		if err := backoff.Sleep(ctx, minReloadInterval); err != nil {
			return err
		}
	}
	return backoff.Sleep(ctx, min(pause, minReloadInterval))
}

// all returns the loaded keys. The caller must not modify them.
func (k *Keys) all() []jwkset.JWK { return *k.current.Load() }

func (k *Keys) empty() bool { return len(k.all()) == 0 }

// find returns the first loaded key with an ID.
func (k *Keys) find(id string) (jwkset.JWK, error) {
	for _, key := range k.all() {
		if key.MarshalPublic().KID == id {
			return key, nil
		}
	}
	return jwkset.JWK{}, errKey
}

// KeyRead returns a key by its ID. An unknown ID triggers a reload, because the
// key may be new.
func (k *Keys) KeyRead(ctx context.Context, id string) (jwkset.JWK, error) {
	if key, err := k.find(id); err == nil {
		return key, nil
	}
	k.reloadIfDue(ctx)
	return k.find(id)
}

// reloadIfDue reloads the set, unless that was done within minReloadInterval.
// If a reload is in flight and the previous one succeeded, it waits for that
// reload to end, or until ctx is done.
func (k *Keys) reloadIfDue(ctx context.Context) {
	if !k.loading.TryAcquire(1) {
		// Another reload is in flight. Do not wait for it if the last one failed: each waiting
		// authentication occupies one of the sasl.max_logins slots, and would block the clients
		// whose keys are already loaded.
		if k.failed() || k.loading.Acquire(ctx, 1) != nil {
			return
		}
	}
	defer k.loading.Release(1)
	if time.Since(k.loadedAt) >= minReloadInterval {
		// Other logins wait for the result, so this client's disconnect must not cancel
		// the refresh. A failure is recorded in k.failure.
		_ = k.loadLocked(context.WithoutCancel(ctx))
	}
}

func (k *Keys) load(ctx context.Context) error {
	if err := k.loading.Acquire(ctx, 1); err != nil {
		return err
	}
	defer k.loading.Release(1)
	return k.loadLocked(ctx)
}

// mayBeStale reports whether the last load failed or no keys are loaded. A token
// with an unknown key could then still be valid.
func (k *Keys) mayBeStale() bool { return k.failed() || k.empty() }

// failed reports whether the last load failed.
func (k *Keys) failed() bool { return k.failure.Load() != nil }

// missing is a problem.Condition for the gateway's health. It reports a problem while loading fails and there are no
// keys, so that no token can be verified. A failed refresh alone is not reported, because the previous keys stay in
// use.
func (k *Keys) missing() (problem.Cause, bool) {
	failure := k.failure.Load()
	if failure == nil || !k.empty() {
		return problem.Cause{}, false
	}
	return problem.Cause{
		Kind:    problem.RefusedConnections,
		Message: fmt.Sprint("accepts no OAuth token, because it has no signing keys: ", *failure),
		Remedy:  fmt.Sprint("check sasl.oauthbearer.jwks and the identity provider; the gateway retries every ", minReloadInterval),
	}, true
}

// loadLocked reads the key set and replaces the keys. After an error, the previous keys stay in
// use. The caller holds k.loading.
func (k *Keys) loadLocked(ctx context.Context) (err error) {
	defer func() {
		k.loadedAt = time.Now()
		if err == nil {
			k.failure.Store(nil)
		} else {
			k.failure.Store(&err)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	raw, err := k.source.read(ctx)
	switch {
	case err != nil:
		return err
	case raw == nil: // unchanged, so an invalid set is still invalid
		return k.parseErr
	}
	keys, err := parseSet(raw)
	k.parseErr = nil
	if err != nil {
		k.parseErr = fmt.Errorf("%s %w", k.location, err)
		return k.parseErr
	}
	k.current.Store(&keys)
	return nil
}

// parseSet returns the public keys of a key set. It skips keys of unknown types
// and secret keys. Its errors are worded to follow the name of the file or URL.
func parseSet(raw []byte) ([]jwkset.JWK, error) {
	var set struct {
		Keys      []json.RawMessage `json:"keys"`
		Elsewhere string            `json:"jwks_uri"` // set in an OpenID Connect discovery document, which has no keys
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
	for _, rawKey := range set.Keys {
		if key, ok := parseKey(rawKey); ok {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("contains no public key that can verify tokens; symmetric keys (kty oct) are not supported")
	}
	return keys, nil
}

var toBase64URL = strings.NewReplacer("+", "-", "/", "_")

// parseKey reads one entry of a key set, and reports whether it is a public key.
func parseKey(raw json.RawMessage) (jwkset.JWK, bool) {
	// Verification needs only the key material. These fields hide the X.509
	// parameters from jwkset: issuers often get them wrong, and jwkset would then
	// reject the key.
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
	// RFC 7518 requires base64url, but some issuers write standard base64, which Kafka accepts.
	for _, number := range []*string{&entry.N, &entry.E, &entry.X, &entry.Y} {
		*number = toBase64URL.Replace(*number)
	}
	// Without the option Private, jwkset discards private key material and refuses a symmetric key. Verification does
	// not read "key_ops", so a mistake there must not cost the key.
	key, err := jwkset.NewJWKFromMarshal(entry.JWKMarshal, jwkset.JWKReadOptions{Validate: jwkset.JWKValidateOptions{SkipKeyOps: true}})
	return key, err == nil
}
