package observe

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// shown has a line for each setting, in order: + if only the source has it, - if only the target, = if it is equal, and ~ if not.
func shown[T Item](c Comparison[T]) (lines []string) {
	for _, s := range c.Pairs {
		mark := "~ "
		switch {
		case s.Target == nil:
			mark = "+ "
		case s.Source == nil:
			mark = "- "
		case s.Equal:
			mark = "= "
		}
		lines = append(lines, mark+s.Either().Key())
	}
	slices.Sort(lines)
	return lines
}

// configured takes configs as "name=value". Those that begin with * are overrides.
func configured(configs ...string) cluster.Description {
	d := cluster.Description{Effective: cluster.Configs{}, Overrides: cluster.Configs{}}
	for _, config := range configs {
		config, overrides := strings.CutPrefix(config, "*")
		name, value, _ := strings.Cut(config, "=")
		d.Effective[name] = value
		if overrides {
			d.Overrides[name] = value
		}
	}
	return d
}

func mayRead(resource kmsg.ACLResourceType, name string) ACL {
	return ACL{resource, name, kmsg.ACLResourcePatternTypeLiteral, "User:a", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow}
}

func topicACL(name string) ACL { return mayRead(kmsg.ACLResourceTypeTopic, name) }

func quotaOf(user string, value float64) Quota {
	return Quota{kadm.ClientQuotaEntity{{Type: "client-id"}, {Type: "user", Name: &user}}, "rate", value}
}

type credentials = map[int8]security.ScramCredential

func password(key string) credentials {
	return credentials{security.ScramSHA256: {StoredKey: []byte(key)}}
}

// userStore is that of a replica.
type userStore struct {
	security.ScramCredentials
	users mirror.Users
	err   error
}

func (s userStore) ScramCredential(user string, mechanism int8) (security.ScramCredential, bool) {
	return s.users[user][mechanism], true
}

func (s userStore) ScramUsers(context.Context) (all []security.ScramUser, _ error) {
	for name := range s.users {
		all = append(all, security.ScramUser{Name: name, Iterations: map[int8]int32{security.ScramSHA256: 0}})
	}
	return all, s.err
}

// furnished has one setting of each kind.
func furnished() *fakeBroker {
	return &fakeBroker{
		acls: []ACL{topicACL("a")}, quotas: []Quota{quotaOf("a", 1)}, users: mirror.Users{"a": password("")}, groups: []string{"g"},
		configs: map[string]cluster.Description{"": configured("log.retention.ms=1"), "g": configured("*share.isolation.level=x")},
	}
}

var asReplica = pair.Options{Gateway: &pair.Gateway{}}

func settingsOf(t *testing.T, o *Observer) Settings {
	t.Helper()
	s, err := o.CompareSettings(t.Context(), o.pair.ScopeOfOptions(), true)
	require.NoError(t, err)
	return s
}

// certainties are by the listing that each needs.
func certainties(s Settings) map[listing]Certainty {
	return map[listing]Certainty{
		listACLs: s.ACLs.Certainty, listQuotas: s.Quotas.Certainty, listUsers: s.Users.Certainty, listDefaults: s.TopicDefaults.Certainty,
		listGroups: s.GroupConfigs.Certainty, listGroupConfigs: s.GroupConfigs.Certainty,
	}
}

// The state of every release has these keys.
func TestItems(t *testing.T) {
	both := credentials{security.ScramSHA256: {StoredKey: []byte("x")}, security.ScramSHA512: {StoredKey: []byte("y"), Fixed: true}}
	for _, c := range []struct {
		item               Item
		key, content, text string
	}{
		{topicACL("a"), `acl 2 3 "a" "User:a" "*" 3 3`, "", "ALLOW User:a from * to READ LITERAL TOPIC a"},
		{quotaOf("a", 1e6), `quota rate client-id user="a"`, "1e+06", "rate=1000000 of {client-id=<default>, user=a}"},
		{User{"a", both}, "user a", "x y ", "the user a"},
		{Config{Topic: "t", Name: "n", Value: "v"}, "config n t", "=v", "n=v of the topic t"},
		{Config{Group: "g", Name: "n", Value: "v"}, "group n g", "=v", "n=v of the group g"},
		{Config{Name: "n"}, "default n", "=", "the topic default n="},
		{TopicShape{Name: "t", PartitionCount: 3}, "t", "3", "the topic t"},
		{Commit{GroupPartition: GroupPartition{"g", cluster.Partition{Topic: "t", Index: 1}}, Offset: 7}, "t/1 g", "7", "the commit of the group g for t"},
	} {
		require.Equal(t, []string{c.key, c.content, c.text}, []string{c.item.Key(), c.item.Content(), c.item.String()})
	}
	require.True(t, User{"a", both}.InUsersFile())
	require.False(t, User{"a", password("x")}.InUsersFile())
	require.False(t, topicACL("a").Denies())
	require.True(t, ACL{Permission: kmsg.ACLPermissionTypeDeny}.Denies())
}

// interruptAt is for fakeBroker.garbles.
func interruptAt(at listing, interrupt func()) func(listing) bool {
	return func(l listing) bool {
		if l == at {
			interrupt()
		}
		return l == at
	}
}

func TestFailedListingIsUnknown(t *testing.T) {
	for failing := range certainties(Settings{}) {
		for side := range 2 {
			for fault, want := range map[string]string{"denied": "missing permission", "garbled": "response did not contain enough data", "interrupted": ""} {
				t.Run(fmt.Sprint(failing, side, fault), func(t *testing.T) {
					ctx, interrupt := context.WithCancel(t.Context())
					defer interrupt()
					sides := []*fakeBroker{furnished(), furnished()}
					switch fault {
					case "denied":
						sides[side].refusals = map[listing]*kerr.Error{failing: kerr.ClusterAuthorizationFailed}
					case "garbled":
						sides[side].garbles = func(l listing) bool { return l == failing }
					default:
						sides[side].garbles = interruptAt(failing, interrupt)
					}
					s, err := observerOf(t, sides[0], sides[1], asReplica).CompareSettings(ctx, pair.Scope{}, true)
					if fault == "interrupted" {
						require.Error(t, err)
						return
					}
					require.NoError(t, err)
					failed := certainties(s)[failing]
					require.False(t, failed.Known())
					require.ErrorContains(t, failed.Err, want)
					for name, c := range certainties(s) {
						require.True(t, c.Present() || c.Err == failed.Err, name)
					}
				})
			}
		}
	}
}

func TestTimeoutEndsTheComparison(t *testing.T) {
	for failing := range certainties(Settings{}) {
		source := furnished()
		source.drops = failing
		_, err := observerOf(t, source, furnished(), pair.Options{Timeout: time.Nanosecond}).CompareSettings(t.Context(), pair.Scope{}, true)
		require.ErrorAs(t, err, new(*cluster.TimeoutError), failing)
	}
}

// Another cluster at the source's address lacks everything, which a replica would then remove.
func TestOnlyTheSourceProvesARemoval(t *testing.T) {
	for _, options := range []pair.Options{asReplica, {}} {
		o := observerOf(t, furnished(), furnished(), options)
		o.pair.StateLog.State.Claim.SourceClusterID = "another"
		for name, c := range certainties(settingsOf(t, o)) {
			require.Equal(t, options.Gateway == nil, c.Known(), name)
		}
	}
}

func TestSourceWithoutAnAPIProvesNoRemoval(t *testing.T) {
	for _, groups := range []int16{-1, 0} {
		old := furnished()
		old.versions = map[kmsg.Key]int16{kmsg.DescribeACLs: -1, kmsg.DescribeClientQuotas: -1, kmsg.DescribeUserSCRAMCredentials: -1, kmsg.ListConfigResources: groups}
		s := settingsOf(t, observerOf(t, old, furnished(), asReplica))
		for name, c := range certainties(s) {
			require.True(t, c.Present(), name)
		}
		require.Equal(t, []bool{false, false, false, false, true},
			[]bool{s.ACLs.Value.SourceListed, s.Quotas.Value.SourceListed, s.Users.Value.SourceListed, s.GroupConfigs.Value.SourceListed, s.TopicDefaults.Value.SourceListed})
		require.Equal(t, []string{"- " + topicACL("a").Key(), "- " + quotaOf("a", 1).Key(), "- user a", "- group share.isolation.level g"},
			slices.Concat(shown(s.ACLs.Value.Comparison), shown(s.Quotas.Value.Comparison), shown(s.Users.Value.Comparison), shown(s.GroupConfigs.Value)))
		require.Empty(t, s.ACLs.Value.OnlyOnTarget)
		require.Zero(t, s.Quotas.Value.OnlyOnTargetCount)
		require.Equal(t, "it does not list its users", s.Users.Value.WhyNoCredentials)

		s = settingsOf(t, observerOf(t, furnished(), old, asReplica))
		require.Equal(t, ACLDifference{UnenforcedCount: 1}, s.ACLs.Value)
		require.False(t, s.Quotas.Known())
		require.True(t, s.GroupConfigs.Present())
		require.Equal(t, []string{"+ group share.isolation.level g"}, shown(s.GroupConfigs.Value))
	}
}

func TestOptionsLeaveSettingsOut(t *testing.T) {
	o := observerOf(t, furnished(), furnished(), pair.Options{SkipACLs: true, SkipQuotas: true})
	s, err := o.CompareSettings(t.Context(), pair.Scope{}, false)
	require.NoError(t, err)
	require.Equal(t, []Presence{Absent, Absent, Unknown, Unknown}, []Presence{s.ACLs.Presence, s.Quotas.Presence, s.Users.Presence, s.TopicDefaults.Presence})
}

func TestACLs(t *testing.T) {
	prefixed, group := topicACL("no"), mayRead(kmsg.ACLResourceTypeGroup, "no")
	prefixed.Pattern = kmsg.ACLResourcePatternTypePrefixed
	missing := []ACL{topicACL("new"), topicACL("*"), topicACL("ng"), prefixed, group}
	unselected := []ACL{topicACL("no"), mayRead(kmsg.ACLResourceTypeGroup, "ng")}
	source := &fakeBroker{acls: slices.Concat(missing, unselected, []ACL{topicACL("both")})}
	target := &fakeBroker{acls: []ACL{topicACL("z"), topicACL("both"), topicACL("y"), topicACL("not")}}
	selection := pair.Selection{TopicPatterns: []string{"n*", "both", "y", "z"}, ExcludeTopics: []string{"no*"}, ExcludeGroups: []string{"ng"}}
	d := settingsOf(t, observerOf(t, source, target, pair.Options{Selection: selection})).ACLs.Value
	require.True(t, d.SourceListed)
	require.Equal(t, missing, d.MissingOnTarget)
	require.Equal(t, []string{topicACL("y").String(), topicACL("z").String()}, d.DescribeOnlyOnTarget())
	require.Contains(t, shown(d.Comparison), "= "+topicACL("both").Key())
}

// A migration needs no permission on the target for what the source does not use.
func TestTargetMayRefuseWhatNeedsNoCopy(t *testing.T) {
	refusing := &fakeBroker{refusals: map[listing]*kerr.Error{listACLs: kerr.ClusterAuthorizationFailed, listQuotas: kerr.ClusterAuthorizationFailed}}
	open := &fakeBroker{refusals: map[listing]*kerr.Error{listACLs: kerr.SecurityDisabled}}
	translated := pair.Options{Offsets: pair.Translated}
	for name, c := range map[string]struct {
		source  *fakeBroker
		options pair.Options
		known   bool
	}{
		"no authorizer":      {open, pair.Options{}, true},
		"no ACLs":            {&fakeBroker{}, translated, true},
		"ACLs":               {furnished(), translated, false},
		"no ACLs of mirrors": {&fakeBroker{}, pair.Options{}, false},
	} {
		s := settingsOf(t, observerOf(t, c.source, refusing, c.options))
		require.Equal(t, c.known, s.ACLs.Known(), name)
		require.Equal(t, c.source.quotas == nil, s.Quotas.Known(), name)
		require.False(t, s.Quotas.Value.SourceListed, name)
	}

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	interrupting := &fakeBroker{garbles: interruptAt(listQuotas, interrupt)}
	_, err := observerOf(t, &fakeBroker{}, interrupting, translated).CompareQuotas(ctx)
	require.Error(t, err)
}

func TestQuotas(t *testing.T) {
	reordered := quotaOf("equal", 1)
	slices.Reverse(reordered.Entity)
	source := &fakeBroker{quotas: []Quota{quotaOf("equal", 1), quotaOf("changed", 2), quotaOf("new", 3)}}
	target := &fakeBroker{quotas: []Quota{reordered, quotaOf("changed", 1), quotaOf("extra", 1)}}
	d := settingsOf(t, observerOf(t, source, target, asReplica)).Quotas.Value
	require.True(t, d.SourceListed)
	require.Equal(t, []kadm.AlterClientQuotaEntry{
		{Entity: quotaOf("changed", 0).Entity, Ops: []kadm.AlterClientQuotaOp{{Key: "rate", Value: 2}}},
		{Entity: quotaOf("new", 0).Entity, Ops: []kadm.AlterClientQuotaOp{{Key: "rate", Value: 3}}},
	}, d.MissingOnTarget)
	require.Equal(t, 1, d.OnlyOnTargetCount)
}

func TestUsers(t *testing.T) {
	from := mirror.Users{"equal": password("1"), "changed": password("2"), "new": password("3"), "other": {security.ScramSHA512: {}}}
	to := mirror.Users{"equal": {security.ScramSHA256: {StoredKey: []byte("1"), Fixed: true}}, "changed": password("1"), "other": password(""), "extra": password("1")}
	revealing := &mirror.Export{Users: from, SuperUsers: []string{"User:root"}}
	withStore := pair.Options{Gateway: &pair.Gateway{Users: userStore{users: to}}}
	for _, c := range []struct {
		export   *mirror.Export
		options  pair.Options
		withheld string
	}{
		{revealing, withStore, ""},
		{&mirror.Export{Refusal: "it is denied"}, withStore, "it is denied"},
		{nil, withStore, "only a current gateway does"},
		{revealing, asReplica, "only a replica inside a gateway with a user store asks for them"},
	} {
		source, target := &fakeBroker{users: from, export: c.export}, &fakeBroker{users: to}
		users := settingsOf(t, observerOf(t, source, target, c.options)).Users.Value
		require.Equal(t, c.options.Gateway.Users != nil, source.askedForExport.Load())
		require.False(t, target.askedForExport.Load())
		require.True(t, users.SourceListed)
		require.Equal(t, c.withheld, users.WhyNoCredentials)
		if c.withheld != "" {
			require.Equal(t, []string{"+ user new", "- user extra", "= user changed", "= user equal", "~ user other"}, shown(users.Comparison))
			continue
		}
		require.Equal(t, []string{"+ user new", "- user extra", "= user equal", "~ user changed", "~ user other"}, shown(users.Comparison))
		require.Equal(t, revealing.SuperUsers, users.SourceSuperUsers)
	}

	denied := &fakeBroker{export: revealing, refusals: map[listing]*kerr.Error{listUsers: kerr.ClusterAuthorizationFailed}}
	require.False(t, settingsOf(t, observerOf(t, denied, &fakeBroker{}, withStore)).Users.Known())
	for refused := range from {
		require.False(t, settingsOf(t, observerOf(t, &fakeBroker{users: from, refusedUser: refused}, &fakeBroker{}, asReplica)).Users.Known())
	}
	failing := pair.Options{Gateway: &pair.Gateway{Users: userStore{err: errRead}}}
	require.ErrorIs(t, settingsOf(t, observerOf(t, &fakeBroker{}, &fakeBroker{}, failing)).Users.Err, errRead)
}

func TestDefaultsAndGroupConfigs(t *testing.T) {
	source := &fakeBroker{groups: []string{"g", "unselected"}, configs: map[string]cluster.Description{
		"":           configured("log.retention.ms=1", "log.retention.bytes=1", "min.insync.replicas=2", "num.io.threads=8"),
		"g":          configured("*a=1", "b=1"),
		"unselected": configured("*a=1"),
	}}
	target := &fakeBroker{groups: []string{"h"}, configs: map[string]cluster.Description{
		"":  configured("log.retention.ms=1", "log.retention.bytes=2"),
		"h": configured("*a=1"),
	}}
	s := settingsOf(t, observerOf(t, source, target, pair.Options{Selection: pair.Selection{ExcludeGroups: []string{"unselected"}}}))
	require.Equal(t, []string{"= default log.retention.ms", "~ default log.retention.bytes"}, shown(s.TopicDefaults.Value))
	require.Equal(t, []string{"+ group a g", "- group a h"}, shown(s.GroupConfigs.Value))
	require.True(t, s.GroupConfigs.Value.SourceListed)
}
