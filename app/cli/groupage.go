package cli

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/groups/lag"
	"github.com/iggykafka/gateway/internal/protocol"
)

// This file adds the lag in time to groups. Only a gateway reports it.

// age is a group's lag in time, in milliseconds. It is −1 if it is unknown.
type age int64

const unknownAge age = -1

func ageOf(d time.Duration) age {
	if d < 0 {
		return unknownAge
	}
	return age(d.Milliseconds())
}

func (a age) String() string {
	if a < 0 {
		return "-"
	}
	return lag.FormatAge(time.Duration(a) * time.Millisecond)
}

// formatAgo formats the time since t, or "-" if t is zero.
func formatAgo(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return lag.FormatAge(max(time.Since(t), 0)) + " ago"
}

// addAges sets the ages of groups whose lag has been read. It takes at most half of the command's remaining time, because
// the groups are useful without them. Its error says why some ages are unknown.
func addAges(ctx context.Context, admin adminClient, groups groupDetailsList) error {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	found, err := askAges(ctx, admin, groups)
	for i := range groups {
		var ages []lag.PartitionAge
		if i < len(found) {
			ages = found[i]
		}
		groups[i].setAges(ages)
	}
	if errors.Is(err, protocol.ErrNotAnswered) {
		return nil
	}
	return simplifyError(err)
}

// askAges asks the controller, whose scans for the metrics know best when records have arrived.
func askAges(ctx context.Context, admin adminClient, groups groupDetailsList) ([][]lag.PartitionAge, error) {
	if len(groups) == 0 || !supportsAPI(ctx, admin, kmsg.DescribeCluster) {
		return nil, nil
	}
	cluster, err := admin.BrokerMetadata(ctx)
	if err != nil {
		return nil, err
	}
	var broker kmsg.Requestor = admin.kgoClient
	if cluster.Controller >= 0 {
		broker = admin.kgoClient.Broker(int(cluster.Controller))
	}
	return lag.AskAges(ctx, broker, lists.Map(groups, func(g groupDetails) lag.Asked {
		return lag.Asked{Name: []byte(g.Group), Share: g.Type == "share"}
	}))
}

func (g *groupDetails) setAges(ages []lag.PartitionAge) {
	byPartition := make(map[lag.Partition]lag.PartitionAge, len(ages))
	for _, a := range ages {
		byPartition[lag.Partition{Topic: a.Topic, Index: a.Partition}] = a
	}
	var oldest lag.Oldest
	for i := range g.Offsets {
		row := &g.Offsets[i]
		found, ok := byPartition[lag.Partition{Topic: row.Topic, Index: row.Partition}]
		if !ok {
			found.Age = lag.UnknownAge
		}
		row.Age = ageOf(found.Age)
		row.LastCommit = found.Committed.UTC()
		oldest.Add(found.Age, row.Lag)
	}
	g.Age = ageOf(oldest.Age())
}

// withAgeNote adds a note to a result whose ages are incomplete because of err.
func withAgeNote(r result, err error) result {
	if err == nil {
		return r
	}
	return resultWithNote{r, printableMessage("AGE is incomplete: " + err.Error())}
}
