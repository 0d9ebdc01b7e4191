package security

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/MicahParks/jwkset"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// issuer signs tokens with the key "key".
type issuer struct{ key *ecdsa.PrivateKey }

func newIssuer(t *testing.T) issuer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return issuer{key}
}

// jwksFile returns the path of a file with the issuer's public key.
func (i issuer) jwksFile(t *testing.T) string {
	t.Helper()
	jwk, err := jwkset.NewJWKFromKey(i.key.Public(), jwkset.JWKOptions{Metadata: jwkset.JWKMetadataOptions{KID: "key", USE: jwkset.UseSig}})
	require.NoError(t, err)
	content, err := json.Marshal(jwkset.JWKSMarshal{Keys: []jwkset.JWKMarshal{jwk.MarshalPublic()}})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "keys.json")
	require.NoError(t, os.WriteFile(path, content, 0o600))
	return path
}

func (i issuer) token(t *testing.T, claims jwt.MapClaims) string {
	t.Helper()
	claims["iat"] = time.Now().Add(-2 * time.Hour).Unix()
	token := jwt.NewWithClaims(jwt.SigningMethodES256, claims)
	token.Header["kid"] = "key"
	signed, err := token.SignedString(i.key)
	require.NoError(t, err)
	return signed
}

// A stock client logs in with tokens, and again before each of them expires, on the
// same connections. A wrong token gets Kafka's code.
func TestOAuthBearerClient(t *testing.T) {
	t.Parallel()
	mine, other := newIssuer(t), newIssuer(t)
	path := mine.jwksFile(t)
	var addr string
	gatewaytest.Start(t,
		gatewaytest.Listener("logins", server.ListenerConfig{Protocol: "SASL_PLAINTEXT", Mechanisms: []string{"OAUTHBEARER"}}, &addr),
		gatewaytest.Config(func(c *app.Config) {
			c.SASL.OAuthBearer.JWKS = path
			c.SASL.OAuthBearer.AllowUnverifiedIssuer, c.SASL.OAuthBearer.AllowUnverifiedAudience = true, true
		}),
	)
	var given atomic.Int32
	client := func(from issuer, lasts time.Duration, opts ...kgo.Opt) *kgo.Client {
		auth := oauth.Oauth(func(context.Context) (oauth.Auth, error) {
			given.Add(1)
			return oauth.Auth{
				Token:      from.token(t, jwt.MapClaims{"sub": "alice", "exp": time.Now().Add(lasts).Unix()}),
				Extensions: map[string]string{"traceId": "x"},
			}, nil
		})
		c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.SASL(auth), kgo.AllowAutoTopicCreation())...)
		require.NoError(t, err)
		t.Cleanup(c.Close)
		return c
	}
	require.ErrorIs(t, client(other, time.Hour).Ping(t.Context()), kerr.SaslAuthenticationFailed)
	require.ErrorIs(t, client(mine, -time.Hour).Ping(t.Context()), kerr.SaslAuthenticationFailed)

	given.Store(0)
	ended := &breaks{}
	c := client(mine, 5*time.Second, kgo.WithHooks(ended))
	require.Eventually(t, func() bool {
		require.NoError(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr())
		return given.Load() >= 5 // for two connections
	}, time.Minute, 50*time.Millisecond)
	require.Zero(t, ended.Load())
}

// A list with OAUTHBEARER needs its keys.
func TestStartNeedsKeys(t *testing.T) {
	t.Parallel()
	cfg := app.DefaultConfig()
	cfg.Server.Listen, cfg.Admin.Listen, cfg.Storage.Backend = "127.0.0.1:0", "", "memory"
	cfg.SASL.Logins.Mechanisms = []string{"PLAIN", "OAUTHBEARER"}
	err := fx.New(app.Options(cfg, zap.NewNop()), gateway.Plugins()).Err()
	require.ErrorContains(t, err, "sasl.mechanisms: OAUTHBEARER: no JWKS is configured; set sasl.oauthbearer.jwks")
}

func TestMissingSigningKeysAreAProblem(t *testing.T) {
	t.Parallel()
	provider := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(provider.Close)
	problemsWith := func(mechanisms ...string) []problem.Problem {
		addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
			c.SASL.Logins.Mechanisms, c.SASL.OAuthBearer.JWKS = mechanisms, provider.URL+"/keys"
			c.SASL.OAuthBearer.AllowUnverifiedIssuer, c.SASL.OAuthBearer.AllowUnverifiedAudience = true, true
		}))
		client, err := kgo.NewClient(kgo.SeedBrokers(addr))
		require.NoError(t, err)
		defer client.Close()
		problems, listed, err := problem.Ask(t.Context(), client.SeedBrokers()[0])
		require.NoError(t, err)
		require.True(t, listed)
		return problems
	}
	problems := problemsWith()
	require.Len(t, problems, 1)
	require.Equal(t, problem.RefusedConnections, problems[0].Kind)
	require.Contains(t, problems[0].Message, "no signing keys: "+provider.URL+"/keys returned 404")
	require.Empty(t, problemsWith("SCRAM-SHA-256"), "no client can use a token anyway")
}
