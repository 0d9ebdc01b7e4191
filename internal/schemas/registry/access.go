package registry

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/program/httpserver"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

// listenerName is the name under which authorizers and the audit log see the registry's listener. It cannot collide
// with a configured listener, whose name has no dot.
const listenerName = "schema.registry"

// policy has the parts of the gateway's security that the registry uses to authenticate and authorize requests. Each is
// nil if it is not configured.
type policy struct {
	sasl       *sasl.Sasl
	passwords  httpserver.Passwords
	tokens     sasl.Mechanism
	authorizer security.Authorizer
	audit      security.Audit
	// outdated reports whether the users and ACLs are no longer kept current. A refusal may then be
	// wrong, so the client gets an error that it retries. It is never nil.
	outdated func() bool
}

func (p policy) authenticates() bool { return p.passwords != nil || p.tokens != nil }

// offeredTokens returns OAUTHBEARER if Kafka clients can use it, and otherwise nil.
func offeredTokens(s *sasl.Sasl, listeners []server.NamedListener, all []sasl.Mechanism) sasl.Mechanism {
	for _, m := range all {
		if m.Name() == "OAUTHBEARER" && slices.ContainsFunc(listeners, func(l server.NamedListener) bool {
			return strings.HasPrefix(l.Protocol, "SASL") && slices.Contains(s.Offered(l.Mechanisms), m.Name())
		}) {
			return bearer{Mechanism: m}
		}
	}
	return nil
}

// bearer adapts OAUTHBEARER to HTTP, by leaving out its error challenge. In SASL, the server answers a bad token with
// that challenge, and counts and logs the failure only when the client replies. An HTTP client never replies, so its
// failures would go unrecorded.
type bearer struct {
	sasl.Mechanism
	exchange sasl.Exchange
}

func (b bearer) Begin(who security.Requester) sasl.Exchange {
	return bearer{exchange: b.Mechanism.Begin(who)}
}

// User implements sasl.UserNamer, so that the refused tokens of one user do not delay other users.
func (b bearer) User(message []byte) string {
	if namer, ok := b.Mechanism.(sasl.UserNamer); ok {
		return namer.User(message)
	}
	return ""
}

func (b bearer) Next(ctx context.Context, message []byte) ([]byte, *sasl.Login, error) {
	response, login, err := b.exchange.Next(ctx, message)
	if refused, ok := errors.AsType[*sasl.Refused](err); ok {
		refused.Answer = nil
	}
	return response, login, err
}

// guard authenticates every request. It passes the client on to the API, which authorizes each operation.
func (p policy) guard(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := client{p, httpserver.Anonymous(r, listenerName)}
		var err error
		switch header := r.Header.Get("Authorization"); {
		case p.tokens != nil && strings.HasPrefix(strings.ToLower(header), "bearer "):
			c.who.Principal, err = p.sasl.Verify(r.Context(), c.who, p.tokens, []byte("n,,\x01auth="+header+"\x01\x01")) // as a SASL message
		case p.passwords != nil:
			c.who, err = p.passwords.Authenticate(r, p.sasl, listenerName)
		case p.tokens != nil:
			err = &sasl.Refused{}
		}
		switch {
		case err == nil:
			api.ServeHTTP(w, r.WithContext(rest.WithAccess(r.Context(), c)))
		case p.outdated():
			rest.WriteError(w, store.ErrClosed)
		case errors.As(err, new(*sasl.Refused)):
			w.Header().Set("WWW-Authenticate", `Basic realm="Schema registry", charset="UTF-8"`)
			rest.WriteError(w, catalog.Errorf(http.StatusUnauthorized, "Authenticate as a Kafka user, with a password or token that the gateway's listeners accept."))
		default:
			rest.WriteError(w, catalog.Errorf(http.StatusServiceUnavailable, "The credentials cannot be checked at the moment; see the gateway's audit log."))
		}
	})
}

// client implements rest.Access.
type client struct {
	policy
	who security.Requester
}

// auditedAs has the Kafka API under which the audit log shows each operation.
var auditedAs = map[kmsg.ACLOperation]kmsg.Key{
	kmsg.ACLOperationRead: kmsg.Fetch, kmsg.ACLOperationWrite: kmsg.Produce,
	kmsg.ACLOperationDelete: kmsg.DeleteRecords, kmsg.ACLOperationAlterConfigs: kmsg.AlterConfigs,
}

// topicOf returns the topic whose ACLs apply to a subject: "orders" for "orders-value", and _schemas for a subject that
// names no topic.
func topicOf(subject string) security.Resource {
	if topic, ok := schemas.TopicOf(subject); ok {
		return security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: topic}
	}
	return security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: store.TopicName}
}

func (c client) Allowed(ctx context.Context, op kmsg.ACLOperation, subject string) bool {
	return c.authorizer == nil || c.authorizer.Authorize(ctx, c.who, op, topicOf(subject))
}

func (c client) Authorize(ctx context.Context, op kmsg.ACLOperation, subject string) error {
	on := topicOf(subject)
	switch {
	case c.Allowed(ctx, op, subject):
		return nil
	case ctx.Err() != nil: // the authorizer could not find out
		return ctx.Err()
	case c.outdated():
		return store.ErrClosed
	case c.audit != nil:
		c.audit.Denied(c.who, auditedAs[op], op, on)
	}
	return catalog.Errorf(catalog.Forbidden, "%s needs %s on topic %q.", c.who.Principal, op, on.Name)
}

func (c client) Changed(op kmsg.ACLOperation, subject string, details []string, err error) {
	if c.audit == nil {
		return
	}
	change := security.Change{ResourceType: "SUBJECT", Resource: cmp.Or(subject, "(all)"), Details: details, Outcome: security.ChangeMade}
	if errors.As(err, new(*catalog.Error)) {
		change.Outcome = security.ChangeRefused
	} else if err != nil {
		change.Outcome = security.ChangeUnknown
	}
	c.audit.Changed(c.who, auditedAs[op], change)
}
