package assess

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file orders the changes of ACLs and users, so that the target never allows what both it and the
// source deny, whichever changes fail. A change waits only for those that it could get ahead of, so a
// refused ACL does not keep others from being revoked.

type (
	aclSetting  = observe.Setting[observe.ACL]
	userSetting = observe.Setting[observe.User]
)

// aclFacts is what the order of changes depends on.
type aclFacts struct {
	allowIfNoACL bool
	// narrowing are the ACLs whose change takes permissions away, or would if the replica owned them.
	narrowing []observe.ACL
	// missing are those that the target lacks.
	missing []observe.ACL
	// lasting has the resource patterns with an ACL that stays.
	lasting map[observe.ACL]bool
}

func (r *reconciler) aclFacts(acls []aclSetting) aclFacts {
	f := aclFacts{allowIfNoACL: r.Replica.AllowIfNoACL, lasting: map[observe.ACL]bool{}}
	for _, s := range acls {
		a := s.Item()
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

// affectsAll reports whether a change can concern every principal. With AllowIfNoACL, a resource's first ACL
// closes it to everyone, and the removal of its last opens it.
func (f aclFacts) affectsAll(s aclSetting) bool {
	return f.allowIfNoACL && !f.lasting[patternOf(s.Item())]
}

// order drops the changes that must wait. For each principal, permissions are taken away first. Then
// its password changes, and then it gains permissions.
func (r *reconciler) order(acls []aclSetting) {
	f := r.aclFacts(acls)
	mustWait := func(s aclSetting) bool {
		a := s.Item()
		// A resource's last ACL must stay until the source's ACLs for that resource have been added.
		mayOpen := s.Source == nil && f.affectsAll(s)
		opens := mayOpen && slices.ContainsFunc(f.missing, func(b observe.ACL) bool { return shareResources(a, b) })
		// An added ALLOW needs the source's DENYs. A DENY also holds back the ALLOWs that the source lacks.
		overtakes := widens(s) && slices.ContainsFunc(f.narrowing, func(b observe.ACL) bool {
			return (a.Denies() || b.Denies()) && shareResources(a, b) && sharePrincipals(a.Principal, b.Principal)
		})
		// A password that is about to be changed or removed must not gain permissions.
		oldPassword := slices.ContainsFunc(r.Users, func(u userSetting) bool {
			gains := mayOpen || (widens(s) && covers(a, u))
			return u.Target != nil && gains
		})
		return opens || overtakes || oldPassword
	}
	due := slices.Clone(r.ACLs)
	r.ACLs = slices.DeleteFunc(r.ACLs, mustWait)
	r.Users = f.orderUsers(r.Users, due)
}

// orderUsers returns the changes of users that can be made now. A new password waits while a change of an ACL
// is due that takes permissions from its user.
func (f aclFacts) orderUsers(users []userSetting, due []aclSetting) (allowed []userSetting) {
	for _, u := range users {
		restricts := func(s aclSetting) bool {
			closes := s.Source != nil && f.affectsAll(s)
			return closes || (!widens(s) && covers(s.Item(), u))
		}
		if slices.ContainsFunc(due, restricts) {
			u.Source = nil // the new password waits, but the old one ends now
		}
		if u.Source != nil || u.Target != nil {
			allowed = append(allowed, u)
		}
	}
	return allowed
}

// widens reports whether a change adds an ALLOW or removes a DENY.
func widens(s aclSetting) bool { return s.Item().Denies() == (s.Source == nil) }

// covers reports whether an ACL applies to a user.
func covers(a observe.ACL, u userSetting) bool {
	return sharePrincipals(a.Principal, security.User(u.Item().Name).String())
}

func sharePrincipals(a, b string) bool { return a == b || a == "User:*" || b == "User:*" }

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
