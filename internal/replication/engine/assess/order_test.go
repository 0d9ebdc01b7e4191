package assess

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// aclOf reads "+x a", which lets the user x read the topic a. A minus denies that, and "+x a group" is about a group.
func aclOf(text string) observe.ACL {
	words := strings.Fields(text[1:])
	a := observe.ACL{
		Resource: kmsg.ACLResourceTypeTopic, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: words[1],
		Principal: "User:" + words[0], Permission: kmsg.ACLPermissionTypeAllow,
	}
	if text[0] == '-' {
		a.Permission = kmsg.ACLPermissionTypeDeny
	}
	if len(words) > 2 {
		a.Resource = kmsg.ACLResourceTypeGroup
	}
	return a
}

// access compares the ACLs and the passwords of two sides.
func access(sourceACLs, targetACLs []string, sourceUsers, targetUsers map[string]int32) observe.Settings {
	items := func(texts []string, passwords map[string]int32) ([]observe.ACL, []observe.User) {
		m := accessModel{map[observe.ACL]bool{}, passwords}
		for _, text := range texts {
			m.acls[aclOf(text)] = true
		}
		return m.items()
	}
	fromACLs, fromUsers := items(sourceACLs, sourceUsers)
	toACLs, toUsers := items(targetACLs, targetUsers)
	return observe.Settings{
		ACLs:  observe.PresentFact(observe.ACLDifference{Comparison: observe.Compare(fromACLs, toACLs, true, observe.Identical)}, time.Time{}),
		Users: observe.PresentFact(observe.UserComparison{Comparison: comparedUsers(fromUsers, toUsers)}, time.Time{}),
	}
}

// If one change keeps failing, that must hold back no change that it cannot affect.
func TestUnrelatedChangesDoNotWait(t *testing.T) {
	type acls = []string
	for name, c := range map[string]struct {
		source, target            acls
		newPassword, allowIfNoACL bool // the password is that of x
	}{
		"a denial for another user":         {source: acls{"+x a", "-y a"}},
		"a denial for another topic":        {source: acls{"+x a", "-x b"}},
		"a denial for a group of that name": {source: acls{"+x a", "-x a group"}},
		"a topic's only ACL":                {source: acls{"+x a"}, target: acls{"+y a"}},
		"an ACL beside one that stays":      {source: acls{"+x a", "+z a"}, target: acls{"+y a", "+z a"}, allowIfNoACL: true},
		"a grant to another user":           {source: acls{"+y a"}, newPassword: true},
		"a revocation for another user":     {target: acls{"+y a"}, newPassword: true},
		"a grant beside an ACL that stays":  {source: acls{"+y a", "+z a"}, target: acls{"+z a"}, newPassword: true, allowIfNoACL: true},
	} {
		f, s := followAccess(t, c.source, c.target, c.newPassword)
		f.Gateway.AllowIfNoACL = c.allowIfNoACL
		changes := Reconcile(s, f.SettingRules)
		require.Len(t, changes.Differences, len(changes.ACLs)+len(changes.Users), name)
		require.False(t, slices.ContainsFunc(changes.Users, func(u userPair) bool { return u.Source == nil }), name)
	}
}

// followAccess returns a replica that owns all that it has, and the settings.
func followAccess(t *testing.T, source, target []string, newPassword bool) (*follower, observe.Settings) {
	f, passwords := newFollower(t, true), map[bool]int32{false: 1, true: 2}
	owned := []string{"user x"}
	for _, text := range target {
		owned = append(owned, aclOf(text).Key())
	}
	f.store(state.OwnershipEntries(owned, true)...)
	return f, access(source, target, map[string]int32{"x": passwords[newPassword]}, map[string]int32{"x": 1})
}

func TestOrderOfAPasswordAndItsPermissions(t *testing.T) {
	f, s := followAccess(t, nil, []string{"+x a"}, true)
	f.expect(s, "remove ALLOW User:x .*\nremove the user x")
	f, s = followAccess(t, []string{"+x a"}, nil, true)
	f.expect(s, "set the user x")
	f, s = followAccess(t, nil, []string{"+y a"}, true)
	f.Gateway.AllowIfNoACL = true // the removal opens the topic to x
	f.expect(s, "set the user x")
}
