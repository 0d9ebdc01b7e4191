package metrics

import (
	"context"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/groups/lag"
)

// This file derives the lag in time from the series of the lag in records.

// topicAge is how late a group is in a topic.
type topicAge struct {
	group, topic string
	age          time.Duration // or lag.UnknownAge
	subscribed   bool          // by a member of the group
}

// agesOf returns an age for each group and topic among the committed series. subscribed has the topics of each group's
// members, by their labels.
func agesOf(ctx context.Context, ages *lag.Ages, committed, uncommitted []series, subscribed map[reading]bool) []topicAge {
	measured := ages.Measure(ctx, lag.Periodic, lists.Map(committed, func(s series) lag.Position { return s.position }))
	var order []reading
	oldest := map[reading]*lag.Oldest{}
	for i, s := range committed {
		key := reading{s.group, s.topic}
		if oldest[key] == nil {
			oldest[key] = new(lag.Oldest)
			order = append(order, key)
		}
		oldest[key].Add(measured[i], s.records)
	}
	for _, s := range uncommitted {
		if o := oldest[reading{s.group, s.topic}]; o != nil {
			o.Add(lag.UnknownAge, s.records)
		}
	}
	return lists.Map(order, func(key reading) topicAge {
		return topicAge{key.group, key.topic, oldest[key].Age(), subscribed[key]}
	})
}

// reading has the labels of a group and of a topic that it reads.
type reading struct{ group, topic string }

func ageFamilies(ages []topicAge) []*dto.MetricFamily {
	var seconds, subscribed []*dto.Metric
	for _, a := range ages {
		labels := []*dto.LabelPair{label("group", a.group), label("topic", a.topic)}
		if a.age != lag.UnknownAge {
			seconds = append(seconds, gaugeOf(a.age.Truncate(time.Second).Seconds(), labels))
		}
		if a.subscribed {
			subscribed = append(subscribed, gaugeOf(1, labels))
		}
	}
	return []*dto.MetricFamily{
		familyOf("consumer_lag_seconds",
			"Time since the arrival of the oldest record that waits for the group in the topic, or 0 if none waits. Absent if it is unknown.", seconds),
		familyOf("consumer_subscribed", "1 if a member of the group subscribes to the topic, in which the group has offsets. Otherwise absent.", subscribed),
	}
}
