package peer

import (
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/network"
)

// This file authenticates a connection: both sides prove that they know a shared secret, without sending it.
//
// Both sides export the same keying material from their TLS session, and use it as the challenge. A proof is the HMAC
// of the challenge and the sender's role, under the secret. An attacker in the middle has a separate session with each
// side, and so two different challenges, which makes a relayed proof invalid. That is why the certificate needs no
// verification.
//
// The dialer sends its proof first. The listener responds with its own under the same secret, or with zeros if it has
// no such secret.
const (
	exporterLabel = "EXPORTER-kafka-gateway-peer-1"
	roleDialer    = "dialer"
	roleListener  = "listener"

	handshakeTimeout = 10 * time.Second
	// maxHandshakes limits the connections that have not been authenticated yet.
	maxHandshakes = 256
	acceptBackoff = 100 * time.Millisecond
)

// ErrSecret means that the other side has another secret.
var ErrSecret = errors.New("the gateways have different secrets")

func newCertificate() (tls.Certificate, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return tls.Certificate{}, err
	}
	var template x509.Certificate
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, public, private)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, err
}

// conn is a connection that ends with its node. It hides the TLS connection from package http.
type conn struct {
	net.Conn
	tcp    net.Conn
	unbind func() bool
}

// Close sends no TLS alert, which would wait for a peer that does not read.
func (c conn) Close() error {
	c.unbind()
	return c.tcp.Close()
}

// authenticate runs the handshake for one role. It closes the connection if that fails.
func (n *Node) authenticate(session *tls.Conn, role string, secrets ...[]byte) (net.Conn, error) {
	tcp := session.NetConn()
	c := conn{session, tcp, context.AfterFunc(n.live, func() { _ = tcp.Close() })}
	_ = tcp.SetDeadline(time.Now().Add(handshakeTimeout))
	if err := exchangeProofs(session, role, secrets); err != nil {
		_ = c.Close()
		return nil, err
	}
	_ = tcp.SetDeadline(time.Time{})
	return c, nil
}

func exchangeProofs(session *tls.Conn, role string, secrets [][]byte) error {
	if err := session.Handshake(); err != nil {
		return err
	}
	state := session.ConnectionState()
	challenge, err := state.ExportKeyingMaterial(exporterLabel, nil, sha256.Size)
	if err != nil {
		return err
	}
	proof := func(secret []byte, role string) []byte {
		mac := hmac.New(sha256.New, secret)
		mac.Write(challenge)
		mac.Write([]byte(role))
		return mac.Sum(nil)
	}
	// verify returns the secret that the other side has proved.
	verify := func(role string) ([]byte, error) {
		received := make([]byte, sha256.Size)
		if _, err := io.ReadFull(session, received); err != nil {
			return nil, err
		}
		for _, secret := range secrets {
			if hmac.Equal(received, proof(secret, role)) {
				return secret, nil
			}
		}
		return nil, ErrSecret
	}
	if role == roleDialer {
		if _, err = session.Write(proof(secrets[0], roleDialer)); err == nil {
			_, err = verify(roleListener)
		}
		return err
	}
	secret, err := verify(roleDialer)
	if err != nil {
		_, _ = session.Write(make([]byte, sha256.Size))
		return err
	}
	_, err = session.Write(proof(secret, roleListener))
	return err
}

// dial tries the secrets in turn. A session has room for one proof, so each takes a connection.
func (n *Node) dial(ctx context.Context, _, address string) (c net.Conn, err error) {
	for _, secret := range n.secrets {
		if c, err = n.dialWith(ctx, address, secret); !errors.Is(err, ErrSecret) {
			break
		}
	}
	return c, err
}

func (n *Node) dialWith(ctx context.Context, address string, secret []byte) (net.Conn, error) {
	ctx, unbind := n.bind(ctx)
	defer unbind()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	tcp, err := network.Dial(ctx, n.Network, new(net.Dialer), address)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true} // #nosec G402 -- the proofs authenticate the session
	c, err := n.authenticate(tls.Client(tcp, config), roleDialer, secret)
	if err != nil {
		return nil, fmt.Errorf("authenticate: %w", err)
	}
	return c, nil
}

// listener returns only authenticated connections.
type listener struct {
	net.Listener
	node          *Node
	tls           *tls.Config
	authenticated chan net.Conn
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.authenticated:
		return c, nil
	case <-l.node.live.Done():
		return nil, net.ErrClosed
	}
}

// acceptAll authenticates connections until the listener is closed. Each new connection displaces
// the one that came maxHandshakes before it, if that is still unauthenticated. So idle connections
// cannot keep a gateway out.
func (l *listener) acceptAll() {
	var handshakes [maxHandshakes]atomic.Pointer[net.Conn]
	for i := 0; ; i = (i + 1) % maxHandshakes {
		tcp, err := l.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of file descriptors, for example
			time.Sleep(acceptBackoff)
			continue
		}
		slot := &handshakes[i]
		if oldest := slot.Swap(&tcp); oldest != nil {
			_ = (*oldest).Close()
		}
		l.node.tasks.Go(func() { l.admit(tcp, func() { slot.CompareAndSwap(&tcp, nil) }) })
	}
}

// admit authenticates a connection, and passes it to Accept. It calls ended once the handshake has succeeded or
// failed.
func (l *listener) admit(tcp net.Conn, ended func()) {
	c, err := l.node.authenticate(tls.Server(tcp, l.tls), roleListener, l.node.secrets...)
	ended()
	if err != nil {
		level := zap.DebugLevel
		if errors.Is(err, ErrSecret) {
			level = zap.WarnLevel
		}
		l.node.log.Log(level, "refused a connection to the listener for gateways", zap.Stringer("from", tcp.RemoteAddr()), zap.Error(err))
		return
	}
	select {
	case l.authenticated <- c:
	case <-l.node.live.Done():
	}
}
