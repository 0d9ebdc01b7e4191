// Package transport opens TCP and TLS connections to an Iggy server, and explains why
// that fails.
package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// Dialer connects to one server.
type Dialer struct {
	network network.Network
	address string
	tls     *tls.Config // nil for plaintext
}

// NewDialer reads the file of CA certificates.
func NewDialer(on network.Network, address string, cfg driver.TLS) (Dialer, error) {
	d := Dialer{network: on, address: address}
	if !cfg.Enabled {
		return d, nil
	}
	// Small records would cost a system call each.
	d.tls = &tls.Config{ServerName: cfg.ServerName, MinVersion: tls.VersionTLS12, DynamicRecordSizingDisabled: true}
	if cfg.ServerName == "" {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return Dialer{}, &driver.ConfigError{Key: "iggy.address", Cause: err}
		}
		d.tls.ServerName = host
	}
	if cfg.CAFile == "" {
		return d, nil
	}
	pool, err := smallfile.ReadCertPool(cfg.CAFile)
	if err != nil {
		return Dialer{}, &driver.ConfigError{Key: "iggy.tls.ca_file", Cause: fmt.Errorf("%s %w", cfg.CAFile, err)}
	}
	d.tls.RootCAs = pool
	return d, nil
}

// conn is a TLS connection whose Close skips the TLS close alert, because sending that can block.
type conn struct {
	*tls.Conn
	socket net.Conn
}

func (c conn) Close() error { return c.socket.Close() }

// SetDiscardOnClose decides what becomes of the bytes that the server has not acknowledged when a connection
// is closed, or when the process dies. By default, the kernel keeps sending them for minutes. With discard,
// it drops them and resets the connection.
func SetDiscardOnClose(c net.Conn, discard bool) {
	if secure, ok := c.(conn); ok {
		c = secure.socket
	}
	socket, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	linger := -1
	if discard {
		linger = 0
	}
	_ = socket.SetLinger(linger) // fails only if the connection has ended
}

// Observer is a Network that also sees what its connections carry inside TLS.
type Observer interface {
	Observe(net.Conn) net.Conn
}

// Dial connects and completes any TLS handshake. Closing the connection never blocks. A
// rejected certificate is a *driver.ConfigError.
func (d Dialer) Dial(ctx context.Context) (net.Conn, error) {
	c, err := d.connect(ctx)
	if observer, ok := d.network.(Observer); ok && err == nil {
		return observer.Observe(c), nil
	}
	return c, err
}

func (d Dialer) connect(ctx context.Context) (net.Conn, error) {
	dialer := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}}
	socket, err := network.Dial(ctx, d.network, &dialer, d.address)
	if err != nil || d.tls == nil {
		return socket, err
	}
	secure := tls.Client(socket, d.tls)
	if err = secure.HandshakeContext(ctx); err == nil {
		return conn{Conn: secure, socket: socket}, nil
	}
	_ = socket.Close()
	if _, rejected := errors.AsType[*tls.CertificateVerificationError](err); rejected {
		return nil, &driver.ConfigError{
			Key:   "iggy.tls.ca_file, iggy.tls.server_name",
			Cause: fmt.Errorf("the certificate of the Iggy server is not accepted: %w", err),
		}
	}
	if _, plaintext := errors.AsType[tls.RecordHeaderError](err); plaintext {
		return nil, errServerPlaintext
	}
	return nil, fmt.Errorf("TLS handshake: %w", err)
}

// Use connects, calls f and closes the connection, at the latest when ctx ends.
func (d Dialer) Use(ctx context.Context, f func(net.Conn) error) error {
	c, err := d.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := f(c); err != nil {
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %w", ErrTimeout, ctx.Err())
		}
		return err
	}
	return nil
}

// Ask sends a request on a new connection, and returns the first n bytes of the response.
func (d Dialer) Ask(ctx context.Context, request []byte, n int) ([]byte, error) {
	response := make([]byte, n)
	return response, d.Use(ctx, func(c net.Conn) (err error) {
		if _, err = c.Write(request); err == nil {
			_, err = io.ReadFull(c, response)
		}
		return err
	})
}

// ErrTimeout means that a server accepted a connection but did not respond.
var ErrTimeout = driver.ErrTimeout

// The errors for a connection on which only one side uses TLS.
var (
	ErrServerTLS       error = &driver.ConfigError{Key: "iggy.tls.enabled", Cause: errors.New("the Iggy server speaks TLS")}
	errServerPlaintext error = &driver.ConfigError{Key: "iggy.tls.enabled", Cause: errors.New("the Iggy server does not speak TLS")}
)

// IsAlert reports whether bytes that should begin a response are a TLS alert.
func IsAlert(b []byte) bool {
	const alert, major = 21, 3
	return len(b) >= 5 && b[0] == alert && b[1] == major && b[2] <= 4 && b[3] == 0 && b[4] == 2
}

// ShortHeaderSize is the length of a header in server 0.8's protocol. A successful ping
// gets that many zero bytes.
const ShortHeaderSize = 8

// Ping returns a request that every known server answers without a login. Server 0.9
// ignores the first eight bytes, which server 0.8 reads as a ping's length and code.
func Ping() []byte {
	ping := frame.New(0)
	frame.Seal(ping, frame.Ping, frame.Sender{Client: [16]byte{1}})
	binary.LittleEndian.PutUint32(ping, frame.HeaderSize-4)
	binary.LittleEndian.PutUint32(ping[4:], frame.Ping.Code)
	return ping
}

// IsShortPong reports whether the bytes are exactly server 0.8's response to a ping.
func IsShortPong(b []byte) bool { return bytes.Equal(b, make([]byte, ShortHeaderSize)) }

// Ping08 sends a ping that only server 0.8 answers. A later server waits for the rest of
// a header until ctx ends.
func (d Dialer) Ping08(ctx context.Context) error {
	response, err := d.Ask(ctx, []byte{4, 0, 0, 0, 1, 0, 0, 0}, ShortHeaderSize) // length and code
	if err == nil && !IsShortPong(response) {
		return errors.New("ping rejected")
	}
	return err
}

// diagnoseTimeout limits Diagnose.
const diagnoseTimeout = time.Second

// Diagnose checks whether an attempt to connect has failed because only one side uses TLS. Iggy just closes such a
// connection, or stays silent, so Diagnose tries the other mode. It returns a *driver.ConfigError if that works, and
// otherwise cause, the error of the attempt. It sends no credentials.
func (d Dialer) Diagnose(ctx context.Context, cause error) error {
	if !Diagnosable(cause) {
		return cause
	}
	ctx, cancel := context.WithTimeout(ctx, diagnoseTimeout)
	defer cancel()
	switch {
	case d.tls == nil && d.speaksTLS(ctx):
		return ErrServerTLS
	case d.tls != nil && d.speaksPlaintext(ctx):
		return errServerPlaintext
	}
	return cause
}

// Diagnosable reports whether a server accepted the connection, and the failure is unexplained.
func Diagnosable(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return !(ok && op.Op == "dial") && !IsFinal(err)
}

func (d Dialer) speaksTLS(ctx context.Context) bool {
	d.tls = &tls.Config{InsecureSkipVerify: true} // #nosec G402 -- only the handshake is made
	return d.Use(ctx, func(net.Conn) error { return nil }) == nil
}

func (d Dialer) speaksPlaintext(ctx context.Context) bool {
	d.tls = nil
	_, err := d.Ask(ctx, Ping(), ShortHeaderSize) // longer than a TLS alert
	return err == nil
}

// IsFinal reports whether connecting again cannot succeed without an operator's action.
func IsFinal(err error) bool {
	_, config := errors.AsType[*driver.ConfigError](err)
	_, unsupported := errors.AsType[*driver.UnsupportedError](err)
	return config || unsupported
}
