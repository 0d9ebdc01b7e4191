// Package saslauthenticate handles SaslAuthenticate (key 36), versions 0 to 2: it carries one
// token of a SASL exchange, and the server's reply.
//
// KIP-152 (v0), KIP-368 (v1: session lifetime); version 2 is flexible.
package saslauthenticate

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// noSASLMessage is Kafka's error message on a listener without SASL.
const noSASLMessage = "SaslAuthenticate request received after successful authentication"

// New returns the handler. It delegates to call.Login, the connection's authentication state. The
// API may be used before authentication (BeforeLogin), and is exempt from quotas (Unmetered).
func New() handler.Handler {
	return handler.For(0, 2, handler.CloseConnection, authenticate,
		handler.BeforeLogin(), handler.Unmetered())
}

func authenticate(ctx context.Context, call handler.Call, req *kmsg.SASLAuthenticateRequest) (*kmsg.SASLAuthenticateResponse, error) {
	result := handler.Authenticated{Code: kerr.IllegalSaslState.Code, Message: noSASLMessage}
	// call.Login is nil if the listener does not use SASL.
	if call.Login != nil {
		// Park returns a context for a long wait, which also ends when the gateway shuts down. That
		// cuts short the delay that follows a failed authentication.
		ctx, stop := call.Park(ctx)
		defer stop()
		result = call.Login.Authenticate(ctx, req.SASLAuthBytes)
	}
	if result.Err != nil {
		return nil, result.Err
	}
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	resp.ErrorCode, resp.SASLAuthBytes, resp.SessionLifetimeMillis = result.Code, result.Token, result.Lifetime
	resp.ErrorMessage = &result.Message // on success, Kafka sends an empty message, not null
	return resp, nil
}
