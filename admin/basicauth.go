package admin

import (
	"context"
	"errors"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/program/httpserver"
)

var errNoPasswords = errors.New("admin.basic_auth: the gateway accepts no passwords; offer PLAIN or a SCRAM mechanism in sasl.mechanisms, and on a SASL listener if there is one")

// basicAuth authenticates requests by HTTP Basic.
type basicAuth struct {
	sasl      *sasl.Sasl
	passwords httpserver.Passwords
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
func (a *basicAuth) authenticate(r *http.Request) (context.Context, error) {
	who, err := a.passwords.Authenticate(r, a.sasl, viewer.Listener)
	if err != nil {
		return nil, err
	}
	return a.policy.With(r.Context(), who), nil
}
