package httpserver

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/security/plain"
	"github.com/iggykafka/gateway/security/scram"
)

// Anonymous returns the client of a request, before it has authenticated. listener is also its client ID.
func Anonymous(r *http.Request, listener string) security.Requester {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	host, _, _ = strings.Cut(host, "%")
	return security.Requester{Principal: security.Anonymous, Host: host, Listener: listener, ClientID: listener}
}

// Authenticate checks a request's HTTP Basic password as a SASL exchange, so failures count toward
// the same limits as those of Kafka clients. It returns a *sasl.Refused for a wrong or missing one.
func (p Passwords) Authenticate(r *http.Request, s *sasl.Sasl, listener string) (who security.Requester, err error) {
	who = Anonymous(r, listener)
	user, password, ok := r.BasicAuth()
	if !ok {
		return who, &sasl.Refused{} // a browser's first request, which is not a failure
	}
	who.Principal, err = s.Verify(r.Context(), who, p, []byte("\x00"+user+"\x00"+password))
	return who, err
}

// Passwords is a sasl.Mechanism that accepts a PLAIN token if one of its mechanisms does.
type Passwords []sasl.Mechanism

// OfferedPasswords returns the sources of passwords that Kafka clients can use, and no others. For example, if the
// listeners offer only SCRAM, an Iggy user must not gain access over HTTP. Likewise, a user may still have a
// credential with an old password for a SCRAM mechanism that no listener offers, and that password must not work.
func OfferedPasswords(s *sasl.Sasl, listeners []server.NamedListener, all []sasl.Mechanism, users *scram.Passwords) (p Passwords) {
	listeners = slices.DeleteFunc(listeners, func(l server.NamedListener) bool { return !strings.HasPrefix(l.Protocol, "SASL") })
	if len(listeners) == 0 {
		listeners = []server.NamedListener{{}}
	}
	var offered []string
	for _, l := range listeners {
		offered = append(offered, s.Offered(l.Mechanisms)...)
	}
	if users != nil && slices.ContainsFunc(offered, func(name string) bool { return strings.HasPrefix(name, "SCRAM-") }) {
		p = append(p, plain.New(plain.Checked(users.Only(offered))))
	}
	for _, m := range all {
		if m.Name() == plain.Name && slices.Contains(offered, plain.Name) {
			p = append(p, m)
		}
	}
	return p
}

func (Passwords) Name() string { return "HTTP-BASIC" }

func (Passwords) User(token []byte) string { return plain.New(nil).User(token) }

func (p Passwords) Begin(who security.Requester) sasl.Exchange { return passwordCheck{p, who} }

type passwordCheck struct {
	passwords Passwords
	who       security.Requester
}

func (c passwordCheck) Next(ctx context.Context, token []byte) (response []byte, login *sasl.Login, err error) {
	for i, m := range c.passwords {
		response, login, err = m.Begin(c.who).Next(ctx, token)
		switch {
		case i > 0 && errors.Is(err, sasl.ErrUnavailable):
			// The first source has rejected the password, and a later one is unavailable. The client learns from this
			// that the password is wrong for the first source, so the attempt must count as a guess.
			return nil, nil, errors.Join(err, sasl.ErrCacheMismatch)
		case !errors.As(err, new(*sasl.Refused)):
			return response, login, err
		}
	}
	return response, login, err
}
