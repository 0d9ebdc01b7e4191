package assess

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// follower is a run that stores what Reconcile tells it to. It has a mirror of the topic t.
type follower struct {
	SettingRules
	t   *testing.T
	log *state.Log
}

func newFollower(t *testing.T, replica bool) *follower {
	f := &follower{t: t, log: new(state.Log)}
	f.State = &f.log.State
	if replica {
		f.Gateway = &pair.Gateway{}
	}
	f.store(&state.Adopt{Topic: "t"})
	return f
}

func (f *follower) store(entries ...state.Entry) {
	require.NoError(f.t, f.log.AppendDerived(f.t.Context(), entries...))
}

func changesOf[T observe.Item](settings []observe.ItemPair[T]) (lines []string) {
	for _, s := range settings {
		lines = append(lines, map[bool]string{true: "set ", false: "remove "}[s.Source != nil]+s.Either().String())
	}
	return lines
}

// expect matches the changes or, without any, the differences.
func (f *follower) expect(s observe.Settings, pattern string) Changes {
	f.t.Helper()
	c := Reconcile(s, f.SettingRules)
	f.store(slices.Concat(state.OwnershipEntries(c.KeysToOwn, true), state.OwnershipEntries(c.KeysToDisown, false), c.NoteEntries)...)
	lines := slices.Concat(changesOf(c.ACLs), changesOf(c.Quotas), changesOf(c.Users), changesOf(c.Configs))
	if len(lines) == 0 {
		for _, p := range c.Differences {
			lines = append(lines, fmt.Sprint(p.Severity, ": ", p.Message))
		}
	}
	require.Regexp(f.t, "^"+pattern+"$", strings.Join(lines, "\n"))
	return c
}

func compared[T observe.Item](source, target []T) observe.Fact[observe.Comparison[T]] {
	return observe.PresentFact(observe.Compare(source, target, true, func(a, b T) bool { return a.Content() == b.Content() }), time.Time{})
}

// configValues compares one config. An empty value leaves it out.
func configValues(like observe.Config, source, target string) observe.Fact[observe.Comparison[observe.Config]] {
	side := func(value string) []observe.Config {
		like.Value = value
		return map[bool][]observe.Config{true: {like}}[value != ""]
	}
	return compared(side(source), side(target))
}

func defaults(name, source, target string) observe.Settings {
	return observe.Settings{TopicDefaults: configValues(observe.Config{Name: name}, source, target)}
}

func groupConfigs(source, target string) observe.Settings {
	return observe.Settings{GroupConfigs: configValues(observe.Config{Group: "g", Name: "n"}, source, target)}
}

// overrides has the mirror's retention.ms. With longer, the target keeps more than the source.
func overrides(source, target string, longer bool) observe.Settings {
	shape := []observe.TopicShape{{Name: "t", ConfigsKnown: true}}
	return observe.Settings{
		Topics:       compared(shape, shape),
		TopicConfigs: configValues(observe.Config{Topic: "t", Name: "retention.ms", TargetKeepsLonger: longer}, source, target),
	}
}

func quotas(source, target []observe.Quota) observe.Settings {
	return observe.Settings{Quotas: observe.PresentFact(observe.QuotaDifference{Comparison: compared(source, target).Value}, time.Time{})}
}

const (
	keepsLonger = "warning: .* keeps records for longer.*"
	notCopied   = "warning: .* it was not copied.*"
	wasChanged  = "warning: .* it was changed on the target.*"
)

func TestOnlyCopiedValuesAreRemoved(t *testing.T) {
	// Each step has the source's value and the target's. The source then removes the config.
	for name, c := range map[string]struct {
		steps        [][2]string
		target, want string
	}{
		"a copy":                         {[][2]string{{"1", ""}}, "1", "remove .*"},
		"an equal one":                   {[][2]string{{"1", "1"}}, "1", "remove .*"},
		"an edit":                        {[][2]string{{"1", "1"}}, "2", wasChanged},
		"an interrupted change":          {[][2]string{{"1", "1"}, {"2", "1"}}, "1", "remove .*"},
		"a completed change":             {[][2]string{{"1", "1"}, {"2", "1"}}, "2", "remove .*"},
		"an edit back to the old value":  {[][2]string{{"1", "1"}, {"2", "1"}, {"2", "2"}}, "1", wasChanged},
		"an edit that was not undone":    {[][2]string{{"1", "1"}, {"2", "3"}}, "3", wasChanged},
		"an edit that was undone":        {[][2]string{{"1", "1"}, {"2", "3"}}, "2", "remove .*"},
		"an edit after a failed removal": {[][2]string{{"1", "1"}, {"2", "1"}, {"", "2"}}, "1", wasChanged},
		"a new one after the removal":    {[][2]string{{"1", "1"}, {"", ""}}, "1", notCopied},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFollower(t, true)
			for _, step := range c.steps {
				f.expect(groupConfigs(step[0], step[1]), ".*")
			}
			f.expect(groupConfigs("", c.target), c.want)
		})
	}
}

func TestOwnershipEndsOnlyWithProof(t *testing.T) {
	f := newFollower(t, true)
	f.expect(groupConfigs("1", "1"), "")
	unlisted := groupConfigs("", "")
	unlisted.GroupConfigs.Value.SourceListed = false
	for _, s := range []observe.Settings{unlisted, defaults("n", "", ""), {Topics: compared[observe.TopicShape](nil, nil)}} {
		require.Empty(t, f.expect(s, "").KeysToDisown)
	}
	f.expect(overrides("1", "1", false), "")
	f.Gateway = nil
	require.Empty(t, f.expect(groupConfigs("", ""), "").KeysToDisown, "it is the replica's")
	require.Len(t, f.expect(overrides("", "", false), "").KeysToDisown, 1)
}

func TestLongerRetentionStays(t *testing.T) {
	const retention = "log.retention.ms"
	f := newFollower(t, true)
	f.expect(defaults(retention, "5", "5"), "")
	f.expect(defaults(retention, "5", "9"), keepsLonger)
	f.expect(defaults(retention, "5", "1"), "set .*")
	f.expect(defaults(retention, "4", "5"), "set .*")

	f = newFollower(t, false)
	f.expect(overrides("5", "9", true), keepsLonger)
	f.expect(overrides("5", "5", false), "")
	f.expect(overrides("5", "9", true), keepsLonger)
	f.expect(overrides("5", "1", false), "set .*")
	f.expect(overrides("4", "5", true), "set .*")

	// An override must not shorten a default that the target has of its own.
	for _, c := range []struct {
		name, source string
		longer, set  bool
	}{{retention, "", true, false}, {retention, "", false, true}, {retention, "9", true, true}, {"log.segment.bytes", "", true, true}} {
		s := overrides("5", "", c.longer)
		s.TopicDefaults = defaults(c.name, c.source, "9").TopicDefaults
		require.Equal(t, c.set, len(newFollower(t, true).expect(s, "(?s).*").Configs) == 1, c)
	}
}

func TestOverridesOfAMirror(t *testing.T) {
	t.Run("wait for the defaults", func(t *testing.T) {
		s := overrides("5", "", false)
		s.TopicDefaults = defaults("n", "1", "").TopicDefaults
		newFollower(t, true).expect(s, "set the topic default n=1")
	})
	t.Run("are all copies until they have been compared", func(t *testing.T) {
		f := newFollower(t, false)
		unknown, unread := overrides("", "", false), overrides("", "", false)
		unknown.TopicConfigs.Presence = observe.Unknown
		unread.Topics = compared([]observe.TopicShape{{Name: "t"}}, []observe.TopicShape{{Name: "t"}, {Name: "local"}})
		f.expect(unknown, "")
		f.expect(unread, "")
		f.expect(overrides("", "1", false), "remove retention.ms=1 of the topic t")
		f.expect(overrides("", "", false), "")
		f.expect(overrides("", "1", false), notCopied)
	})
	t.Run("owe nothing to a deleted mirror of the same name", func(t *testing.T) {
		f := newFollower(t, true)
		f.expect(overrides("1", "1", false), "")
		f.store(&state.Adopt{Topic: "t"})
		f.expect(overrides("3", "2", false), "set .*")
		f.expect(overrides("", "2", false), "remove .*")
		f.store(&state.Adopt{Topic: "t"})
		f.expect(overrides("", "4", false), "remove .*")
		f.store(&state.Adopt{Topic: "t"})
		f.expect(overrides("", "9", true), keepsLonger)
	})
	t.Run("can be removed although they are refused", func(t *testing.T) {
		f := newFollower(t, false)
		f.RefusedConfigs = map[observe.Config]error{{Topic: "t", Name: "retention.ms", Value: "1"}: errors.New("no")}
		f.expect(overrides("", "1", false), "remove .*")
	})
}

func TestWhichTopicsDiffer(t *testing.T) {
	for _, c := range []struct {
		source, target int // partitions; 0: no topic
		replica        bool
		want           string
	}{
		{2, 2, true, ""},
		{2, 1, true, ""},
		{1, 2, false, "warning: the topic t differs on the target; it has 2 partitions there, not 1.*"},
		{0, 1, false, ""},
		{0, 1, true, notCopied},
	} {
		side := func(partitions int) []observe.TopicShape {
			return map[bool][]observe.TopicShape{true: {{Name: "t", PartitionCount: partitions}}}[partitions > 0]
		}
		require.Empty(t, newFollower(t, c.replica).expect(observe.Settings{Topics: compared(side(c.source), side(c.target))}, c.want).KeysToOwn)
	}
}

func TestChangesOfAccess(t *testing.T) {
	quota := []observe.Quota{{Name: "rate", Value: 1}}
	f := newFollower(t, true)
	f.expect(quotas(quota, nil), "set rate=1 .*")
	f.store(state.NoteEntry("", state.LostTailNote, "t/0"))
	f.expect(quotas(nil, quota), "error: .*"+AwaitsAcceptMessage)
	f.expect(groupConfigs("1", ""), "set .*")
	require.Empty(t, f.expect(access([]string{"+x a"}, []string{"+x a"}, nil, nil), "").NoteEntries, "an ACL has no value to remember")

	f = newFollower(t, false)
	f.expect(quotas(quota, nil), "")
	f.expect(quotas(nil, quota), "warning: .* only adds")
	f.expect(observe.Settings{ACLs: observe.PresentFact(observe.ACLDifference{UnenforcedCount: 1}, time.Time{})}, "warning: 1 are not copied.*")
}

func TestUsersThatCannotBeCompared(t *testing.T) {
	withheld := func(source, target map[string]int32) observe.Settings {
		s := access(nil, nil, source, target)
		s.Users.Value.WhyNoCredentials = "no"
		return s
	}
	x := map[string]int32{"x": 1}
	f := newFollower(t, true)
	f.expect(withheld(x, x), "")
	f.store(state.OwnershipEntries([]string{"user x"}, true)...)
	f.expect(withheld(x, nil), "warning: the target lacks the user x; set its password.*")
	f.expect(observe.Settings{Users: observe.Fact[observe.UserComparison]{Certainty: observe.Certainty{Err: errors.New("denied")}}},
		"warning: they cannot be compared: denied")
	f.Gateway = nil
	f.expect(withheld(x, x), "")
	f.expect(access(nil, nil, x, nil), "warning: .* only adds")
}

func TestAdoptedUserStaysIfItsPasswordChangesOnTheTarget(t *testing.T) {
	with := func(key string) []observe.User {
		return []observe.User{{Name: "x", Credentials: map[int8]security.ScramCredential{security.ScramSHA256: {StoredKey: []byte(key)}}}}
	}
	users := func(source, target []observe.User) observe.Settings {
		return observe.Settings{Users: observe.PresentFact(observe.UserComparison{Comparison: compared(source, target).Value}, time.Time{})}
	}
	f := newFollower(t, true)
	f.store(state.OwnershipEntries([]string{"user x"}, true)...)
	f.expect(users(with("1"), with("1")), "")
	f.expect(users(nil, with("2")), wasChanged)
}

func TestWhichCommitsDiffer(t *testing.T) {
	const none, waits = -1, AwaitsAcceptMessage
	for name, c := range map[string]struct {
		source, target       int64
		local, removes, lost bool
		want                 string
	}{
		"new":                                {source: 1, target: none, removes: true, lost: true},
		"equal":                              {source: 1, target: 1, removes: true, lost: true},
		"behind":                             {source: 2, target: 1, removes: true, lost: true},
		"moved back":                         {source: 1, target: 2, removes: true},
		"moved back after a lost tail":       {source: 1, target: 2, lost: true, want: waits},
		"ahead, because it is in use":        {source: 1, target: 2, local: true, lost: true},
		"deleted":                            {source: none, target: 1, removes: true, want: "has yet to be made"},
		"deleted after a lost tail":          {source: none, target: 1, removes: true, lost: true, want: waits},
		"deleted, with a run that only adds": {source: none, target: 1, want: "only adds"},
		"local":                              {source: none, target: 1, local: true, removes: true, want: "it was not copied"},
		"local, in a migration":              {source: none, target: 1, local: true},
	} {
		f := newFollower(t, false)
		if c.lost {
			f.store(state.NoteEntry("", state.LostTailNote, "t/0"))
		}
		s := &observe.Snapshot{State: f.State, CommitComparison: compared(commitsAt(c.source, true), commitsAt(c.target, !c.local))}
		removals, differences := ReconcileCommits(s, c.removes)
		require.Equal(t, name == "deleted", len(removals) == 2, name)
		if c.want == "" {
			require.Empty(t, differences, name)
			continue
		}
		require.Len(t, differences, 1, "%s: the partitions share one", name)
		require.Contains(t, differences[0].Message, c.want, name)
	}
}

// commitsAt returns a group's commits in two partitions, unless the offset is negative.
func commitsAt(offset int64, copied bool) (commits []observe.Commit) {
	for index := int32(0); offset >= 0 && index < 2; index++ {
		at := observe.GroupPartition{Group: "g", Partition: cluster.Partition{Topic: "t", Index: index}}
		commits = append(commits, observe.Commit{GroupPartition: at, Offset: offset, CountsAsCopied: copied})
	}
	return commits
}

func TestDeletedCommitsPreventASwitchUntilTheyAreRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		run                    *Run
		ofReplica, kept, local bool
		unapproved, want       bool
	}{
		"a replica's run":         {run: &Run{RemovesCommits: true}, want: true},
		"the status of a replica": {ofReplica: true, want: true},
		"another run":             {run: &Run{}, ofReplica: true},
		"the status of that":      {},
		"a commit that stays":     {ofReplica: true, kept: true},
		"a local commit":          {ofReplica: true, local: true},
		"no switch":               {ofReplica: true, unapproved: true},
	} {
		s := &observe.Snapshot{State: new(state.State), CommitComparison: compared(nil, commitsAt(1, !c.local))}
		if c.kept {
			s.CommitComparison = compared(commitsAt(1, true), commitsAt(1, true))
		}
		if c.ofReplica {
			s.State.Claim = state.Claim{Host: "the gateway 1"}
		}
		a := &assessor{Input: Input{Snapshot: s, Run: c.run, ApprovesSwitch: !c.unapproved}}
		if c.run != nil {
			a.run = *c.run
		}
		a.checkCommits()
		require.Equal(t, c.want, HasErrors(FindingsOf(a.generalProblems)), name)
		require.Equal(t, !c.kept, len(a.generalProblems) > 0, name)
	}
}
