package oauthbearer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/MicahParks/jwkset"
	"github.com/golang-jwt/jwt/v5"

	"github.com/iggykafka/gateway/core/sasl"
)

// Token errors, in addition to those of the jwt library.
var (
	errNotJWT          = errors.New("the token is not a JWT; if it is an opaque token, have the issuer use JWTs as access tokens")
	errScope           = errors.New("the token lacks a required scope")
	errToken           = errors.New("invalid token")
	errKeysUnavailable = errors.New("the JWKS could not be loaded and the token's signing key is unknown")
	// A critical header that is not understood makes a token invalid (RFC 7515,
	// 4.1.11).
	errCritical = errors.New("the token has an unsupported critical (crit) header")
	errIssued   = errors.New("the token has no valid issued-at (iat) claim") // Kafka requires it
)

// maxUser is the maximum length of a user name, in bytes.
const maxUser = 1 << 10

// Tokens verifies tokens. It is safe for concurrent use.
type Tokens struct {
	cfg    Config
	keys   *Keys
	parser *jwt.Parser
	// scopeChallenge is the JSON error that a client gets if its token lacks a required scope.
	scopeChallenge string
}

// claims holds the user and expiry time of a verified token.
type claims struct {
	user   string
	expiry time.Time
}

// NewTokens returns a verifier that checks signatures against the given key set.
func NewTokens(c Config, keys *Keys) (*Tokens, error) {
	options := []jwt.ParserOption{
		jwt.WithValidMethods(c.Algorithms), jwt.WithExpirationRequired(), jwt.WithLeeway(c.ClockSkew), jwt.WithStrictDecoding(),
	}
	if c.Issuer != "" {
		options = append(options, jwt.WithIssuer(c.Issuer))
	}
	if len(c.Audience) > 0 {
		options = append(options, jwt.WithAudience(c.Audience...))
	}
	challenge, err := json.Marshal(struct {
		Status string `json:"status"`
		Scope  string `json:"scope"`
	}{"insufficient_scope", strings.Join(c.Scope, " ")})
	if err != nil {
		return nil, err
	}
	return &Tokens{cfg: c, keys: keys, parser: jwt.NewParser(options...), scopeChallenge: string(challenge)}, nil
}

// verify validates a token and returns its claims. If the error is errScope,
// the claims are returned too. sasl.ErrUnavailable means that the token could
// not be checked. Errors contain nothing from the token except names of claims
// and algorithms.
func (t *Tokens) verify(ctx context.Context, token string) (claims, error) {
	tokenClaims := jwt.MapClaims{}
	parsed, err := t.parse(ctx, token, tokenClaims)
	if err != nil {
		return claims{}, err
	}
	if _, critical := parsed.Header["crit"]; critical {
		return claims{}, errCritical
	}
	if issued, err := tokenClaims.GetIssuedAt(); err != nil || issued == nil {
		return claims{}, errIssued
	}
	user, ok := tokenClaims[t.cfg.PrincipalClaim].(string)
	if !ok || user == "" || len(user) > maxUser || !utf8.ValidString(user) || strings.ContainsRune(user, 0) {
		return claims{}, fmt.Errorf("the token has no valid user name in the claim that sasl.oauthbearer.principal_claim names (%s)", t.cfg.PrincipalClaim)
	}
	expires, err := tokenClaims.GetExpirationTime()
	if err != nil || expires == nil {
		return claims{}, errToken
	}
	c := claims{user: user, expiry: expires.Time}
	if !time.Now().Before(c.expiry) { // expired, but within the allowed clock skew
		c.expiry = c.expiry.Add(t.cfg.ClockSkew)
	}
	granted := scopes(tokenClaims[t.cfg.ScopeClaim])
	for _, wanted := range t.cfg.Scope {
		if !slices.Contains(granted, wanted) {
			return c, t.missingScope(wanted, granted)
		}
	}
	return c, nil
}

// parse checks a token's signature and standard claims, and stores its claims in tokenClaims.
//
// A token usually names its signing key in the "kid" header. If the key is unknown, the issuer may
// have rotated its keys, so the key set is reloaded. If that fails, the error is
// sasl.ErrUnavailable, because the token may well be valid.
func (t *Tokens) parse(ctx context.Context, token string, tokenClaims jwt.MapClaims) (*jwt.Token, error) {
	lacksKeyID := false
	keyOf := func(parsed *jwt.Token) (any, error) {
		_, hasKeyID := parsed.Header[jwkset.HeaderKID]
		lacksKeyID = !hasKeyID
		return t.keysFor(ctx, parsed)
	}
	// A token that names no key is tried with every key. If none fits, its key may be new.
	keyUnknown := func(err error) bool {
		return errors.Is(err, jwt.ErrTokenUnverifiable) || lacksKeyID && errors.Is(err, jwt.ErrTokenSignatureInvalid)
	}
	keysBefore := t.keys.current.Load()
	parsed, err := t.parser.ParseWithClaims(token, tokenClaims, keyOf)
	// The parser refuses an algorithm that is not listed, but calls that an invalid signature.
	if parsed != nil && parsed.Method != nil && !slices.Contains(t.cfg.Algorithms, parsed.Method.Alg()) {
		return nil, fmt.Errorf("%w: %w", errToken, t.unlisted(parsed.Method))
	}
	// Reload the keys, and try again if they were replaced. For a token that names its key,
	// Keys.KeyRead has already done that.
	if lacksKeyID && keyUnknown(err) {
		t.keys.reloadIfDue(ctx)
		if t.keys.current.Load() != keysBefore {
			parsed, err = t.parser.ParseWithClaims(token, tokenClaims, keyOf)
		}
	}
	switch {
	case keyUnknown(err) && (t.keys.mayBeStale() || ctx.Err() != nil): // ctx may have ended the wait for a refresh
		return nil, fmt.Errorf("%w: %w", sasl.ErrUnavailable, errKeysUnavailable)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errToken, t.reason(err, tokenClaims))
	}
	return parsed, nil
}

// keysFor returns every key that may have signed a token. A key set can list one key ID several
// times, for different uses, algorithms or key types.
func (t *Tokens) keysFor(ctx context.Context, token *jwt.Token) (set jwt.VerificationKeySet, _ error) {
	header, hasKeyID := token.Header[jwkset.HeaderKID]
	id, isText := header.(string)
	if hasKeyID && !isText {
		return set, errKey
	} else if hasKeyID {
		if _, err := t.keys.KeyRead(ctx, id); err != nil {
			return set, err
		}
	}
	// Keep the keys whose ID, use and algorithm fit the token. An absent use or algorithm fits any.
	for _, key := range t.keys.all() {
		k := key.MarshalPublic()
		idFits := !hasKeyID || k.KID == id
		useFits := k.USE == "" || k.USE == jwkset.UseSig
		algorithmFits := k.ALG == "" || k.ALG.String() == token.Method.Alg()
		if idFits && useFits && algorithmFits {
			set.Keys = append(set.Keys, key.Key())
		}
	}
	return set, nil
}

// scopes parses a scope claim: a space-separated string or a list of strings.
func scopes(claim any) []string {
	switch claim := claim.(type) {
	case string:
		return strings.Fields(claim)
	case []any:
		var out []string
		for _, item := range claim {
			if s, ok := item.(string); ok {
				out = append(out, s)
			}
		}
		return out
	}
	return nil
}
