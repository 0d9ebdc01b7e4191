package oauthbearer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/MicahParks/jwkset"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/sasl"
)

// newIssuerKey returns a set with one new key, and a token signed with it. An empty id is
// left out of both.
func newIssuerKey(t *testing.T, id string) (set []byte, token string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	jwk, err := jwkset.NewJWKFromKey(key.Public(), jwkset.JWKOptions{Metadata: jwkset.JWKMetadataOptions{KID: id}})
	require.NoError(t, err)
	set, err = json.Marshal(jwkset.JWKSMarshal{Keys: []jwkset.JWKMarshal{jwk.MarshalPublic()}})
	require.NoError(t, err)
	unsigned := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{
		"sub": "alice", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
	})
	if id != "" {
		unsigned.Header["kid"] = id
	}
	token, err = unsigned.SignedString(key)
	require.NoError(t, err)
	return set, token
}

// verifyToken starts n concurrent verifications, and returns once each has ended or blocks.
func verifyToken(ctx context.Context, t *testing.T, k *Keys, token string, n int) <-chan error {
	tokens, err := NewTokens(DefaultConfig(), k)
	require.NoError(t, err)
	results := make(chan error, n)
	for range n {
		go func() {
			_, err := tokens.verify(ctx, token)
			results <- err
		}()
	}
	synctest.Wait()
	return results
}

func TestTokensWithoutKeyIDShareOneRefresh(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k, s, finish := rotating(t)
		set, token := newIssuerKey(t, "")
		_, foreign := newIssuerKey(t, "")
		s.now.Load().set = set
		results := verifyToken(t.Context(), t, k, token, 10)
		finish()
		for range 10 {
			require.NoError(t, <-results)
		}
		require.ErrorIs(t, <-verifyToken(t.Context(), t, k, foreign, 1), jwt.ErrTokenSignatureInvalid)
		require.EqualValues(t, 2, s.reads.Load())

		s.now.Store(&answer{err: errors.New("unreachable")})
		time.Sleep(minReloadInterval)
		require.NoError(t, <-verifyToken(t.Context(), t, k, token, 1))
		require.EqualValues(t, 2, s.reads.Load(), "a token with a loaded key causes no refresh")
		require.ErrorIs(t, <-verifyToken(t.Context(), t, k, foreign, 1), sasl.ErrUnavailable)
	})
}

// Clients do not retry after an authentication failure, so a timeout must not
// be reported as one.
func TestTimeoutDuringARefreshIsNoRefusal(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"new", ""} {
		synctest.Test(t, func(t *testing.T) {
			k, _, finish := rotating(t)
			defer finish()
			readKey(t.Context(), k, "new", 1)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, token := newIssuerKey(t, id)
			require.ErrorIs(t, <-verifyToken(ctx, t, k, token, 1), sasl.ErrUnavailable)
		})
	}
}
