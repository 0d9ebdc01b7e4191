package registry

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/common/httpserver"
	"github.com/iggykafka/gateway/internal/feature/registry/catalog"
	"github.com/iggykafka/gateway/internal/feature/registry/rest"
	"github.com/iggykafka/gateway/internal/feature/registry/store"
)

// listenerName is what authorizers and the audit log see. No configured listener has a dot in its name.
const listenerName = "schema.registry"

// policy is the gateway's security. Each field is nil if it is not configured.
type policy struct {
	sasl       *sasl.Sasl
	passwords  httpserver.Passwords
	authorizer security.Authorizer
	audit      security.Audit
}

// guard authenticates every request, and has the API authorize it.
func (p policy) guard(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := client{p, httpserver.Anonymous(r, listenerName)}
		var err error
		if p.passwords != nil {
			c.who, err = p.passwords.Authenticate(r, p.sasl, listenerName)
		}
		switch {
		case err == nil:
			api.ServeHTTP(w, r.WithContext(rest.WithAccess(r.Context(), c)))
		case errors.As(err, new(*sasl.Refused)):
			w.Header().Set("WWW-Authenticate", `Basic realm="Schema registry", charset="UTF-8"`)
			rest.WriteError(w, catalog.Errorf(http.StatusUnauthorized, "Authenticate with the name and password of a Kafka user."))
		default:
			rest.WriteError(w, catalog.Errorf(http.StatusServiceUnavailable, "The password cannot be checked at the moment; see the gateway's audit log."))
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

// topicFor returns the topic whose ACLs decide. Schemas refer to each other and share IDs, so
// reading is allowed for all of them or for none.
func topicFor(op kmsg.ACLOperation, subject string) string {
	for _, suffix := range []string{"-key", "-value"} {
		if topic, ok := strings.CutSuffix(subject, suffix); ok && topic != "" && op != kmsg.ACLOperationRead {
			return topic
		}
	}
	return store.TopicName
}

func (c client) Authorize(ctx context.Context, op kmsg.ACLOperation, subject string) error {
	on := security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: topicFor(op, subject)}
	switch {
	case c.authorizer == nil || c.authorizer.Authorize(ctx, c.who, op, on):
		return nil
	case ctx.Err() != nil: // the authorizer could not find out
		return ctx.Err()
	case c.audit != nil:
		c.audit.Denied(c.who, auditedAs[op], op, on)
	}
	return catalog.Errorf(catalog.Forbidden, "%s needs %s on topic %q.", c.who.Principal, op, on.Name)
}

func (c client) Changed(op kmsg.ACLOperation, subject string, details []string, err error) {
	audit, ok := c.audit.(security.ChangeAudit)
	if !ok {
		return
	}
	change := security.Change{ResourceType: "SUBJECT", Resource: cmp.Or(subject, "(all)"), Details: details, Outcome: security.ChangeMade}
	if errors.As(err, new(*catalog.Error)) {
		change.Outcome = security.ChangeRefused
	} else if err != nil {
		change.Outcome = security.ChangeUnknown
	}
	audit.Changed(c.who, auditedAs[op], change)
}
