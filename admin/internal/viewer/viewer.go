// Package viewer decides what an authenticated user of the admin listener may see. The user
// travels in the request's context. Without one, as without admin.basic_auth, nothing is hidden.
package viewer

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// Listener is the listener name and the client ID that authorizers, plugins and the audit log see.
// A dot is not valid in the name of a configured listener, so no plugin takes this for a listener
// that it trusts.
const Listener = "admin.console"

// Policy is the gateway's authorizer and audit log. Either may be nil.
type Policy struct {
	Authorizer security.Authorizer
	Audit      security.Audit
}

// Viewer is an authenticated user. It implements handler.Access for a Fetch request.
type Viewer struct {
	Policy
	Who security.Requester
}

type contextKey struct{}

// With returns a context for the requests of a user.
func (p Policy) With(ctx context.Context, who security.Requester) context.Context {
	return context.WithValue(ctx, contextKey{}, &Viewer{p, who})
}

// From returns the user of a request, or nil.
func From(ctx context.Context) *Viewer {
	v, _ := ctx.Value(contextKey{}).(*Viewer)
	return v
}

func (v *Viewer) unrestricted() bool { return v == nil || v.Authorizer == nil }

// Authorize implements handler.Access.
func (v *Viewer) Authorize(ctx context.Context, op kmsg.ACLOperation, on security.Resource, quiet bool) bool {
	if quiet {
		return v.unrestricted() || v.Authorizer.Authorize(ctx, v.Who, op, on)
	}
	return v.Require(ctx, kmsg.Fetch, op, on) == nil
}

// AuthorizeAny implements handler.Access.
func (v *Viewer) AuthorizeAny(ctx context.Context, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool {
	return v.unrestricted() || v.Authorizer.AuthorizeAny(ctx, v.Who, op, on)
}

// Require returns a *Denied unless the user has a permission. The audit log records a denial
// under api, the Kafka API that returns the same information.
func (v *Viewer) Require(ctx context.Context, api kmsg.Key, op kmsg.ACLOperation, on security.Resource) error {
	switch {
	case v.unrestricted() || v.Authorizer.Authorize(ctx, v.Who, op, on):
		return nil
	case ctx.Err() != nil: // the authorizer could not find out
		return ctx.Err()
	case v.Audit != nil:
		v.Audit.Denied(v.Who, api, op, on)
	}
	return &Denied{v.Who.Principal, op, on}
}

// Denied is a permission that a user lacks.
type Denied struct {
	Principal security.Principal
	Operation kmsg.ACLOperation
	Resource  security.Resource
}

func (d *Denied) Error() string {
	return fmt.Sprintf("%s needs %s on %s %q", d.Principal, d.Operation, d.Resource.Type, d.Resource.Name)
}

// May reports whether the user of ctx has a permission. A denial is not audited.
func May(ctx context.Context, op kmsg.ACLOperation, on security.Resource) bool {
	return From(ctx).Authorize(ctx, op, on, true)
}

// MayAny reports whether the user of ctx has a permission on some resource of a type.
func MayAny(ctx context.Context, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool {
	return From(ctx).AuthorizeAny(ctx, op, on)
}

// Filter returns the items whose resources the user of ctx may describe. It does not modify items,
// but may return it.
func Filter[T any](ctx context.Context, items []T, resource func(T) security.Resource) []T {
	if From(ctx).unrestricted() {
		return items
	}
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !May(ctx, kmsg.ACLOperationDescribe, resource(item)) })
}

// Topic returns the resource of a topic.
func Topic(name string) security.Resource {
	return security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: name}
}

// Group returns the resource of a group.
func Group(name string) security.Resource {
	return security.Resource{Type: kmsg.ACLResourceTypeGroup, Name: name}
}
