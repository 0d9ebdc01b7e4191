package network

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file lets a client reach the active gateway through a load balancer.

// Each attempt is a new draw among a balancer's servers, so their number matters, and not the time
// between them. Keeping that short lets a client soon give up on a server that is really down.
const (
	maxAttempts = 24
	delay       = 2 * time.Millisecond
	maxTime     = time.Second // ends the attempts early on a slow link
)

// DialFunc has the signature of net.Dialer's DialContext.
type DialFunc = func(ctx context.Context, protocol, address string) (net.Conn, error)

// RedialIfRefused returns a function that repeats dial for a moment while the connection is refused. One
// address can lead to a gateway and to its standbys, which refuse connections.
func RedialIfRefused(dial DialFunc) DialFunc {
	return func(ctx context.Context, protocol, address string) (conn net.Conn, err error) {
		began := time.Now()
		for attempt := range (backoff.Policy{First: delay}).Attempts(ctx) {
			conn, err = dial(ctx, protocol, address)
			if !errors.Is(err, syscall.ECONNREFUSED) || attempt == maxAttempts || time.Since(began) >= maxTime {
				break
			}
		}
		return conn, err
	}
}
