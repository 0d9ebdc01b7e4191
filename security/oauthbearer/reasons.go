package oauthbearer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"
)

// This file words the audit log's reasons for refusing a token. A reason names the claim, and the
// setting with its value. It never quotes the token, which is a secret and which anyone can write.

// reason replaces an error of the jwt library, which may quote the token.
func (t *Tokens) reason(err error, tokenClaims jwt.MapClaims) error {
	switch {
	case errors.Is(err, jwt.ErrTokenMalformed):
		return errNotJWT
	case errors.Is(err, jwt.ErrTokenExpired):
		return fmt.Errorf("%w: its claim exp is more than sasl.oauthbearer.clock_skew (%s) ago", jwt.ErrTokenExpired, t.cfg.ClockSkew)
	case errors.Is(err, jwt.ErrTokenNotValidYet):
		return fmt.Errorf("%w: its claim nbf is more than sasl.oauthbearer.clock_skew (%s) ahead", jwt.ErrTokenNotValidYet, t.cfg.ClockSkew)
	case errors.Is(err, jwt.ErrTokenInvalidClaims):
		return t.invalidClaim(tokenClaims)
	}
	for _, known := range []error{jwt.ErrTokenSignatureInvalid, errKey, jwt.ErrTokenUnverifiable} {
		if errors.Is(err, known) {
			return fmt.Errorf("%w; check that sasl.oauthbearer.jwks (%s) has the issuer's keys", known, t.keys.location)
		}
	}
	return errors.New("token verification failed")
}

// invalidClaim finds the standard claim that the jwt library has refused.
func (t *Tokens) invalidClaim(tokenClaims jwt.MapClaims) error {
	// A claim of the wrong type counts as missing.
	issuer, _ := tokenClaims.GetIssuer()
	audience, _ := tokenClaims.GetAudience()
	expiry, _ := tokenClaims.GetExpirationTime()
	expected := func(name string) bool { return slices.Contains(t.cfg.Audience, name) }
	audiences := strings.Join(t.cfg.Audience, ", ")
	switch {
	case t.cfg.Issuer != "" && issuer == "":
		return fmt.Errorf("it has no claim iss, which must equal sasl.oauthbearer.expected_issuer (%s)", t.cfg.Issuer)
	case t.cfg.Issuer != "" && issuer != t.cfg.Issuer:
		return fmt.Errorf("its claim iss differs from sasl.oauthbearer.expected_issuer (%s); even a trailing slash counts", t.cfg.Issuer)
	case audiences != "" && len(audience) == 0:
		return fmt.Errorf("its claim aud is missing or empty; have the issuer add one of sasl.oauthbearer.expected_audience (%s)", audiences)
	case audiences != "" && !slices.ContainsFunc(audience, expected):
		return fmt.Errorf("its claim aud has none of sasl.oauthbearer.expected_audience (%s)", audiences)
	case expiry == nil:
		return errors.New("its claim exp is missing or not a number")
	}
	return jwt.ErrTokenInvalidClaims
}

// missingScope explains that the wanted scope is not among those that a token grants.
func (t *Tokens) missingScope(wanted string, granted []string) error {
	if len(granted) == 0 {
		return fmt.Errorf("%w: sasl.oauthbearer.required_scope has %s, but the claim that sasl.oauthbearer.scope_claim names (%s) is missing or empty; issuers use scope or scp",
			errScope, wanted, t.cfg.ScopeClaim)
	}
	return fmt.Errorf("%w: sasl.oauthbearer.required_scope has %s, but the claim that sasl.oauthbearer.scope_claim names (%s) does not", errScope, wanted, t.cfg.ScopeClaim)
}

// unlisted explains why a signing method is refused. Its name comes from the jwt library, not from the token.
func (t *Tokens) unlisted(method jwt.SigningMethod) error {
	name, listed := method.Alg(), strings.Join(t.cfg.Algorithms, ", ")
	if !slices.Contains(algorithms, name) {
		return fmt.Errorf("its algorithm %s is not supported; have the issuer sign with one of sasl.oauthbearer.algorithms (%s)", name, listed)
	}
	return fmt.Errorf("its algorithm %s is not in sasl.oauthbearer.algorithms (%s); add it if the issuer signs with it", name, listed)
}
