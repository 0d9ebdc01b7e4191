package handlertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
)

// Right is the permission to perform one operation on one resource. The resource name "*" matches every
// resource of its type. Unlike a Kafka ACL, a Right implies no other: READ on a topic does not allow DESCRIBE
// on it. A test therefore shows exactly which permissions a handler checks.
type Right struct {
	Operation kmsg.ACLOperation
	On        security.Resource
}

// ParseRight parses a permission of the form "operation:type:name", such as "read:topic:orders". The operation
// and the resource type are Kafka's names, in upper or lower case. The name may contain colons. The cluster
// needs no name, as in "alter:cluster".
func ParseRight(s string) (Right, error) {
	operation, rest, _ := strings.Cut(s, ":")
	kind, name, named := strings.Cut(rest, ":")
	op, err := kmsg.ParseACLOperation(operation)
	if err != nil {
		return Right{}, fmt.Errorf("right %q: %w", s, err)
	}
	on, err := kmsg.ParseACLResourceType(kind)
	switch {
	case err != nil:
		return Right{}, fmt.Errorf("right %q: %w", s, err)
	case on == kmsg.ACLResourceTypeCluster && !named:
		name = security.ClusterName
	case !named:
		return Right{}, fmt.Errorf("right %q has no name of a resource", s)
	}
	return Right{op, security.Resource{Type: on, Name: name}}, nil
}

func (r Right) holds(op kmsg.ACLOperation, on security.Resource) bool {
	return r.Operation == op && r.On.Type == on.Type && (r.On.Name == "*" || r.On.Name == on.Name)
}

// Ask is one authorization check that a handler has made, with its result. [Access.Asked] returns them.
type Ask struct {
	Right
	Quiet   bool // a denial is not audited, as with handler.Call.AllowedUnaudited
	Any     bool // the check was for any resource of the type, so On has no name
	Allowed bool // the result of the check
}

// String describes the check and its result in one line, such as:
//
//	denied READ topic "a", audited
func (a Ask) String() string {
	verdict, audited := "allowed", ""
	if !a.Allowed {
		verdict = "denied"
		if !a.Quiet {
			audited = ", audited"
		}
	}
	on := fmt.Sprintf("%s %q", lower(a.On.Type), a.On.Name)
	switch {
	case a.Any:
		on = "any " + lower(a.On.Type)
	case a.On == security.Cluster:
		on = lower(a.On.Type)
	}
	return fmt.Sprintf("%s %s %s%s", verdict, a.Operation, on, audited)
}

func lower(t kmsg.ACLResourceType) string { return strings.ToLower(t.String()) }

// Access is a fake authorizer for the field Access of a [handler.Call]. It allows only what its fields grant,
// and records every check for [Access.Asked]. The zero Access denies everything.
type Access struct {
	// All allows everything that is not in Deny.
	All bool
	// Allow lists the caller's permissions.
	Allow []Right
	// Deny lists permissions that the caller lacks. It overrides All and Allow.
	Deny []Right

	mu    sync.Mutex
	asked []Ask
}

// Allowing returns an Access that grants only the given permissions, each in the form that [ParseRight]
// accepts. It panics if one is malformed.
func Allowing(rights ...string) *Access { return &Access{Allow: mustParse(rights)} }

func mustParse(rights []string) []Right {
	var out []Right
	for _, s := range rights {
		r, err := ParseRight(s)
		if err != nil {
			panic(err)
		}
		out = append(out, r)
	}
	return out
}

// Authorize implements [handler.Access]. It reports whether the fields allow op on the resource, and records
// the check.
func (a *Access) Authorize(_ context.Context, op kmsg.ACLOperation, on security.Resource, quiet bool) bool {
	holds := func(r Right) bool { return r.holds(op, on) }
	ok := !slices.ContainsFunc(a.Deny, holds) && (a.All || slices.ContainsFunc(a.Allow, holds))
	a.keep(Ask{Right: Right{op, on}, Quiet: quiet, Allowed: ok})
	return ok
}

// AuthorizeAny implements [handler.Access]. It reports whether All is set or Allow grants op on some resource
// of the type, and records the check. Only an entry of Deny with the name "*" overrides that.
func (a *Access) AuthorizeAny(_ context.Context, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool {
	ofType := func(r Right) bool { return r.Operation == op && r.On.Type == on }
	every := func(r Right) bool { return ofType(r) && r.On.Name == "*" }
	ok := !slices.ContainsFunc(a.Deny, every) && (a.All || slices.ContainsFunc(a.Allow, ofType))
	a.keep(Ask{Right: Right{op, security.Resource{Type: on}}, Any: true, Allowed: ok})
	return ok
}

func (a *Access) keep(ask Ask) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asked = append(a.asked, ask)
}

// Asked returns the checks that were made since the previous call of Asked, in order, and forgets them.
func (a *Access) Asked() []Ask {
	a.mu.Lock()
	defer a.mu.Unlock()
	asked := a.asked
	a.asked = nil
	return asked
}

// covers reports whether c declares the check a. A declaration with the operation ANY covers every unaudited
// check of its resource type, because that is how a handler finds a resource's authorized operations.
func covers(c handler.Check, a Ask) bool {
	if c.Resource != a.On.Type || c.Any != a.Any {
		return false
	}
	return c.Operation == a.Operation || c.Operation == kmsg.ACLOperationAny && a.Quiet
}

// checksSeen compares the checks that a handler makes with those that it declares.
type checksSeen struct {
	mu   sync.Mutex
	used map[handler.Check]bool
}

// see returns the checks that no declaration covers, and remembers which declarations were used. A declaration
// with the operation ANY counts as used only if none with the exact operation matches.
func (s *checksSeen) see(declared []handler.Check, asked []Ask) (undeclared []Ask) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used == nil {
		s.used = map[handler.Check]bool{}
	}
	for _, ask := range asked {
		exact, any := false, false
		for _, c := range declared {
			if c.Operation == ask.Operation && covers(c, ask) {
				s.used[c], exact = true, true
			}
		}
		for _, c := range declared {
			if c.Operation == kmsg.ACLOperationAny && covers(c, ask) {
				s.used[c], any = s.used[c] || !exact, true
			}
		}
		if !exact && !any {
			undeclared = append(undeclared, ask)
		}
	}
	return undeclared
}

// unused returns the declarations that no check has matched.
func (s *checksSeen) unused(declared []handler.Check) (unused []handler.Check) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range declared {
		if !s.used[c] {
			unused = append(unused, c)
		}
	}
	return unused
}
