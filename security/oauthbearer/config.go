package oauthbearer

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/network"
)

// Config is the section "sasl.oauthbearer". Its keys are named after Kafka's
// sasl.oauthbearer.*.
type Config struct {
	// JWKS is the URL or file path of the JSON Web Key Set (RFC 7517) used to verify
	// token signatures (default "": OAUTHBEARER is disabled). A URL must use HTTPS
	// unless it points to the local machine.
	JWKS string `config:"jwks,path"`
	// JWKSCA is a PEM file with the CA certificates to trust for the key set's URL
	// (default "": the system's). It is reread for each request.
	JWKSCA string `config:"jwks_ca,path"`
	// JWKSTokenFile is a file with a bearer token for the key set's URL (default "":
	// none). It is reread for each request.
	JWKSTokenFile string `config:"jwks_token_file,path"`
	// JWKSRefresh is the interval at which the key set is reloaded (default 1h). A
	// file is also checked every 10s. A token with an unknown key ID triggers a reload
	// of the file or URL, at most once every 10s.
	JWKSRefresh time.Duration `config:"jwks_refresh"`
	// Issuer is the required value of a token's "iss" claim (default "": any issuer,
	// which requires sasl.oauthbearer.allow_unverified_issuer).
	Issuer string `config:"expected_issuer"`
	// Audience lists the accepted audiences; a token's "aud" claim must contain at
	// least one (default "": any audience, which requires
	// sasl.oauthbearer.allow_unverified_audience).
	Audience []string `config:"expected_audience"`
	// AllowUnverifiedIssuer accepts tokens from any issuer when
	// sasl.oauthbearer.expected_issuer is not set (default false).
	AllowUnverifiedIssuer bool `config:"allow_unverified_issuer"`
	// AllowUnverifiedAudience accepts tokens for any audience when
	// sasl.oauthbearer.expected_audience is not set (default false). One key set often
	// serves many applications; the gateway then accepts their tokens too.
	AllowUnverifiedAudience bool `config:"allow_unverified_audience"`
	// Scope lists the scopes that a token must have; all are required (default "":
	// none).
	Scope []string `config:"required_scope"`
	// Algorithms lists the accepted signature algorithms, chosen from RS256, RS384,
	// RS512, PS256, PS384, PS512, ES256, ES384, ES512 and EdDSA (default RS256,
	// ES256).
	Algorithms []string `config:"algorithms"`
	// ClockSkew is the allowed difference between the issuer's clock and the gateway's
	// clock (default 30s; 0: no difference is allowed).
	ClockSkew time.Duration `config:"clock_skew,zero"`
	// PrincipalClaim is the claim that contains the user name (default sub).
	PrincipalClaim string `config:"principal_claim"`
	// ScopeClaim is the claim that contains the scopes, as a list or a space-separated
	// string (default scope).
	ScopeClaim string `config:"scope_claim"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		JWKSRefresh:    time.Hour,
		Algorithms:     []string{"RS256", "ES256"},
		ClockSkew:      30 * time.Second,
		PrincipalClaim: "sub",
		ScopeClaim:     "scope",
	}
}

// algorithms are the supported public-key signature algorithms. "none" is
// excluded. So is HMAC, for which a public key could be mistaken for the
// secret.
var algorithms = []string{
	jwt.SigningMethodRS256.Name, jwt.SigningMethodRS384.Name, jwt.SigningMethodRS512.Name,
	jwt.SigningMethodPS256.Name, jwt.SigningMethodPS384.Name, jwt.SigningMethodPS512.Name,
	jwt.SigningMethodES256.Name, jwt.SigningMethodES384.Name, jwt.SigningMethodES512.Name,
	jwt.SigningMethodEdDSA.Alg(),
}

// Limits on the configurable values.
const (
	minRefresh = 10 * time.Second
	maxSkew    = 10 * time.Minute
	maxPeriod  = 365 * 24 * time.Hour // the maximum of jwks_refresh
)

// Validate reports every invalid value, one per line.
func (c Config) Validate() error {
	var errs []error
	invalid := func(key, format string, args ...any) {
		errs = append(errs, fmt.Errorf("sasl.oauthbearer.%s: %s", key, fmt.Sprintf(format, args...)))
	}
	if u, isURL := c.url(); isURL {
		if err := checkURL(u); err != nil {
			invalid("jwks", "%v", err)
		}
	} else if strings.Contains(c.JWKS, "://") { // the error omits the value, which may contain a password
		invalid("jwks", "is not a valid URL; set it to a URL such as https://HOST/PATH, or to a file path")
	}
	if u, isURL := c.url(); c.JWKSCA != "" && (!isURL || u.Scheme != "https") {
		invalid("jwks_ca", "needs an https URL in sasl.oauthbearer.jwks")
	} else if c.JWKSTokenFile != "" && !isURL {
		invalid("jwks_token_file", "needs a URL in sasl.oauthbearer.jwks")
	}
	if c.JWKS != "" {
		c.checkExpected(invalid)
	}
	if c.JWKSRefresh < minRefresh || c.JWKSRefresh > maxPeriod {
		invalid("jwks_refresh", "%s is out of range; set %s to %s", c.JWKSRefresh, minRefresh, maxPeriod)
	}
	if c.ClockSkew < 0 || c.ClockSkew > maxSkew {
		invalid("clock_skew", "%s is out of range; set 0s to %s", c.ClockSkew, maxSkew)
	}
	if len(c.Algorithms) == 0 {
		invalid("algorithms", "no signature algorithm is allowed; list one or more of %s", strings.Join(algorithms, ", "))
	}
	for _, name := range c.Algorithms {
		if !slices.Contains(algorithms, name) {
			invalid("algorithms", "%q is none of %s", name, strings.Join(algorithms, ", "))
		}
	}
	if c.PrincipalClaim == "" {
		invalid("principal_claim", "is empty; set it to the claim that holds the user name, usually sub")
	}
	if c.ScopeClaim == "" {
		invalid("scope_claim", "is empty; set it to the claim that holds the scopes, usually scope")
	}
	return errors.Join(errs...)
}

// checkExpected requires an expected issuer and audience, or an explicit
// opt-out, as Kafka 4.4 does. Without them, tokens meant for other applications
// would be accepted.
func (c Config) checkExpected(invalid func(key, format string, args ...any)) {
	if c.Issuer == "" && !c.AllowUnverifiedIssuer {
		invalid("expected_issuer", "is not set, so tokens from any issuer would be accepted; set it, or set sasl.oauthbearer.allow_unverified_issuer")
	}
	if len(c.Audience) == 0 && !c.AllowUnverifiedAudience {
		invalid("expected_audience", "is not set, so tokens for other applications would be accepted; set it, or set sasl.oauthbearer.allow_unverified_audience")
	}
}

// warn logs a warning if the issuer or audience is not verified, or if the
// section is configured without a JWKS.
func (c Config) warn(log *zap.Logger) {
	if c.JWKS == "" {
		if c.Issuer != "" || len(c.Audience)+len(c.Scope) > 0 {
			log.Warn("OAUTHBEARER is disabled although an expected issuer, audience or scope is configured; set sasl.oauthbearer.jwks")
		}
		return
	}
	if c.Issuer == "" {
		log.Warn("token issuer is not verified: any token signed with a key in the JWKS is accepted; set sasl.oauthbearer.expected_issuer")
	}
	if len(c.Audience) == 0 {
		log.Warn("token audience is not verified: tokens for other applications are accepted; set sasl.oauthbearer.expected_audience")
	}
}

// url parses c.JWKS, and reports whether it is a URL rather than a file path.
func (c Config) url() (*url.URL, bool) {
	u, err := url.Parse(c.JWKS)
	if err != nil || !strings.Contains(c.JWKS, "://") {
		return nil, false
	}
	return u, true
}

// checkURL rejects a URL that is unsafe for fetching keys. An attacker who can
// change the keys in transit can authenticate as anyone.
func checkURL(u *url.URL) error {
	switch {
	case u.Host == "":
		return errors.New("the URL has no host; set it to a URL such as https://HOST/PATH")
	case u.User != nil:
		return errors.New("the URL contains credentials, which would appear in logs; remove them")
	case u.Scheme == "https", u.Scheme == "http" && network.Loopback(u.Hostname()):
		return nil
	case u.Scheme == "http":
		return errors.New("signing keys fetched over plain HTTP can be forged; use https")
	}
	return fmt.Errorf("unsupported URL scheme %q; use https or a file path", u.Scheme)
}
