package state

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

var lastKnown = SourceSummary{
	MissingQuotas: []Quota{{[]QuotaName{{"user", "", true}, {"client-id", "shop", false}}, "producer_byte_rate", 1e6}},
	DeletedTopics: []string{"old"}, DeletedACLs: []string{"ALLOW User:alice"},
}

// mirrorHistory is one run with every entry of version 3.
var mirrorHistory = [][]Entry{
	{&Claim{SourceClusterID: "old", Host: "a", SameOffsets: true}},
	{&Adopt{"orders", cluster.TopicID{1}, cluster.TopicID{2}}, &Begin{Partition: orders, UnixMs: 1000}, &Trimmed{orders, 100, 4}},
	{&RecordsAsOf{"orders", 2000}, &lastKnown, &Stale{orders}, &Problem{"ACLs", "refused", false}},
	{&Commit{orders, "billing", 105, true}, &Commit{orders, "billing", 107, false}, &Seen{orders, "audit", 101}},
	{&ConfirmedEnd{orders, 110}, &Finish{"orders", true, true}},
}

// The fixture is mirrorHistory and a snapshot of it. It must never change.
func TestVersion3(t *testing.T) {
	values := fixture(t, "v3")
	require.Len(t, values, len(mirrorHistory)+1)
	var whole, restored State
	for i, value := range values {
		require.EqualValues(t, 3, value[0], "earlier releases must refuse it")
		require.NoError(t, whole.fold(int64(i), value, false))
		if i < len(mirrorHistory) {
			written, _ := encode(1, mirrorHistory[i], maxRecord)
			require.Equal(t, value, written)
		}
	}
	p := whole.Partition(orders)
	require.True(t, whole.Claim.SameOffsets && whole.Topics["orders"].Finished && p.HasStaleKeys)
	require.Equal(t, [4]int64{110, 100, 4, 2000}, [4]int64{p.TargetEnd, p.SkippedBelow, p.DeletedBeforeCopy, whole.Topics["orders"].RecordsAsOfMs})
	require.True(t, p.KnewCommitAtPromotion("billing", 105) && p.KnewCommitAtPromotion("audit", 101) && !p.KnewCommitAtPromotion("billing", 107) && p.IsCopiedCommit("billing", 107))
	require.Equal(t, lastKnown, whole.SourceSummary)

	last := len(values) - 1
	require.NoError(t, restored.fold(int64(last), values[last], true))
	require.Equal(t, whole, restored)
	require.Same(t, p, whole.Partition(orders), "a Log that has missed nothing keeps its state")
}

func TestSnapshotHasTheWholeState(t *testing.T) {
	var whole, restored State
	for i, value := range fixture(t, "v3") {
		require.NoError(t, whole.fold(int64(i), value, false))
	}
	require.NoError(t, whole.apply(whole.claimed, []Entry{&Stop{orders, "truncated"}}))
	value, _ := encode(1, whole.entries(), math.MaxInt)
	require.NoError(t, whole.fold(9, value, false))
	require.NoError(t, restored.fold(9, value, true))
	require.Equal(t, whole, restored)

	claim, _ := encode(2, []Entry{&Claim{Host: "b", SameOffsets: true}}, maxRecord)
	require.NoError(t, whole.fold(10, claim, false))
	require.NoError(t, whole.fold(12, value, true))
	require.Equal(t, "b", whole.Claim.Host, "the snapshot of an earlier run is void")
}

func TestKeyComparisonsKeepTheTimeAtWhichACopyBegan(t *testing.T) {
	var whole State
	for i, value := range fixture(t, "v3")[:2] {
		require.NoError(t, whole.fold(int64(i), value, false))
	}
	for _, entry := range []Entry{&KeyStatus{orders, 0}, &KeyStatus{orders, 5000}, &Stale{orders}} {
		require.NoError(t, whole.apply(whole.claimed, []Entry{entry}))
		require.EqualValues(t, 1000, whole.Partition(orders).BeganAtMs)

		var restored State
		value, _ := encode(1, whole.entries(), math.MaxInt)
		require.NoError(t, restored.fold(9, value, true))
		require.Equal(t, whole.Partition(orders), restored.Partition(orders))
	}
}

func TestEntriesAboutGroups(t *testing.T) {
	var whole, restored State
	for i, value := range fixture(t, "v3")[:4] {
		require.NoError(t, whole.fold(int64(i), value, false))
	}
	groups := CommitStatus{"orders", 3000, []string{"audit"}}
	value, _ := encode(1, []Entry{&groups, &Forget{orders, "billing"}}, maxRecord)
	require.Equal(t, fixture(t, "v3-groups")[0], value, "the fixture must never change")
	require.NoError(t, whole.fold(4, value, false))
	require.Equal(t, map[string][]Entry{"audit": {&Forget{orders, "audit"}}}, whole.EntriesToForgetGroups())

	value, _ = encode(1, whole.entries(), math.MaxInt)
	require.NoError(t, restored.fold(5, value, true))
	require.Equal(t, groups, restored.Topics["orders"].CommitStatus)
	require.Equal(t, whole.EntriesToForgetGroups(), restored.EntriesToForgetGroups())
}
