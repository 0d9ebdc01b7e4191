package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/groups/lag"
)

// This file decodes the subscriptions and assignments of group members, and shortens them for a group's page.

const (
	// consumerType is the protocol type whose metadata the console can decode.
	consumerType = "consumer"
	// shownTopics is how many topics of one member are listed.
	shownTopics = 20
	// shownRanges is how many ranges of partitions of one topic are listed.
	shownRanges = 40
	// shownBytes is how many bytes of undecodable data are shown.
	shownBytes = 64
)

// assigned is a member's assignment.
type assigned struct {
	Partitions int
	Topics     []assignedTopic
	More       int    // topics that are not listed
	Raw        string // undecodable data; if set, the other fields are not
}

type assignedTopic struct{ Name, Partitions string }

// decode reads an assignment of the consumer protocol. Whatever does not decode
// is shown as bytes.
func decode(ctx context.Context, protocolType string, data []byte) assigned {
	var a kmsg.ConsumerMemberAssignment
	switch {
	case len(data) == 0:
		return assigned{}
	case protocolType != consumerType, len(data) > lag.MaxDecoded, a.ReadFrom(data) != nil:
		return assigned{Raw: raw(data)}
	}
	topics := make([]coordinator.TopicPartitions, len(a.Topics))
	for i, t := range a.Topics {
		topics[i] = coordinator.TopicPartitions{Name: t.Topic, Partitions: t.Partitions}
	}
	slices.SortFunc(topics, func(x, y coordinator.TopicPartitions) int { return cmp.Compare(x.Name, y.Name) })
	return summarize(ctx, topics)
}

// summarize shortens an assignment that is sorted by topic, to topics that the user may describe.
func summarize(ctx context.Context, topics []coordinator.TopicPartitions) assigned {
	topics = viewer.Filter(ctx, topics, func(t coordinator.TopicPartitions) security.Resource { return viewer.Topic(t.Name) })
	var out assigned
	for i, t := range topics {
		out.Partitions += len(t.Partitions)
		if i < shownTopics {
			out.Topics = append(out.Topics, assignedTopic{t.Name, ranges(t.Partitions)})
		}
	}
	out.More = max(len(topics)-shownTopics, 0)
	return out
}

// subscribed decodes the topics of a consumer protocol subscription.
func subscribed(ctx context.Context, protocolType string, metadata []byte) []string {
	var m kmsg.ConsumerMemberMetadata
	if protocolType != consumerType || len(metadata) > lag.MaxDecoded || m.ReadFrom(metadata) != nil {
		return nil
	}
	slices.Sort(m.Topics)
	return firstTopics(ctx, m.Topics)
}

// firstTopics returns the first topics that the user may describe. It does not modify the list.
func firstTopics(ctx context.Context, topics []string) []string {
	topics = viewer.Filter(ctx, topics, viewer.Topic)
	if more := len(topics) - shownTopics; more > 0 {
		return append(topics[:shownTopics:shownTopics], fmt.Sprintf("and %s", plural(more, "other", "others")))
	}
	return topics
}

// ranges formats partitions as ranges: "0–3, 7".
func ranges(ps []int32) string {
	ps = slices.Sorted(slices.Values(ps))
	var out []string
	for i := 0; i < len(ps); {
		j := i
		for j+1 < len(ps) && int64(ps[j+1]) <= int64(ps[j])+1 {
			j++
		}
		if len(out) == shownRanges {
			return strings.Join(out, ", ") + ", …"
		}
		if ps[i] == ps[j] {
			out = append(out, fmt.Sprint(ps[i]))
		} else {
			out = append(out, fmt.Sprintf("%d–%d", ps[i], ps[j]))
		}
		i = j + 1
	}
	return strings.Join(out, ", ")
}

// raw formats undecodable bytes in hexadecimal.
func raw(data []byte) string {
	if len(data) <= shownBytes {
		return fmt.Sprintf("%s: % x", plural(len(data), "byte", "bytes"), data)
	}
	return fmt.Sprintf("%s: % x …", plural(len(data), "byte", "bytes"), data[:shownBytes])
}
