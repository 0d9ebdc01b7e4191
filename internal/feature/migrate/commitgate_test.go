package migrate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

var firstOfOrders = cluster.Partition{Topic: "orders"}

// surveyOfOrders has one partition, which is copied up to an offset.
func surveyOfOrders(began time.Time, copied, end int64) *survey {
	return &survey{
		began: began, from: map[cluster.Partition]cluster.Bounds{firstOfOrders: {End: end}},
		topics: []*topic{{name: "orders", state: &state.Topic{Partitions: map[int32]*state.Partition{0: {Next: copied, End: copied}}}}},
	}
}

func TestCommitsDoNotWaitForTheEndOfARecreatedTopic(t *testing.T) {
	now := time.Now()
	gate := commitGate{
		held: map[groupPartition]kadm.Offset{{"billing", firstOfOrders}: {At: 900}},
		mark: &mark{now, map[cluster.Partition]int64{firstOfOrders: 1000}},
	}
	require.Equal(t, "orders", gate.pass(surveyOfOrders(now.Add(-time.Second), 950, 950)), "this survey is older than the mark")
	require.Equal(t, "orders", gate.pass(surveyOfOrders(now.Add(time.Second), 950, 1000)))
	require.Empty(t, gate.pass(surveyOfOrders(now.Add(time.Minute), 10, 10)))
	require.Empty(t, gate.passed, "the held commits belong to the old topic")
}

func TestNoCommitIsDueBeyondThatOfTheSource(t *testing.T) {
	gate := commitGate{passed: map[groupPartition]kadm.Offset{{"billing", firstOfOrders}: {At: 8}}}
	due := func(onSource int64) []groupOffset {
		offset := groupOffset{partition: firstOfOrders, source: kadm.Offset{At: onSource}, target: kadm.Offset{At: -1}}
		return gate.due(surveyOfOrders(time.Now(), 10, 10), &group{name: "billing", offsets: []groupOffset{offset}})
	}
	require.Len(t, due(9), 1)
	require.Empty(t, due(3))
}
