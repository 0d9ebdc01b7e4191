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
// A change is a pair, in which a nil Source means a removal, and a nil Target an addition. It widens access if it adds an
// ALLOW or removes a DENY, and narrows it otherwise.

// dropChangesThatWait removes those that must wait from the planned changes, r.ACLs and r.Users. For each principal,
// permissions are taken away first. Then its password changes, and only then does it gain permissions.
func (r *reconciler) dropChangesThatWait(allACLs []aclPair) {
	facts := newACLFacts(allACLs, r.Gateway.AllowIfNoACL)
	pendingACLs := slices.Clone(r.ACLs)
	r.ACLs = slices.DeleteFunc(r.ACLs, func(change aclPair) bool {
		return facts.waitsForMissingACL(change) || facts.waitsForNarrowing(change) || facts.waitsForPassword(change, r.Users)
	})
	r.Users = facts.userChangesAllowedNow(r.Users, pendingACLs)
}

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

func newACLFacts(acls []aclPair, allowIfNoACL bool) aclFacts {
	facts := aclFacts{allowIfNoACL: allowIfNoACL, lasting: map[observe.ACL]bool{}}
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

// mayOpenToAll reports whether a change may remove a resource's last ACL, and so allow everyone to access it.
func (f aclFacts) mayOpenToAll(change aclPair) bool {
	return f.allowIfNoACL && change.Source == nil && !f.lasting[patternOf(change.Either())]
}

// mayCloseToOthers reports whether a change may add a resource's first ACL, and so lock everyone else out.
func (f aclFacts) mayCloseToOthers(change aclPair) bool {
	return f.allowIfNoACL && change.Source != nil && !f.lasting[patternOf(change.Either())]
}

// waitsForMissingACL reports whether a removal could open a resource that the source protects with another ACL.
func (f aclFacts) waitsForMissingACL(change aclPair) bool {
	sameResource := func(missing observe.ACL) bool { return shareResources(change.Either(), missing) }
	return f.mayOpenToAll(change) && slices.ContainsFunc(f.missing, sameResource)
}

// waitsForNarrowing reports whether a change that widens access could overtake one that narrows it, for the same user
// and resource. Adding an ALLOW waits until the source's DENYs are added. Removing a DENY waits for those too, and until
// the ALLOWs that the source lacks are removed, since they would take effect without it. If both changes concern ALLOWs,
// neither waits: each ALLOW grants only what the old state or the source grants.
func (f aclFacts) waitsForNarrowing(change aclPair) bool {
	acl := change.Either()
	return widens(change) && slices.ContainsFunc(f.narrowing, func(other observe.ACL) bool {
		eitherDenies := acl.Denies() || other.Denies()
		return eitherDenies && shareResources(acl, other) && sharePrincipals(acl.Principal, other.Principal)
	})
}

// waitsForPassword reports whether a change gives permissions to a user whose old password is about to be changed or
// removed. Whoever knows that password would gain them too.
func (f aclFacts) waitsForPassword(change aclPair, userChanges []userPair) bool {
	return slices.ContainsFunc(userChanges, func(user userPair) bool {
		hasOldPassword := user.Target != nil
		gainsPermissions := f.mayOpenToAll(change) || (widens(change) && covers(change.Either(), user))
		return hasOldPassword && gainsPermissions
	})
}

// userChangesAllowedNow returns the changes of users that need not wait. If a pending change takes permissions from a user,
// the new password must wait, or it would come with the old permissions for a while. The old password must not stay valid
// either, so the user is removed from the target, and a later call of Reconcile adds it again.
func (f aclFacts) userChangesAllowedNow(userChanges []userPair, pendingACLs []aclPair) (allowed []userPair) {
	for _, user := range userChanges {
		losesPermissions := slices.ContainsFunc(pendingACLs, func(change aclPair) bool {
			return f.mayCloseToOthers(change) || (!widens(change) && covers(change.Either(), user))
		})
		if losesPermissions {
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
