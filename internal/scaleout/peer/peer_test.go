package peer_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	echo peer.Method[[]byte, []byte]         = "echo"
	ping peer.Method[peer.Empty, peer.Empty] = "ping"
)

// guarded returns a node whose handler must not run.
func guarded(t *testing.T) *peer.Node {
	n := peertest.Start(t)
	ping.Handle(n, func(context.Context, peer.Empty) (peer.Empty, error) {
		t.Error("the handler ran for a caller that is not authenticated")
		return peer.Empty{}, nil
	})
	return n
}

func TestCall(t *testing.T) {
	a, b := peertest.Start(t), peertest.Start(t)
	echo.Handle(b, func(_ context.Context, in []byte) ([]byte, error) { return in, nil })
	large := bytes.Repeat([]byte("record"), 1<<20)
	for _, from := range []*peer.Node{a, b} {
		got, err := echo.Call(t.Context(), from, b.Address(), large)
		require.NoError(t, err)
		require.True(t, bytes.Equal(large, got))

		_, err = ping.Call(t.Context(), from, b.Address(), peer.Empty{})
		require.ErrorIs(t, err, peer.ErrNotSent, "nobody serves it")
	}
}

func TestErrorsKeepTheirMeaning(t *testing.T) {
	a, b := peertest.Start(t), peertest.Start(t)
	config := &backend.ConfigError{Name: "retention.ms", Reason: "too short"}
	failure := fmt.Errorf("topic t: %w", errors.Join(backend.ErrNotLeader, config))
	ping.Handle(b, func(context.Context, peer.Empty) (peer.Empty, error) { return peer.Empty{}, failure })

	_, err := ping.Call(t.Context(), a, b.Address(), peer.Empty{})
	for _, err := range []error{err, peer.NewError(err)} {
		require.EqualError(t, err, failure.Error())
		require.ErrorIs(t, err, backend.ErrNotLeader)
		require.ErrorIs(t, err, backend.ErrUnavailable)
		require.NotErrorIs(t, err, backend.ErrOutcomeUnknown)
		var got *backend.ConfigError
		require.ErrorAs(t, err, &got)
		require.Equal(t, config, got)
	}
}

func TestOutcomeIsUnknownOnceTheCallIsSent(t *testing.T) {
	a, b := peertest.Start(t), peertest.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	ping.Handle(b, func(ctx context.Context, _ peer.Empty) (peer.Empty, error) {
		cancel()
		<-ctx.Done()
		close(ended)
		return peer.Empty{}, nil
	})
	_, err := ping.Call(ctx, a, b.Address(), peer.Empty{})
	require.ErrorIs(t, err, backend.ErrOutcomeUnknown)
	require.NotErrorIs(t, err, backend.ErrUnavailable)
	<-ended
}

func TestShortSecret(t *testing.T) {
	_, err := peer.New([]byte("short"), zap.NewNop())
	require.EqualError(t, err, "the secret has 5 bytes, and needs at least 32")
}

func TestOtherSecretIsRefused(t *testing.T) {
	otherSecret, err := peer.New([]byte(strings.Repeat("x", peer.MinSecret)), zap.NewNop())
	require.NoError(t, err)
	defer otherSecret.Close()
	_, err = ping.Call(t.Context(), otherSecret, guarded(t).Address(), peer.Empty{})
	require.ErrorIs(t, err, peer.ErrSecret)
	require.ErrorIs(t, err, peer.ErrNotSent)
}

func TestOneCommonSecretIsEnough(t *testing.T) {
	start := func(letters string) *peer.Node {
		var secrets [][]byte
		for _, letter := range []byte(letters) {
			secrets = append(secrets, bytes.Repeat([]byte{letter}, peer.MinSecret))
		}
		n, err := peer.New(secrets[0], zap.NewNop(), secrets[1:]...)
		require.NoError(t, err)
		t.Cleanup(n.Close)
		require.NoError(t, n.Listen("127.0.0.1:0", nil))
		ping.Handle(n, func(context.Context, peer.Empty) (peer.Empty, error) { return peer.Empty{}, nil })
		return n
	}
	nodes := map[string]*peer.Node{"a": start("a"), "ba": start("ba"), "b": start("b"), "cd": start("cd")}
	for mine, from := range nodes {
		for theirs, to := range nodes {
			_, err := ping.Call(t.Context(), from, to.Address(), peer.Empty{})
			if strings.ContainsAny(mine, theirs) {
				require.NoError(t, err, "%s to %s", mine, theirs)
			} else {
				require.ErrorIs(t, err, peer.ErrSecret, "%s to %s", mine, theirs)
			}
		}
	}
}

// A relay that ends TLS on both sides passes on a proof for the wrong session.
func TestRelayIsRefused(t *testing.T) {
	target := guarded(t)
	certified := httptest.NewTLSServer(http.NotFoundHandler())
	defer certified.Close()
	relay, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: certified.TLS.Certificates, MinVersion: tls.VersionTLS13})
	require.NoError(t, err)
	defer relay.Close()
	var copies sync.WaitGroup
	defer copies.Wait()
	out, err := tls.Dial("tcp", target.Address(), &tls.Config{InsecureSkipVerify: true}) // #nosec G402 -- the test's own node
	require.NoError(t, err)
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	copies.Go(func() {
		if in, err := relay.Accept(); err == nil {
			copies.Go(func() { pipe(out, in) })
			pipe(in, out)
		}
	})
	_, err = ping.Call(t.Context(), peertest.Start(t), relay.Addr().String(), peer.Empty{})
	require.ErrorIs(t, err, peer.ErrSecret)
}

func TestIdleConnectionsDoNotKeepAGatewayOut(t *testing.T) {
	a, b := peertest.Start(t), peertest.Start(t)
	echo.Handle(b, func(_ context.Context, in []byte) ([]byte, error) { return in, nil })
	for range 600 { // more than twice the limit of handshakes, so their timeout does not help
		idle, err := net.Dial("tcp", b.Address())
		require.NoError(t, err)
		t.Cleanup(func() { _ = idle.Close() })
	}
	_, err := echo.Call(t.Context(), a, b.Address(), []byte("x"))
	require.NoError(t, err)
}
