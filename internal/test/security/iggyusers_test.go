package security

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	kplain "github.com/twmb/franz-go/pkg/sasl/plain"
	"go.uber.org/fx"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/test/sdktest"
)

const tick = 50 * time.Millisecond

// usersBox is a gateway over an Iggy server, whose users log in.
type usersBox struct {
	*testing.T
	server iggytest.Server
	addr   string
	root   sdktest.Client
	logs   *observer.ObservedLogs
}

// withIggyUsers runs a test over the stand-in and over the real server.
func withIggyUsers(t *testing.T, change func(*app.Config), test func(*usersBox)) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		t.Parallel()
		core, logs := observer.New(zapcore.DebugLevel)
		b := &usersBox{T: t, server: start(t, iggytest.NoFsync()), logs: logs}
		b.root = sdktest.Root(b.T, b.server)
		gatewaytest.Start(t, gatewaytest.Iggy(b.server.Address(), "kafka"),
			gatewaytest.Listener("secure", server.ListenerConfig{Protocol: "SASL_PLAINTEXT"}, &b.addr),
			fx.Decorate(func(*zap.Logger) *zap.Logger { return zap.New(core) }),
			gatewaytest.Config(func(c *app.Config) {
				c.SASL.Plain.Passwords = "iggy"
				c.SASL.Logins.FailureDelay = 0
				c.SASL.Iggy.CacheTime, c.SASL.Iggy.Timeout = 200*time.Millisecond, 10*time.Second
				if change != nil {
					change(c)
				}
			}))
		test(b)
	})
}

// login returns what a new client is told that logs in.
func (b *usersBox) login(user, password string) error {
	b.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.SASL(kplain.Auth{User: user, Pass: password}.AsMechanism()), kgo.RequestRetries(0))
	require.NoError(b, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(b.Context(), patience)
	defer cancel()
	_, err = c.Request(ctx, kmsg.NewPtrApiVersionsRequest()) // which asks no backend
	return err
}

// refused reports whether the client is told that its password is wrong.
func (b *usersBox) refused(user, password string) {
	b.Helper()
	require.ErrorIs(b, b.login(user, password), kerr.SaslAuthenticationFailed)
}

// Iggy's users log in with their passwords there, and what becomes of them counts
// within the time that passwords are remembered.
func TestUsersLogIn(t *testing.T) {
	withIggyUsers(t, nil, func(b *usersBox) {
		b.refused("alice", "secret")
		_, err := b.root.CreateUser(b.Context(), "alice", "secret", iggcon.Active, nil, nil)
		require.NoError(b, err)
		require.NoError(b, b.login("alice", "secret"))
		require.NoError(b, b.login("alice", "secret"))
		require.NoError(b, b.login(iggytest.Username, iggytest.Password))
		b.refused("alice", "Secret")
		b.refused("al", "secret")
		b.refused("alice", "s")
		b.refused(string(make([]byte, 300)), "secret")
		b.refused("001", "secret") // which Iggy takes for alice
		b.refused("+01", "secret")

		require.NoError(b, b.root.ChangePassword(b.Context(), identifier(b.T, "alice"), "secret", "changed"))
		require.NoError(b, b.login("alice", "changed"), "at once")
		b.refused("alice", "secret")
		stops := func() {
			b.Helper()
			require.Eventually(b, func() bool { return b.login("alice", "changed") != nil }, patience, tick)
			b.refused("alice", "changed")
		}
		inactive, active := iggcon.Inactive, iggcon.Active
		require.NoError(b, b.root.UpdateUser(b.Context(), identifier(b.T, "alice"), iggcon.UserUpdate{Status: &inactive}))
		stops()
		require.NoError(b, b.root.UpdateUser(b.Context(), identifier(b.T, "alice"), iggcon.UserUpdate{Status: &active}))
		require.NoError(b, b.login("alice", "changed"))
		require.NoError(b, b.root.DeleteUser(b.Context(), identifier(b.T, "alice")))
		stops()

		audit := b.logs.FilterLoggerName("audit").FilterMessageSnippet("login").All()
		require.NotEmpty(b, audit)
		inactives := 0
		for _, line := range audit {
			for name, value := range line.ContextMap() {
				require.NotContains(b, fmt.Sprint(value), "secret", name)
				require.NotContains(b, fmt.Sprint(value), "changed", name)
			}
			if line.ContextMap()["reason"] == "wrong user name or password: the user is inactive in the Iggy server" {
				inactives++
			}
		}
		// Server 0.9 does not tell an inactive user from a wrong password.
		require.Equal(b, iggytest.VersionOf(b.server) == iggytest.V08, inactives > 0, "%v", audit)
	})
}

// While the server is away or silent nobody is told that a password is wrong: the
// connection closes, and who was remembered gets in.
func TestServerAwayAtLogin(t *testing.T) {
	withIggyUsers(t, func(c *app.Config) {
		c.SASL.Iggy.CacheTime, c.SASL.Iggy.Timeout = time.Hour, 5*time.Second
	}, func(b *usersBox) {
		for _, user := range []string{"alice", "bob", "carol"} {
			_, err := b.root.CreateUser(b.Context(), user, "secret", iggcon.Active, nil, nil)
			require.NoError(b, err)
		}
		// On a busy machine, any check can exceed the short timeout.
		require.Eventually(b, func() bool { return b.login("alice", "secret") == nil }, patience, tick)
		unknown := func(user string) {
			b.Helper()
			err := b.login(user, "secret")
			require.Error(b, err)
			require.NotErrorIs(b, err, kerr.SaslAuthenticationFailed)
			lines := b.logs.FilterLoggerName("audit").FilterMessageSnippet("login").All()
			require.NotEmpty(b, lines)
			require.Contains(b, lines[len(lines)-1].ContextMap()["reason"], "credentials could not be verified")
		}
		b.server.Pause()
		require.NoError(b, b.login("alice", "secret"), "it is remembered")
		unknown("bob")
		b.server.Resume()
		require.Eventually(b, func() bool { return b.login("bob", "secret") == nil }, patience, tick)
		b.server.Kill()
		_, err := net.Dial("tcp", b.server.Address())
		require.Error(b, err)
		require.NoError(b, b.login("alice", "secret"), "it is remembered")
		unknown("carol")
		b.server.Start()
		require.Eventually(b, func() bool { return b.login(iggytest.Username, iggytest.Password) == nil }, patience, tick)
	})
}

func TestIggyUsersCannotLogInByDefault(t *testing.T) {
	byDefault := func(c *app.Config) { c.SASL.Plain = app.DefaultConfig().SASL.Plain }
	withIggyUsers(t, byDefault, func(b *usersBox) {
		require.ErrorContains(b, b.login(iggytest.Username, iggytest.Password), "Invalid username or password")
	})
}
