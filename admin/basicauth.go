package admin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/security/plain"
	"github.com/iggykafka/gateway/security/scram"
)

var errNoPasswords = errors.New("admin.basic_auth: the gateway accepts no passwords; offer PLAIN or a SCRAM mechanism in sasl.mechanisms, and on a SASL listener if there is one")

// basicAuth authenticates requests by HTTP Basic. It checks each password as a SASL exchange, so
// failures count toward the same limits as those of Kafka clients.
type basicAuth struct {
	sasl      *sasl.Sasl
	passwords passwords
	policy    viewer.Policy
}

// guard serves a request only to a user of the audience.
func (a *basicAuth) guard(audience Audience, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, err := a.authenticate(r)
		if err == nil && audience == Operators {
			err = viewer.From(ctx).Require(ctx, kmsg.DescribeCluster, kmsg.ACLOperationAlter, security.Cluster)
		}
		switch {
		case err == nil:
			next.ServeHTTP(w, r.WithContext(ctx))
		case errors.As(err, new(*sasl.Refused)):
			w.Header().Set("WWW-Authenticate", `Basic realm="Kafka gateway", charset="UTF-8"`)
			http.Error(w, "authenticate with the name and password of a Kafka user", http.StatusUnauthorized)
		case errors.As(err, new(*viewer.Denied)):
			http.Error(w, err.Error(), http.StatusForbidden)
		default: // a 401 would make the browser forget a password that may be right
			w.Header().Set("Retry-After", "5")
			http.Error(w, "the password cannot be checked at the moment; see the gateway's audit log", http.StatusServiceUnavailable)
		}
	})
}

// authenticate returns the request's context with its user.
func (a *basicAuth) authenticate(r *http.Request) (_ context.Context, err error) {
	user, password, ok := r.BasicAuth()
	if !ok {
		return nil, &sasl.Refused{} // a browser's first request, which is not a failure
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	host, _, _ = strings.Cut(host, "%")
	who := security.Requester{Principal: security.Anonymous, Host: host, Listener: viewer.Listener, ClientID: viewer.Listener}
	if who.Principal, err = a.sasl.Verify(r.Context(), who, a.passwords, []byte("\x00"+user+"\x00"+password)); err != nil {
		return nil, err
	}
	return a.policy.With(r.Context(), who), nil
}

// passwords is a sasl.Mechanism that accepts a PLAIN token if one of its mechanisms does.
type passwords []sasl.Mechanism

// offeredPasswords returns the sources of passwords that Kafka clients can use, and no others: an
// Iggy user must not gain access here if the listeners offer only SCRAM.
func offeredPasswords(s *sasl.Sasl, listeners []server.NamedListener, all []sasl.Mechanism, users *scram.Passwords) (p passwords) {
	listeners = slices.DeleteFunc(listeners, func(l server.NamedListener) bool { return !strings.HasPrefix(l.Protocol, "SASL") })
	if len(listeners) == 0 {
		listeners = []server.NamedListener{{}}
	}
	var offered []string
	for _, l := range listeners {
		offered = append(offered, s.Offered(l.Mechanisms)...)
	}
	if users != nil && slices.ContainsFunc(offered, func(name string) bool { return strings.HasPrefix(name, "SCRAM-") }) {
		p = append(p, plain.New(plain.Checked(users)))
	}
	for _, m := range all {
		if m.Name() == plain.Name && slices.Contains(offered, plain.Name) {
			p = append(p, m)
		}
	}
	return p
}

func (passwords) Name() string { return "HTTP-BASIC" }

func (passwords) User(token []byte) string { return plain.New(nil).User(token) }

func (p passwords) Begin(who security.Requester) sasl.Exchange { return passwordCheck{p, who} }

type passwordCheck struct {
	passwords passwords
	who       security.Requester
}

func (c passwordCheck) Next(ctx context.Context, token []byte) (response []byte, login *sasl.Login, err error) {
	for i, m := range c.passwords {
		response, login, err = m.Begin(c.who).Next(ctx, token)
		switch {
		case i > 0 && errors.Is(err, sasl.ErrUnavailable):
			// The client has learned that the first source rejects the password, so this was a guess.
			return nil, nil, errors.Join(err, sasl.ErrCacheMismatch)
		case !errors.As(err, new(*sasl.Refused)):
			return response, login, err
		}
	}
	return response, login, err
}
