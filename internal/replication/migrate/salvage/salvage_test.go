package salvage

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// snapshotOfOrders has one topic, whose only partition ends at offset 10.
func snapshotOfOrders() *observe.Snapshot {
	orders := &observe.Topic{Name: "orders", Source: observe.PresentFact(cluster.Topic{}, time.Now())}
	orders.AddPartition().SourceBounds = observe.PresentFact(cluster.Bounds{End: 10}, time.Now())
	return &observe.Snapshot{Topics: []*observe.Topic{orders}}
}

func TestSourceMustBeKnownToHaveGotNoRecords(t *testing.T) {
	unknown := observe.Certainty{Err: errors.New("no leader")}
	for name, c := range map[string]struct {
		change func(*observe.Topic)
		want   string // a part of the only error, or empty if there is none
	}{
		"unchanged":       {func(*observe.Topic) {}, ""},
		"more records":    {func(t *observe.Topic) { t.Partitions[0].SourceBounds.Value.End++ }, "still gets records"},
		"a new partition": {func(t *observe.Topic) { t.AddPartition().SourceBounds = t.Partitions[0].SourceBounds }, "still gets records"},
		"recreated":       {func(t *observe.Topic) { t.Source.Value.ID[0]++ }, "still gets records"},
		"unknown offsets": {func(t *observe.Topic) {
			t.Partitions[0].SourceBounds = observe.Fact[cluster.Bounds]{Certainty: unknown}
		}, "no leader"},
		"an unknown topic": {func(t *observe.Topic) {
			t.Source, t.Partitions = observe.Fact[cluster.Topic]{Certainty: unknown}, nil
		}, "no leader"},
	} {
		t.Run(name, func(t *testing.T) {
			after := snapshotOfOrders()
			c.change(after.Topics[0])
			var s saver
			s.reportWrites(snapshotOfOrders(), after)
			findings := s.findings.Sorted()
			if c.want == "" {
				require.Empty(t, findings)
				return
			}
			require.Len(t, findings, 1)
			require.Equal(t, assess.Error, findings[0].Severity)
			require.Contains(t, findings[0].Message, c.want)
		})
	}
}
