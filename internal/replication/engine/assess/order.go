package assess

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file orders a replica's changes of ACLs and users. Reconcile (settings.go) calls dropChangesThatWait last, to
// drop the changes that must wait for a later round. The goal is that the target never allows what both its old state
// and the source deny, whichever changes fail.
//
// Say that the source has gained an ALLOW for all topics, and a DENY for the topic "pay". If the ALLOW were copied and
// the DENY failed, the user could read "pay". So the ALLOW waits until the target has the DENY. A change waits only for
// those that it could overtake in this way, so an ACL that the target refuses does not keep others from being revoked.
//
// A change widens access if it adds an ALLOW or removes a DENY, and narrows it otherwise. In a pair that differs, a nil
// Source means that the change is a removal, and a nil Target that it is an addition.

type (
	aclPair  = observe.ItemPair[observe.ACL]
	userPair = observe.ItemPair[observe.User]
)

// aclFacts is what the order of changes depends on.
type aclFacts struct {
	// allowIfNoACL is true if the target allows everyone to access a resource that has no ACL.
	allowIfNoACL bool
	// narrowing are the ACLs whose change would narrow access. They include changes that the replica may not make, such
	// as removing an ACL that it does not own.
	narrowing []observe.ACL
	// missing are those that the target lacks.
	missing []observe.ACL
	// lasting has the resource patterns for which both sides have the same ACL. No change leaves those without any ACL.
	lasting map[observe.ACL]bool
}

func (r *reconciler) aclFacts(acls []aclPair) aclFacts {
	f := aclFacts{allowIfNoACL: r.Gateway.AllowIfNoACL, lasting: map[observe.ACL]bool{}}
	for _, s := range acls {
		a := s.Either()
		if s.Equal {
			f.lasting[patternOf(a)] = true
		} else if !widens(s) {
			f.narrowing = append(f.narrowing, a)
		}
		if s.Target == nil {
			f.missing = append(f.missing, a)
		}
	}
	return f
}

// affectsAll reports whether a change can concern every principal. If the target allows access to resources without any
// ACL (AllowIfNoACL), a resource's first ACL closes it to everyone else, and the removal of its last opens it.
func (f aclFacts) affectsAll(s aclPair) bool {
	return f.allowIfNoACL && !f.lasting[patternOf(s.Either())]
}

// dropChangesThatWait removes the changes that must wait from r.ACLs and r.Users, which are the changes that the
// replica is about to make. For each principal, permissions are taken away first. Then its password changes, and only
// then does it gain permissions. acls is the comparison of all ACLs.
func (r *reconciler) dropChangesThatWait(acls []aclPair) {
	f := r.aclFacts(acls)
	mustWait := func(s aclPair) bool {
		a := s.Either()
		// Removing a resource's last ACL may open it to everyone. So the removal waits until the target has the
		// source's ACLs for that resource.
		mayOpen := s.Source == nil && f.affectsAll(s)
		opens := mayOpen && slices.ContainsFunc(f.missing, func(b observe.ACL) bool { return shareResources(a, b) })
		// A change that widens access waits for those that narrow it for the same resource and principal, if either is
		// about a DENY. So a new ALLOW waits for the source's DENYs. And a DENY stays until the ALLOWs that the source
		// lacks are removed, because only the DENY keeps those from taking effect.
		overtakes := widens(s) && slices.ContainsFunc(f.narrowing, func(b observe.ACL) bool {
			return (a.Denies() || b.Denies()) && shareResources(a, b) && sharePrincipals(a.Principal, b.Principal)
		})
		// While a user's old password is about to be changed or removed, the user must not gain permissions, because
		// whoever knows that password would gain them too.
		oldPassword := slices.ContainsFunc(r.Users, func(u userPair) bool {
			gains := mayOpen || (widens(s) && covers(a, u))
			return u.Target != nil && gains // a user that the target lacks has no old password
		})
		return opens || overtakes || oldPassword
	}
	due := slices.Clone(r.ACLs) // all pending changes, including those that must wait
	r.ACLs = slices.DeleteFunc(r.ACLs, mustWait)
	r.Users = f.orderUsers(r.Users, due)
}

// orderUsers returns the changes of users that can be made now. due are the changes of ACLs that have yet to be made.
//
// If one of those takes permissions from a user, the user's new password must wait. Otherwise it would come with the
// old permissions for a while. The old password must not stay valid either, so the user is removed from the target, and
// a later round adds it again.
func (f aclFacts) orderUsers(users []userPair, due []aclPair) (allowed []userPair) {
	for _, u := range users {
		restricts := func(s aclPair) bool {
			closes := s.Source != nil && f.affectsAll(s) // a resource's first ACL locks everyone else out
			return closes || (!widens(s) && covers(s.Either(), u))
		}
		if slices.ContainsFunc(due, restricts) {
			u.Source = nil // this turns the change into a removal
		}
		if u.Source != nil || u.Target != nil { // if both are nil, there is no user to remove
			allowed = append(allowed, u)
		}
	}
	return allowed
}

// widens reports whether a change adds an ALLOW or removes a DENY.
func widens(s aclPair) bool {
	if removal := s.Source == nil; removal {
		return s.Either().Denies()
	}
	return !s.Either().Denies()
}

// covers reports whether an ACL applies to a user.
func covers(a observe.ACL, u userPair) bool {
	return sharePrincipals(a.Principal, security.User(u.Either().Name).String())
}

// sharePrincipals reports whether some user matches both principals.
func sharePrincipals(a, b string) bool { return a == b || a == "User:*" || b == "User:*" }

// patternOf returns only the resource pattern of an ACL, for use as a map key.
func patternOf(a observe.ACL) observe.ACL {
	return observe.ACL{Resource: a.Resource, Name: a.Name, Pattern: a.Pattern}
}

// shareResources reports whether some resource matches both ACLs.
func shareResources(a, b observe.ACL) bool {
	matches := func(a observe.ACL, name string) bool {
		if a.Pattern == kmsg.ACLResourcePatternTypePrefixed {
			return strings.HasPrefix(name, a.Name)
		}
		return a.Name == "*" || a.Name == name
	}
	return a.Resource == b.Resource && (matches(a, b.Name) || matches(b, a.Name))
}
