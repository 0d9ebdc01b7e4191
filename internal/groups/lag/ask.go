package lag

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// AgesField is the tagged field of DescribeCluster that asks for the ages of groups, and that has them in the response.
const AgesField protocol.JSONField[[]Asked, [][]PartitionAge] = 20003

// maxAskedNames is the total length of the names in one request, each with askedOverhead. A name has at most 32 KiB.
const (
	maxAskedNames = 32 << 10
	askedOverhead = 32
)

// Asked is a group whose ages a client asks for.
type Asked struct {
	Name  []byte `json:"name"` // a JSON string could not hold every name
	Share bool   `json:"share,omitempty"`
}

// PartitionAge is a group's age in a partition.
type PartitionAge struct {
	Topic     string        `json:"topic"`
	Partition int32         `json:"partition"`
	Age       time.Duration `json:"age"`                // or UnknownAge
	Committed time.Time     `json:"committed,omitzero"` // the time of the last commit; zero for a share group
}

// AskAges returns the ages of the groups, in their order. After an error, it returns those of the first ones. The error is
// [protocol.ErrNotAnswered] if the broker has no ages, as Kafka has none. A group lacks the partitions for which the client
// has no DESCRIBE on the group or the topic.
func AskAges(ctx context.Context, broker kmsg.Requestor, groups []Asked) ([][]PartitionAge, error) {
	var ages [][]PartitionAge
	for len(ages) < len(groups) {
		asked := firstRequest(groups[len(ages):])
		more, err := AgesField.Ask(ctx, broker, asked)
		if err != nil {
			return ages, err
		}
		if len(more) == 0 || len(more) > len(asked) {
			return ages, fmt.Errorf("the broker has reported %d of %d groups", len(more), len(asked))
		}
		ages = append(ages, more...)
	}
	return ages, nil
}

// firstRequest returns the first groups that fit into a request, and at least one.
func firstRequest(groups []Asked) []Asked {
	size := 0
	for i, g := range groups {
		size += len(g.Name) + askedOverhead
		if size > maxAskedNames && i > 0 {
			return groups[:i]
		}
	}
	return groups
}
