package state

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

var lastKnown = Source{
	Quotas:        []Quota{{[]QuotaName{{"user", "", true}, {"client-id", "shop", false}}, "producer_byte_rate", 1e6}},
	DeletedTopics: []string{"old"}, DeletedACLs: []string{"ALLOW User:alice"},
}

// mirrorHistory is one run with every entry of version 3.
var mirrorHistory = [][]Entry{
	{&Claim{Source: "old", Host: "a", Same: true}},
	{&Adopt{"orders", cluster.TopicID{1}, cluster.TopicID{2}}, &Begin{Partition: orders, Time: 1000}, &Trimmed{orders, 100, 4}},
	{&Complete{"orders", 2000}, &lastKnown, &Stale{orders}, &Problem{"ACLs", "refused", false}},
	{&Commit{orders, "billing", 105, true}, &Commit{orders, "billing", 107, false}, &Seen{orders, "audit", 101}},
	{&Reached{orders, 110}, &Finish{"orders", true, true}},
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
	require.True(t, whole.Claim.Same && whole.Topics["orders"].Finished && p.Stale)
	require.Equal(t, [4]int64{110, 100, 4, 2000}, [4]int64{p.End, p.SourceStart, p.Deleted, whole.Topics["orders"].Complete})
	require.True(t, p.Knew("billing", 105) && p.Knew("audit", 101) && !p.Knew("billing", 107) && p.Wrote("billing", 107))
	require.Equal(t, lastKnown, whole.Source)

	last := len(values) - 1
	require.NoError(t, restored.fold(int64(last), values[last], true))
	require.Equal(t, whole, restored)
	require.Same(t, p, whole.Partition(orders), "a reader that has missed nothing keeps its state")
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

	claim, _ := encode(2, []Entry{&Claim{Host: "b", Same: true}}, maxRecord)
	require.NoError(t, whole.fold(10, claim, false))
	require.NoError(t, whole.fold(12, value, true))
	require.Equal(t, "b", whole.Claim.Host, "the snapshot of an earlier run is void")
}

func TestEntriesAboutGroups(t *testing.T) {
	var whole, restored State
	for i, value := range fixture(t, "v3")[:4] {
		require.NoError(t, whole.fold(int64(i), value, false))
	}
	groups := Groups{"orders", 3000, []string{"audit"}}
	value, _ := encode(1, []Entry{&groups, &Forget{orders, "billing"}}, maxRecord)
	require.Equal(t, fixture(t, "v3-groups")[0], value, "the fixture must never change")
	require.NoError(t, whole.fold(4, value, false))
	require.Equal(t, map[string][]Entry{"audit": {&Forget{orders, "audit"}}}, whole.Remembered())

	value, _ = encode(1, whole.entries(), math.MaxInt)
	require.NoError(t, restored.fold(5, value, true))
	require.Equal(t, groups, restored.Topics["orders"].Groups)
	require.Equal(t, whole.Remembered(), restored.Remembered())
}
