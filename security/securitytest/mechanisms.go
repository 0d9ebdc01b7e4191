package securitytest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
)

// Login is the client side of one authentication. It gets the server's last
// challenge, which is nil at first, and returns the client's next message, or
// token.
type Login func(challenge []byte) (token []byte, err error)

// Token returns a client that sends one fixed token.
func Token(token []byte) Login {
	return func([]byte) ([]byte, error) { return token, nil }
}

// Mechanism describes a mechanism under test to [Mechanisms].
type Mechanism struct {
	Mechanism sasl.Mechanism
	// User is the user name of the client with valid credentials (see Right).
	User string
	// Right returns a client with valid credentials. Each call returns a new client.
	Right func() (Login, error)
	// Wrong maps test case names to constructors of clients whose authentication must fail.
	Wrong map[string]func() (Login, error)
	// Secrets are strings that must not appear in any error or message to a
	// client.
	Secrets []string
	// Replays means that the tokens of a successful authentication also work in a later
	// authentication. This is true of mechanisms such as PLAIN, whose token is the secret itself.
	Replays bool
}

// maxTokens is the maximum number of tokens in one exchange.
const maxTokens = 8

// corruptVariants is how many corrupted variants of each token are tried. It is
// small because the clients of some mechanisms take milliseconds per token.
const corruptVariants = 40

// mechanismName is the syntax of a mechanism's name (RFC 4422, section 3.1).
var mechanismName = regexp.MustCompile(`^[A-Z0-9_-]{1,20}$`)

// attempt records one authentication.
type attempt struct {
	tokens     [][]byte    // sent by the client
	challenges [][]byte    // sent by the server
	done       *sasl.Login // nil unless the authentication succeeded
	err        error
}

// Mechanisms is the conformance suite for sasl.Mechanism. It checks for
// goroutine leaks, so the calling test must not be parallel.
func Mechanisms(t *testing.T, open func(t *testing.T) Mechanism) {
	t.Helper()
	forbidParallel(t)
	for name, test := range map[string]func(*testing.T, Mechanism){
		"valid credentials":               testValidCredentials,
		"invalid credentials":             testInvalidCredentials,
		"corrupt tokens":                  testGarbage,
		"truncated tokens":                testTruncated,
		"oversized tokens":                testOversized,
		"replayed tokens":                 testReplay,
		"tokens after the end":            testTokenAfterEnd,
		"canceled context":                testCanceledContext,
		"concurrent exchanges":            testConcurrentExchanges,
		"tokens are not retained":         testTokensNotRetained,
		"abandoned exchanges do not leak": testAbandonedExchanges,
	} {
		t.Run(name, func(t *testing.T) { test(t, open(t)) })
	}
}

// authenticate performs an authentication. change, if not nil, may alter each token,
// given its index.
func (m Mechanism) authenticate(ctx context.Context, newClient func() (Login, error), change func(int, []byte) []byte) (a attempt) {
	client, err := newClient()
	if err != nil {
		return attempt{err: fmt.Errorf("the test's client cannot begin: %w", err)}
	}
	exchange := m.Mechanism.Begin(security.Requester{Principal: security.Anonymous, Host: "10.0.0.7"})
	var challenge []byte
	for i := range maxTokens {
		token, err := client(challenge)
		if err != nil {
			a.err = err
			return a
		}
		if change != nil {
			token = change(i, token)
		}
		a.tokens = append(a.tokens, token)
		challenge, a.done, a.err = exchange.Next(ctx, bytes.Clone(token))
		a.challenges = append(a.challenges, challenge)
		if a.done != nil || a.err != nil {
			return a
		}
	}
	a.err = errors.New("too many tokens")
	return a
}

// requireSuccess performs an authentication with valid credentials, and requires it to succeed.
func (m Mechanism) requireSuccess(t *testing.T) attempt {
	t.Helper()
	a := m.authenticate(t.Context(), m.Right, nil)
	require.NoError(t, a.err)
	require.NotNil(t, a.done)
	return a
}

// requireFailure checks that an authentication failed without revealing a secret.
func (m Mechanism) requireFailure(t *testing.T, a attempt) {
	t.Helper()
	require.Error(t, a.err)
	require.Nil(t, a.done)
	output := a.err.Error() + "\n" + string(bytes.Join(a.challenges, []byte("\n")))
	var refused *sasl.Refused
	if errors.As(a.err, &refused) {
		output += fmt.Sprintf("\n%+v", *refused)
	}
	for _, secret := range m.Secrets {
		require.NotContains(t, output, secret)
	}
	// Tokens must not be echoed either, because they may contain a secret. Short tokens are
	// skipped, because they could occur in the output by chance.
	for _, token := range a.tokens {
		if len(token) > 32 {
			require.NotContains(t, output, string(token))
		}
	}
}

func testValidCredentials(t *testing.T, m Mechanism) {
	require.Regexp(t, mechanismName, m.Mechanism.Name())
	for range 3 {
		a := m.requireSuccess(t)
		require.Equal(t, security.User(m.User), a.done.Principal)
		if !a.done.Until.IsZero() {
			require.True(t, a.done.Until.After(time.Now()), "a new session must not be expired")
		}
	}
}

func testInvalidCredentials(t *testing.T, m Mechanism) {
	require.NotEmpty(t, m.Wrong)
	for name, newClient := range m.Wrong {
		t.Run(name, func(t *testing.T) {
			a := m.authenticate(t.Context(), newClient, nil)
			m.requireFailure(t, a)
			require.NotErrorIs(t, a.err, sasl.ErrUnavailable, "invalid credentials must not be reported as an outage")
		})
	}
	m.requireSuccess(t)
}

// testGarbage replaces each token in turn with random bytes, or flips one of its bits.
func testGarbage(t *testing.T, m Mechanism) {
	random := rand.New(rand.NewPCG(1, 2))
	for position := range len(m.requireSuccess(t).tokens) {
		for round := range corruptVariants {
			a := m.authenticate(t.Context(), m.Right, func(i int, token []byte) []byte {
				if i != position {
					return token
				}
				if round%2 == 0 {
					return randomBytes(random, random.IntN(64))
				}
				// Flip one bit of the valid token.
				changed := bytes.Clone(token)
				changed[random.IntN(len(changed))] ^= 1 << random.IntN(8)
				return changed
			})
			if a.done != nil { // the flipped bit did not matter, as in a client's nonce
				require.NotZero(t, round%2)
				require.NotEmpty(t, a.done.Principal.Name)
				continue
			}
			m.requireFailure(t, a)
		}
	}
}

func randomBytes(random *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(random.Uint32())
	}
	return b
}

// testTruncated cuts each token short. A truncated last token must be rejected. A truncated
// earlier token may still be valid, for example if it only has a shorter nonce.
func testTruncated(t *testing.T, m Mechanism) {
	whole := m.requireSuccess(t).tokens
	for position := range whole {
		for n := 0; n < len(whole[position]); n += 1 + len(whole[position])/corruptVariants {
			a := m.authenticate(t.Context(), m.Right, func(i int, token []byte) []byte {
				if i == position {
					return token[:min(n, len(token))]
				}
				return token
			})
			if position == len(whole)-1 {
				m.requireFailure(t, a)
			}
		}
	}
}

// testOversized checks that an oversized token is rejected with a short error.
func testOversized(t *testing.T, m Mechanism) {
	for position := range len(m.requireSuccess(t).tokens) {
		for _, fill := range []string{"\x00", "a", ",", "=", "\x01", "."} {
			a := m.authenticate(t.Context(), m.Right, func(i int, token []byte) []byte {
				if i == position {
					return append(bytes.Clone(token), strings.Repeat(fill, 1<<20)...)
				}
				return token
			})
			m.requireFailure(t, a)
			require.Less(t, len(a.err.Error()), 2<<10)
		}
	}
}

// testReplay sends the tokens of an earlier authentication again. That must succeed if m.Replays is
// set, and fail otherwise.
func testReplay(t *testing.T, m Mechanism) {
	seen := m.requireSuccess(t).tokens
	a := m.authenticate(t.Context(), m.Right, func(i int, token []byte) []byte {
		if i < len(seen) {
			return seen[i]
		}
		return token
	})
	if m.Replays {
		require.NoError(t, a.err)
		return
	}
	m.requireFailure(t, a)
}

// testTokenAfterEnd checks that an exchange accepts no more tokens once it has failed. If the
// mechanism's tokens can be replayed, it checks the same after a success.
func testTokenAfterEnd(t *testing.T, m Mechanism) {
	a := m.requireSuccess(t)
	for _, makeFail := range []func(sasl.Exchange){
		func(e sasl.Exchange) { // fails on garbage
			_, _, err := e.Next(t.Context(), []byte("garbage"))
			require.Error(t, err)
		},
		func(e sasl.Exchange) { // fails on an empty token
			_, _, err := e.Next(t.Context(), nil)
			require.Error(t, err)
		},
	} {
		e := m.Mechanism.Begin(security.Requester{})
		makeFail(e)
		for _, token := range a.tokens {
			_, done, err := e.Next(t.Context(), bytes.Clone(token))
			require.Error(t, err, "a failed exchange accepted another token")
			require.Nil(t, done)
		}
	}
	if m.Replays {
		e := m.Mechanism.Begin(security.Requester{})
		for _, token := range append(a.tokens, a.tokens[0]) {
			_, done, err := e.Next(t.Context(), bytes.Clone(token))
			require.True(t, done == nil || err == nil)
		}
		_, done, err := e.Next(t.Context(), bytes.Clone(a.tokens[0]))
		require.Error(t, err, "a successful exchange accepted another token")
		require.Nil(t, done)
	}
}

// testCanceledContext checks that a canceled context is not reported as wrong credentials.
func testCanceledContext(t *testing.T, m Mechanism) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if a := m.authenticate(ctx, m.Right, nil); a.err != nil {
		require.ErrorIs(t, a.err, context.Canceled)
		var refused *sasl.Refused
		require.False(t, errors.As(a.err, &refused), "cancellation must not be reported as invalid credentials")
	}
}

func testConcurrentExchanges(t *testing.T, m Mechanism) {
	results := make(chan attempt, 32)
	for i := range cap(results) {
		go func() {
			if i%2 == 0 {
				results <- m.authenticate(t.Context(), m.Right, nil)
				return
			}
			results <- m.authenticate(t.Context(), m.Right, func(int, []byte) []byte { return []byte("garbage") })
		}()
	}
	succeeded := 0
	for range cap(results) {
		if a := <-results; a.done != nil {
			succeeded++
			require.Equal(t, security.User(m.User), a.done.Principal)
		}
	}
	require.Equal(t, cap(results)/2, succeeded)
}

// testTokensNotRetained overwrites each token after Next returns, to check that the
// mechanism does not retain it.
func testTokensNotRetained(t *testing.T, m Mechanism) {
	client, err := m.Right()
	require.NoError(t, err)
	e := m.Mechanism.Begin(security.Requester{})
	var challenge []byte
	for range maxTokens {
		token, err := client(challenge)
		require.NoError(t, err)
		buffer := bytes.Clone(token)
		nextChallenge, done, err := e.Next(t.Context(), buffer)
		require.NoError(t, err)
		for i := range buffer {
			buffer[i] = '!'
		}
		if done != nil {
			require.Equal(t, security.User(m.User), done.Principal)
			return
		}
		challenge = nextChallenge
	}
	t.Fatal("the exchange did not finish")
}

// testAbandonedExchanges abandons exchanges and checks for leaks, because an
// Exchange is never closed.
func testAbandonedExchanges(t *testing.T, m Mechanism) {
	ignoreExisting := goleak.IgnoreCurrent()
	for range 1000 {
		e := m.Mechanism.Begin(security.Requester{})
		if client, err := m.Right(); err == nil {
			if token, err := client(nil); err == nil && len(token) > 3 {
				_, _, _ = e.Next(t.Context(), token[:3])
			}
		}
	}
	goleak.VerifyNone(t, ignoreExisting)
}
