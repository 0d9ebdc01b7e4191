package server

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// This file reports the clients that the server turns away, for the list of problems.

// unobserved is the observer of a server that has none.
type unobserved struct{}

func (unobserved) Admitted(string, netip.Addr)                    {}
func (unobserved) TurnedAway(string, netip.Addr, error)           {}
func (unobserved) WatchCertificates(string, problem.Certificates) {}

// observeRefusal reports a connection that was refused because the server or the listener is full. It ignores the
// limits per address, because reaching those affects no other client.
func (l *listener) observeRefusal(client netip.Addr, why error) {
	if errors.Is(why, errFull) || errors.Is(why, errListenerFull) {
		l.s.with.observer.TurnedAway(l.cfg.Name, client, fmt.Errorf("%w reached", why))
	}
}

// observeClose reports a connection whose credentials could not be checked, or whose request could
// not be read for lack of memory. The dispatcher reports the requests that have reached a handler.
func (c *conn) observeClose(err error) {
	unchecked := errors.Is(err, security.ErrUnavailable) && !errors.Is(err, context.Canceled)
	_, dispatched := errors.AsType[*dispatch.Error](err)
	if unchecked || errors.Is(err, guard.ErrBudget) && !dispatched {
		c.s.with.observer.TurnedAway(c.listener.cfg.Name, c.from, err)
	}
}
