package assess

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file orders a replica's changes of ACLs and users, by dropping those that must wait for a later call of Reconcile.
// The goal is that the target never allows what both its old state and the source deny, whichever changes fail.
//
// Say that the source has gained an ALLOW for all topics, and a DENY for the topic "pay". If the ALLOW were copied and
// the DENY failed, the user could read "pay". So the ALLOW waits until the target has the DENY. A change waits only for
// those that it could overtake in this way, so an ACL that the target refuses does not keep others from being revoked.
//
// A change is a pair of the source's and the target's item. A nil Source means a removal, and a nil Target an addition.
// Either returns an item that is not nil. A change widens access if it adds an ALLOW or removes a DENY, and narrows it
// otherwise.

// aclFacts is what the order of changes depends on.
type aclFacts struct {
	// allowIfNoACL is true if the target allows everyone to access a resource that has no ACL.
	allowIfNoACL bool
	// narrowing are the ACLs whose change would narrow access. They include changes that the replica may not make, such
	// as removing an ACL that it does not own.
	narrowing []observe.ACL
	missing   []observe.ACL // those that the target lacks
	// lasting has the resource patterns for which both sides have the same ACL. No change leaves those without any ACL.
	lasting map[observe.ACL]bool
}

func (r *reconciler) aclFacts(acls []aclPair) aclFacts {
	facts := aclFacts{allowIfNoACL: r.Gateway.AllowIfNoACL, lasting: map[observe.ACL]bool{}}
	for _, item := range acls {
		acl := item.Either()
		if item.Equal {
			facts.lasting[patternOf(acl)] = true
		} else if !widens(item) {
			facts.narrowing = append(facts.narrowing, acl)
		}
		if item.Target == nil {
			facts.missing = append(facts.missing, acl)
		}
	}
	return facts
}

// affectsAll reports whether a change can concern every principal. If the target allows access to resources without any
// ACL, a resource's first ACL closes it to everyone else, and the removal of its last opens it.
func (f aclFacts) affectsAll(change aclPair) bool {
	return f.allowIfNoACL && !f.lasting[patternOf(change.Either())]
}

// dropChangesThatWait removes those that must wait from the planned changes, r.ACLs and r.Users. For each principal,
// permissions are taken away first. Then its password changes, and only then does it gain permissions.
func (r *reconciler) dropChangesThatWait(allACLs []aclPair) {
	facts := r.aclFacts(allACLs)
	mustWait := func(change aclPair) bool {
		acl := change.Either()
		mayOpen := change.Source == nil && facts.affectsAll(change) // it may remove the resource's last ACL
		sameResource := func(other observe.ACL) bool { return shareResources(acl, other) }

		// Removing a resource's last ACL may open it to everyone, so that waits until the target has the source's ACLs.
		opens := mayOpen && slices.ContainsFunc(facts.missing, sameResource)

		// A new ALLOW waits for the source's DENYs. And a DENY stays until the ALLOWs that the source lacks are removed,
		// because only the DENY keeps those from taking effect.
		overtakes := widens(change) && slices.ContainsFunc(facts.narrowing, func(other observe.ACL) bool {
			return (acl.Denies() || other.Denies()) && sameResource(other) && sharePrincipals(acl.Principal, other.Principal)
		})

		// While a user's old password is about to be changed or removed, the user must not gain permissions, because
		// whoever knows that password would gain them too.
		oldPassword := slices.ContainsFunc(r.Users, func(user userPair) bool {
			gains := mayOpen || (widens(change) && covers(acl, user))
			return user.Target != nil && gains // a user that the target lacks has no old password
		})
		return opens || overtakes || oldPassword
	}
	pendingACLs := slices.Clone(r.ACLs)
	r.ACLs = slices.DeleteFunc(r.ACLs, mustWait)
	r.Users = facts.orderUsers(r.Users, pendingACLs)
}

// orderUsers returns the changes of users that can be made now. If a pending change takes permissions from a user, the new
// password must wait, or it would come with the old permissions for a while. The old password must not stay valid either,
// so the user is removed from the target, and a later call of Reconcile adds it again.
func (f aclFacts) orderUsers(users []userPair, pendingACLs []aclPair) (allowed []userPair) {
	for _, user := range users {
		restricts := func(change aclPair) bool {
			closes := change.Source != nil && f.affectsAll(change) // a resource's first ACL locks everyone else out
			return closes || (!widens(change) && covers(change.Either(), user))
		}
		if slices.ContainsFunc(pendingACLs, restricts) {
			user.Source = nil // this turns the change into a removal
		}
		if user.Source != nil || user.Target != nil { // if both are nil, there is no user to remove
			allowed = append(allowed, user)
		}
	}
	return allowed
}

// widens reports whether a change adds an ALLOW or removes a DENY.
func widens(change aclPair) bool {
	isRemoval, isDeny := change.Source == nil, change.Either().Denies()
	return (isRemoval && isDeny) || (!isRemoval && !isDeny)
}

// covers reports whether an ACL applies to a user.
func covers(acl observe.ACL, user userPair) bool {
	return sharePrincipals(acl.Principal, security.User(user.Either().Name).String())
}

// sharePrincipals reports whether some user matches both principals.
func sharePrincipals(a, b string) bool { return a == b || a == "User:*" || b == "User:*" }

// patternOf returns only the resource pattern of an ACL, for use as a map key.
func patternOf(acl observe.ACL) observe.ACL {
	return observe.ACL{Resource: acl.Resource, Name: acl.Name, Pattern: acl.Pattern}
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
