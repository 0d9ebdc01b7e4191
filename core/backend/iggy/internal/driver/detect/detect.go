// Package detect finds out which protocol an Iggy server speaks, without credentials.
package detect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/network"
)

// Protocol makes one attempt, which cfg.ConnectTimeout limits. After a failure it takes
// up to a second more to check for a TLS mismatch. A *driver.UnsupportedError or a
// *driver.ConfigError is final. After any other error, the caller can try again.
//
// With several addresses, the first server that responds decides.
func Protocol(ctx context.Context, on network.Network, cfg driver.Config) (driver.Protocol, error) {
	return transport.First(ctx, cfg.Addresses(), func(ctx context.Context, address string) (driver.Protocol, error) {
		return protocolAt(ctx, on, address, cfg)
	})
}

func protocolAt(ctx context.Context, on network.Network, address string, cfg driver.Config) (driver.Protocol, error) {
	dialer, err := transport.NewDialer(on, address, cfg.TLS)
	if err != nil {
		return "", err
	}
	attempt, cancel := context.WithTimeout(ctx, cfg.ConnectTimeout)
	defer cancel()
	var protocol driver.Protocol
	err = dialer.Use(attempt, func(c net.Conn) (err error) {
		protocol, err = prober{dialer, address}.identify(attempt, c)
		return err
	})
	if err != nil {
		return "", dialer.Diagnose(ctx, err)
	}
	return protocol, nil
}

type prober struct {
	dialer  transport.Dialer
	address string
}

// identify sends a ping that both protocols accept, and looks at the response's length.
func (p prober) identify(ctx context.Context, c net.Conn) (driver.Protocol, error) {
	if _, err := c.Write(transport.Ping()); err != nil {
		return "", err
	}
	header := make([]byte, frame.HeaderSize)
	n, err := io.ReadAtLeast(c, header, transport.ShortHeaderSize)
	if err != nil {
		return "", fmt.Errorf("no response to a ping: %w", err)
	}
	if transport.IsShortPong(header[:n]) {
		old, err := p.confirm08(ctx, c, header[n:])
		if old {
			return driver.Protocol08, nil
		}
		if err != nil {
			return "", err
		}
	} else if _, err := io.ReadFull(c, header[n:]); err != nil {
		return "", fmt.Errorf("incomplete response to a ping: %w", err)
	}
	if _, err := frame.ParseReply(header); errors.Is(err, frame.ErrMalformed) {
		return "", &driver.UnsupportedError{Address: p.address, Found: "an unknown protocol"}
	}
	return p.askVersion(ctx)
}

// confirm08 is called after eight zero bytes have arrived on c. They are either the whole response of server 0.8, or
// the beginning of a later server's header. So confirm08 waits for the rest of that header, and meanwhile sends an
// 0.8 ping on another connection. A server responds in only one of these ways. The result is true for 0.8.
func (p prober) confirm08(ctx context.Context, c net.Conn, rest []byte) (bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	pinged := make(chan error, 1)
	go func() {
		err := p.dialer.Ping08(ctx)
		if err == nil {
			_ = c.Close()
		}
		pinged <- err
	}()
	_, err := io.ReadFull(c, rest)
	cancel()
	return <-pinged == nil, err
}

// askVersion tells server 0.9 from 0.10. It logs in with a protocol version that no server accepts, because the
// refusal names the versions that the server does accept. After any other response it assumes 0.9, and the driver's
// own login will show whether that is right.
func (p prober) askVersion(ctx context.Context) (driver.Protocol, error) {
	request := codec.ProbeVersion()
	frame.Seal(request.Frame, request.Command, frame.Sender{Client: [16]byte{1}})
	header, err := p.dialer.Ask(ctx, request.Frame, frame.HeaderSize)
	if err != nil {
		return "", fmt.Errorf("no response to a version check: %w", err)
	}
	_, err = frame.ParseReply(header)
	if e, ok := errors.AsType[*frame.Eviction](err); ok && e.Reason == frame.IncompatibleProtocol {
		return node.ProtocolOf(p.address, e)
	}
	return driver.Protocol09, nil
}
