// Package saslhandshake handles SaslHandshake (key 17), versions 0 and 1: a client names the
// SASL mechanism that it wants to authenticate with, and learns which ones the listener
// offers.
//
// KIP-43. After a version 1 handshake, tokens are sent in SaslAuthenticate requests (KIP-152);
// after version 0, they are sent as raw frames without a header. On an authenticated
// connection, a handshake starts re-authentication (KIP-368).
package saslhandshake

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// New returns the handler. It delegates to call.Login, the connection's authentication state. The
// API may be used before authentication (BeforeLogin), and is exempt from quotas (Unmetered).
func New() handler.Handler {
	return handler.For(0, 1, handler.CloseConnection, handshake, handler.BeforeLogin(), handler.Unmetered())
}

func handshake(_ context.Context, call handler.Call, req *kmsg.SASLHandshakeRequest) (*kmsg.SASLHandshakeResponse, error) {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	if call.Login == nil { // the listener does not use SASL
		resp.ErrorCode = kerr.IllegalSaslState.Code
		return resp, nil
	}
	resp.SupportedMechanisms, resp.ErrorCode = call.Login.Handshake(req.Version, req.Mechanism)
	return resp, nil
}
