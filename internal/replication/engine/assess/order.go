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

// order drops the changes that must wait. For each principal, permissions are taken away first. Then
// its password changes, and then it gains permissions.
func (r *reconciler) order(acls []aclSetting) {
	var narrowing, missing []observe.ACL // what takes permissions away, or would if the replica owned it
	lasting := map[observe.ACL]bool{}    // the resource patterns with an ACL that stays
	for _, s := range acls {
		switch a := s.Item(); {
		case s.Equal:
			lasting[patternOf(a)] = true
		case !widens(s):
			narrowing = append(narrowing, a)
		}
		if s.Target == nil {
			missing = append(missing, s.Item())
		}
	}
	// With AllowIfNoACL, a resource's first ACL closes it to everyone, and the removal of its last opens it.
	affectsAll := func(s aclSetting) bool { return r.Replica.AllowIfNoACL && !lasting[patternOf(s.Item())] }
	due := slices.Clone(r.ACLs)
	r.ACLs = slices.DeleteFunc(r.ACLs, func(s aclSetting) bool {
		a, mayOpen := s.Item(), s.Source == nil && affectsAll(s)
		opens := mayOpen && slices.ContainsFunc(missing, func(b observe.ACL) bool { return shareResources(a, b) })
		// An added ALLOW needs the source's DENYs. A DENY also holds back the ALLOWs that the source lacks.
		overtakes := widens(s) && slices.ContainsFunc(narrowing, func(b observe.ACL) bool {
			return (a.Denies() || b.Denies()) && shareResources(a, b) && sharePrincipals(a.Principal, b.Principal)
		})
		oldPassword := slices.ContainsFunc(r.Users, func(u userSetting) bool { return u.Target != nil && (mayOpen || widens(s) && covers(a, u)) })
		return opens || overtakes || oldPassword
	})
	var users []userSetting
	for _, u := range r.Users {
		if slices.ContainsFunc(due, func(s aclSetting) bool { return s.Source != nil && affectsAll(s) || !widens(s) && covers(s.Item(), u) }) {
			u.Source = nil // the new password waits, but the old one ends now
		}
		if u.Source != nil || u.Target != nil {
			users = append(users, u)
		}
	}
	r.Users = users
}

// widens reports whether a change adds an ALLOW or removes a DENY.
func widens(s aclSetting) bool { return s.Item().Denies() == (s.Source == nil) }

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
