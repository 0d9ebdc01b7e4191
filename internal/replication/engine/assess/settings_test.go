package assess

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// accessModel is one side's ACLs, and its users with their passwords.
type accessModel struct {
	acls      map[observe.ACL]bool
	passwords map[string]int32
}

func randomAccess(random *rand.Rand) accessModel {
	m := accessModel{map[observe.ACL]bool{}, map[string]int32{}}
	for range random.IntN(6) {
		a := observe.ACL{
			Resource: kmsg.ACLResourceTypeTopic, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: []string{"*", "a", "ab", "b"}[random.IntN(4)],
			Principal: []string{"User:*", "User:x", "User:y"}[random.IntN(3)], Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow,
		}
		if a.Name != "*" && random.IntN(2) == 0 {
			a.Pattern = kmsg.ACLResourcePatternTypePrefixed
		}
		if random.IntN(3) == 0 {
			a.Permission = kmsg.ACLPermissionTypeDeny
		}
		m.acls[a] = true
	}
	for _, user := range []string{"x", "y"} {
		if password := random.Int32N(3); password > 0 {
			m.passwords[user] = password
		}
	}
	return m
}

// allows is Kafka's authorizer.
func (m accessModel) allows(user, topic string, ifNoACL bool) bool {
	var guarded, allowed, denied bool
	for a := range m.acls {
		if a.Name == "*" || a.Name == topic || a.Pattern == kmsg.ACLResourcePatternTypePrefixed && strings.HasPrefix(topic, a.Name) {
			applies := a.Principal == "User:*" || a.Principal == "User:"+user
			guarded, allowed, denied = true, allowed || applies && !a.Denies(), denied || applies && a.Denies()
		}
	}
	return allowed && !denied || !guarded && ifNoACL
}

func userWith(name string, password int32) observe.User {
	return observe.User{Name: name, Credentials: map[int8]security.ScramCredential{security.ScramSHA256: {Iterations: password}}}
}

func passwordOf(u observe.User) int32 { return u.Credentials[security.ScramSHA256].Iterations }

func comparedUsers(source, target []observe.User) observe.Comparison[observe.User] {
	return observe.Compare(source, target, true, func(a, b observe.User) bool { return passwordOf(a) == passwordOf(b) })
}

func (m accessModel) items() (acls []observe.ACL, users []observe.User) {
	for _, name := range slices.Sorted(maps.Keys(m.passwords)) {
		users = append(users, userWith(name, m.passwords[name]))
	}
	return slices.SortedFunc(maps.Keys(m.acls), func(a, b observe.ACL) int { return strings.Compare(a.Key(), b.Key()) }), users
}

// steps returns a function for each change.
func (m accessModel) steps(c Changes) (steps []func()) {
	for _, s := range c.ACLs {
		steps = append(steps, func() {
			if m.acls[s.Either()] = true; s.Source == nil {
				delete(m.acls, s.Either())
			}
		})
	}
	for _, s := range c.Users {
		steps = append(steps, func() {
			if m.passwords[s.Either().Name] = passwordOf(s.Either()); s.Source == nil {
				delete(m.passwords, s.Either().Name)
			}
		})
	}
	return steps
}

// Changes are made in any order, and in odd seeds some fail. In every fourth, some ACLs are local.
func TestNoStateAllowsWhatBothSidesDenied(t *testing.T) {
	for seed := range uint64(3000) {
		random := rand.New(rand.NewPCG(seed, 1))
		source, old := randomAccess(random), randomAccess(random)
		now := accessModel{maps.Clone(old.acls), maps.Clone(old.passwords)}
		rules := SettingRules{Gateway: &pair.Gateway{AllowIfNoACL: random.IntN(2) == 0}, State: &state.State{OwnedKeys: map[string]bool{"user x": true, "user y": true}}}
		var local []observe.ACL
		acls, _ := old.items()
		for _, a := range acls {
			if rules.State.OwnedKeys[a.Key()] = seed%4 != 0 || random.IntN(2) == 0; !rules.State.OwnedKeys[a.Key()] {
				local = append(local, a)
			}
		}
		check := func() {
			for _, user := range []string{"x", "y"} {
				for _, topic := range []string{"a", "ab", "abc", "b", "c"} {
					allows := func(m accessModel) bool {
						return m.allows(user, topic, rules.Gateway.AllowIfNoACL) && (len(local) > 0 || m.passwords[user] > 0 && m.passwords[user] == now.passwords[user])
					}
					if allows(now) && !allows(old) && !allows(source) {
						t.Fatalf("seed %d: %s may read %s\nold: %v\nnow: %v\nsource: %v", seed, user, topic, old, now, source)
					}
				}
			}
		}
		var c Changes
		for pass := 0; ; pass++ {
			sourceACLs, sourceUsers := source.items()
			targetACLs, targetUsers := now.items()
			c = Reconcile(observe.Settings{
				ACLs:  observe.PresentFact(observe.ACLDifference{Comparison: observe.Compare(sourceACLs, targetACLs, true, observe.Identical)}, time.Time{}),
				Users: observe.PresentFact(observe.UserComparison{Comparison: comparedUsers(sourceUsers, targetUsers)}, time.Time{}),
			}, rules)
			for _, key := range c.KeysToOwn {
				rules.State.OwnedKeys[key] = true
			}
			steps := now.steps(c)
			if len(steps) == 0 {
				break
			}
			require.True(t, seed%2 == 1 || pass < MaxPasses, "seed %d needs more passes", seed)
			for _, i := range random.Perm(len(steps)) {
				if seed%2 == 0 || random.IntN(2) == 0 {
					steps[i]()
					check()
				}
			}
		}
		for _, a := range local {
			require.True(t, now.acls[a], "seed %d: a local ACL is gone", seed)
		}
		equal := maps.Equal(now.acls, source.acls) && maps.Equal(now.passwords, source.passwords)
		require.True(t, equal || len(local) > 0, "seed %d\nnow: %v\nsource: %v", seed, now, source)
		require.Equal(t, equal, len(c.Differences) == 0, "seed %d", seed)
	}
}

func outcome(c Changes) string {
	var lines []string
	for _, key := range c.KeysToOwn {
		lines = append(lines, "own "+key)
	}
	for _, key := range c.KeysToDisown {
		lines = append(lines, "disown "+key)
	}
	for _, s := range c.Users {
		lines = append(lines, fmt.Sprint("set user: ", s.Source != nil))
	}
	for _, s := range c.Configs {
		lines = append(lines, fmt.Sprint("set config: ", s.Source != nil))
	}
	if len(c.Users)+len(c.Configs) == 0 {
		for _, p := range c.Differences {
			lines = append(lines, p.Message)
		}
	}
	return strings.Join(lines, "\n")
}

func TestWhichSettingsChange(t *testing.T) {
	const key, absent = "default log.retention.ms", ""
	for name, c := range map[string]struct {
		source, target                    string
		owned, unlisted, unknown, onlyAdd bool
		want                              string
	}{
		"new":                     {source: "1", want: "^own " + key + "\nset config: true$"},
		"equal":                   {source: "1", target: "1", want: "^own " + key + "$"},
		"changed":                 {source: "2", target: "1", owned: true, want: "^set config: true$"},
		"removed":                 {target: "1", owned: true, want: "^set config: false$"},
		"gone":                    {owned: true, want: "^disown " + key + "$"},
		"local":                   {target: "1", want: "^the target keeps .* it was not copied"},
		"local with other value":  {source: "2", target: "1", want: "^the topic default log.retention.ms=2 differs .* it was not copied"},
		"refused":                 {source: "bad", want: "^the target lacks .* it is refused: no$"},
		"not listed":              {target: "1", owned: true, unlisted: true, want: "does not prove a removal$"},
		"local and not listed":    {target: "1", unlisted: true, want: "^$"},
		"unknown":                 {target: "1", owned: true, unknown: true, want: "^some cannot be compared: denied$"},
		"gone or unknown":         {owned: true, unknown: true, want: "^some cannot be compared: denied$"},
		"removed, by migrate run": {target: "1", owned: true, onlyAdd: true, want: "^the target keeps .* only adds"},
		"equal, by migrate run":   {source: "1", target: "1", onlyAdd: true, want: "^$"},
	} {
		side := func(value string) []observe.Config {
			if value == absent {
				return nil
			}
			return []observe.Config{{Name: "log.retention.ms", Value: value}}
		}
		s := observe.Settings{TopicDefaults: observe.PresentFact(observe.Compare(side(c.source), side(c.target), !c.unlisted, observe.Identical), time.Time{})}
		if c.unknown {
			s.TopicDefaults.Certainty = observe.Certainty{Err: errors.New("denied")}
		}
		rules := SettingRules{State: &state.State{OwnedKeys: map[string]bool{}}, RefusedConfigs: map[observe.Config]error{side("bad")[0]: errors.New("no")}}
		if c.owned {
			rules.State.OwnedKeys[key] = true
		}
		if !c.onlyAdd {
			rules.Gateway = &pair.Gateway{}
		}
		require.Regexp(t, c.want, outcome(Reconcile(s, rules)), name)
	}
}

func TestWhichUsersChange(t *testing.T) {
	super := []string{"User:ops"}
	for name, c := range map[string]struct {
		source, target     int32 // passwords; 0: no user
		owned, inFile      bool
		withheld           string
		superThere, supers []string
		want               string
	}{
		"new":                           {source: 1, want: "^own user ops\nset user: true$"},
		"local and equal":               {source: 1, target: 1, want: "^$"},
		"local":                         {source: 2, target: 1, want: "^the user ops differs .* migrate adopt"},
		"only local":                    {target: 1, want: "^the target keeps .* migrate adopt"},
		"adopted":                       {source: 2, target: 1, owned: true, want: "^set user: true$"},
		"deleted":                       {target: 1, owned: true, want: "^set user: false$"},
		"in the file":                   {source: 2, target: 1, owned: true, inFile: true, want: "sasl.users_file"},
		"super user on both":            {source: 2, target: 1, owned: true, supers: super, superThere: super, want: "^set user: true$"},
		"replica's super user":          {source: 2, target: 1, owned: true, supers: super, want: "never changed$"},
		"replica's super user, new":     {source: 2, supers: super, want: "^the target lacks .* never changed$"},
		"replica's super user, deleted": {target: 1, owned: true, supers: super, want: "never changed$"},
		"withheld":                      {source: 1, withheld: "no", want: "^the target lacks .* does not reveal credentials: no$"},
		"withheld after the copy":       {source: 1, target: 1, owned: true, withheld: "no", want: "^the passwords of copied users may be out of date"},
		"withheld and deleted":          {target: 1, owned: true, withheld: "no", want: "^set user: false$"},
	} {
		var source, target []observe.User
		if c.source > 0 {
			source = append(source, userWith("ops", c.source))
		}
		if c.target > 0 {
			target = append(target, observe.User{Name: "ops", Credentials: map[int8]security.ScramCredential{security.ScramSHA256: {Iterations: c.target, Fixed: c.inFile}}})
		}
		users := observe.UserComparison{Comparison: comparedUsers(source, target), WhyNoCredentials: c.withheld, SourceSuperUsers: c.superThere}
		rules := SettingRules{Gateway: &pair.Gateway{SuperUsers: c.supers}, State: &state.State{OwnedKeys: map[string]bool{"user ops": c.owned}}}
		require.Regexp(t, c.want, outcome(Reconcile(observe.Settings{Users: observe.PresentFact(users, time.Time{})}, rules)), name)
	}
}
