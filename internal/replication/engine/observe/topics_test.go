package observe

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// mirrored returns a topic with one partition that is being copied.
func mirrored(name string, configs ...string) *Topic {
	t := &Topic{
		Name: name, Stored: &state.Topic{}, MirrorSource: "m", ActualMirrorSource: PresentFact("m", time.Time{}),
		Source: PresentFact(cluster.Topic{}, time.Time{}), SourceConfigs: PresentFact(configured(configs...), time.Time{}),
	}
	t.AddPartition()
	return t
}

func TestWhichTopicsAreMirrored(t *testing.T) {
	require.True(t, mirrored("t").IsLiveMirror())
	for name, change := range map[string]func(*Topic){
		"unknown on the source": func(t *Topic) { t.Source.Presence = Unknown },
		"unknown on the target": func(t *Topic) { t.ActualMirrorSource.Presence = Unknown },
		"no copy":               func(t *Topic) { t.Stored = nil },
		"recreated":             func(t *Topic) { t.Stored.SourceID = cluster.TopicID{1} },
		"promoted":              func(t *Topic) { t.Stored.Finished = true },
	} {
		topic := mirrored("t")
		change(topic)
		require.False(t, topic.IsLiveMirror(), name)
	}
}

func TestTopicsAndTheirConfigs(t *testing.T) {
	promoted, unread := mirrored("promoted", "*a=1"), mirrored("unread", "*a=1")
	promoted.Stored.Finished = true
	unread.SourceConfigs.Presence = Unknown
	s := &Snapshot{
		Scope:          pair.Scope{Selection: pair.Selection{ExcludeTopics: []string{"unselected"}}},
		Topics:         []*Topic{mirrored("equal", "*a=1"), mirrored("grown", "*a=1"), promoted, unread},
		TargetMetadata: cluster.Metadata{Topics: map[string]cluster.Topic{}},
	}
	for name, partitions := range map[string]int{"equal": 1, "grown": 2, "promoted": 2, "unread": 1, "local": 1, "unselected": 1, "vanished": 1} {
		s.TargetMetadata.Topics[name] = cluster.Topic{Name: name, Leaders: make([]int32, partitions)}
	}
	compare := func(ctx context.Context, target *fakeBroker) (found Settings, err error) {
		o := observerOf(t, &fakeBroker{}, target, asReplica)
		o.pair.StateLog.State.Topics = map[string]*state.Topic{"vanished": {}}
		err = o.CompareTopics(ctx, s, &found)
		return found, err
	}
	found, err := compare(t.Context(), &fakeBroker{configs: map[string]cluster.Description{"equal": configured("*a=1"), "grown": configured("*a=2", "*b=1")}})
	require.NoError(t, err)
	require.Equal(t, []string{"- local", "= equal", "= unread", "~ grown"}, shown(found.Topics.Value))
	require.Equal(t, []string{"- config b grown", "= config a equal", "~ config a grown"}, shown(found.TopicConfigs.Value))
	require.True(t, found.Topics.Value.SourceListed && found.TopicConfigs.Value.SourceListed && found.TopicConfigs.Present())

	found, err = compare(t.Context(), &fakeBroker{refusals: map[listing]*kerr.Error{listTopicConfigs: kerr.TopicAuthorizationFailed}})
	require.NoError(t, err)
	require.ErrorIs(t, found.TopicConfigs.Err, kerr.TopicAuthorizationFailed)

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err = compare(ctx, &fakeBroker{garbles: interruptAt(listTopicConfigs, interrupt)})
	require.Error(t, err)
}

func TestWhichOverridesAMirrorNeeds(t *testing.T) {
	for name, c := range map[string]struct {
		source, target string
		want           []string
	}{
		"an override":                  {"*a=1", "a=1", []string{"+ config a t"}},
		"an equal default":             {"a=1", "a=1", nil},
		"another default":              {"a=1", "a=2", []string{"+ config a t"}},
		"a default that was copied":    {"a=1", "*a=1", []string{"= config a t"}},
		"an override that was removed": {"a=1", "*a=2", []string{"- config a t"}},
		"a default of the source only": {"a=1", "b=1", nil},
		"those of one cluster":         {"*leader.replication.throttled.replicas=1", "*mirror.source=m", nil},
	} {
		wanted, present := configsOf(mirrored("t", c.source), configured(c.target))
		require.Equal(t, c.want, shown(Compare(wanted, present, true, sameValue)), name)
	}
	wanted, _ := configsOf(mirrored("t", "retention.ms=1"), configured("retention.ms=2"))
	require.Equal(t, []Config{{Topic: "t", MirrorSource: "m", Name: "retention.ms", Value: "1", TargetKeepsLonger: true}}, wanted)
}

func TestKeepsLonger(t *testing.T) {
	for c, want := range map[[3]string]bool{
		{"retention.ms", "2", "1"}: true, {"log.retention.bytes", "-1", "0"}: true,
		{"retention.ms", "1", "1"}: false, {"retention.ms", "0", "1"}: false, {"retention.ms", "1", "-1"}: false,
		{"retention.ms", "1", ""}: false, {"retention.ms", "99999999999999999999", "1"}: false, {"delete.retention.ms", "2", "1"}: false,
	} {
		require.Equal(t, want, KeepsLonger(c[0], c[1], c[2]), c)
	}
}

func committedAt(topic string, offset int64) cluster.GroupOffsets {
	return cluster.GroupOffsets{OffsetResponses: kadm.OffsetResponses{topic: {0: {Offset: kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1}}}}}
}

func TestCommitsOfBothSides(t *testing.T) {
	at := committedAt
	partly := at("t", 1)
	partly.Err = errRead
	read := groupOffsets{
		source: map[string]cluster.GroupOffsets{"equal": at("t", 0), "new": at("t", 1), "moved": at("t", 1), "other": at("unselected", 1), "unknown": partly},
		target: map[string]cluster.GroupOffsets{
			"equal": at("t", 0), "new": at("t", -1), "moved": at("t", 2), "other": {}, "unknown": {}, "deleted": at("t", 1), "share": at("t", 1),
		},
	}
	for _, same := range []bool{true, false} {
		topic := mirrored("t")
		s := &Snapshot{SameOffsets: same, Topics: []*Topic{topic}, GroupListing: PresentFact(GroupListing{}, time.Time{})}
		r := &groupRetriever{pair: &pair.Pair{}, source: &lister{}, target: &lister{}, sourceGroups: slices.Sorted(maps.Keys(read.source))}
		r.target.listedGroups = kadm.ListedGroups{"share": {ProtocolType: "share"}}
		r.unknownTimes.beginRound(time.Time{})
		require.NoError(t, r.add(t.Context(), s, read))
		require.Len(t, s.Groups, len(read.source))
		require.True(t, s.CommitComparison.Present() && s.CommitComparison.Value.SourceListed)
		if !same {
			require.Empty(t, s.CommitComparison.Value.Pairs)
			continue
		}
		require.Equal(t, []string{"+ t/0 new", "- t/0 deleted", "- t/0 share", "= t/0 equal", "~ t/0 moved"}, shown(s.CommitComparison.Value))
		for _, c := range s.CommitComparison.Value.Pairs {
			require.Equal(t, c.Either().Group == "share", c.Either().OfShareGroup)
			require.Equal(t, c.Target == nil, c.Either().CountsAsCopied, "no run has written the target's")
		}
	}
}

func TestWhichCommitsAreCopies(t *testing.T) {
	var stateFails atomic.Bool
	o := observerOf(t, &fakeBroker{}, &fakeBroker{garbles: func(listing) bool { return stateFails.Load() }}, asReplica)
	name, topic := cluster.Partition{Topic: "t"}, mirrored("t")
	require.NoError(t, o.pair.StateLog.AppendDerived(t.Context(), &state.Adopt{Topic: "t"}, &state.Begin{Partition: name},
		&state.Commit{Partition: name, Group: "g", Offset: 5, Confirmed: true}))
	topic.Stored = o.pair.State().Topics["t"]
	topic.Stored.Partitions[0].SetMirrorBounds(0, 9)
	topic.Partitions[0].TargetBounds = PresentFact(cluster.Bounds{}, time.Time{})
	s := &Snapshot{SameOffsets: true, Topics: []*Topic{topic}}
	o.groups.sourceGroups = []string{"g"}
	add := func(ctx context.Context, target int64) error {
		return o.groups.add(ctx, s, groupOffsets{
			source: map[string]cluster.GroupOffsets{"g": committedAt("t", 5)},
			target: map[string]cluster.GroupOffsets{"g": committedAt("t", target), "empty": {}},
		})
	}
	require.NoError(t, add(t.Context(), 5))
	require.True(t, s.CommitComparison.Value.Pairs[0].Target.CountsAsCopied)
	require.EqualValues(t, 5, s.Groups[0].Offsets[0].Translated)
	require.NotContains(t, o.groups.epochOfCopiedCommit, "empty")
	require.NoError(t, add(t.Context(), 3))
	require.False(t, s.CommitComparison.Value.Pairs[0].Target.CountsAsCopied, "the target has not restarted, so an operator has reset it")

	stateFails.Store(true)
	require.Error(t, add(t.Context(), 5), "only the latest state tells a copy")
	require.NoError(t, o.groups.add(t.Context(), s, groupOffsets{}))
	o.pair.StateLog = nil
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	require.ErrorIs(t, add(interrupted, 5), context.Canceled)
}
