package sizelimit_test

import (
	"fmt"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
)

const gib = 1024 * mib

// writtenEvenly returns a topic with one partition, which got its segments of 1 GiB at a steady rate
// from the start of one day to the start of another.
func writtenEvenly(name string, config topicconfig.Config, segments, fromDay, toDay int64) sizelimit.Topic {
	at := func(segment int64) int64 { return fromDay*day + (toDay-fromDay)*day*segment/segments }
	var p sizelimit.Partition
	for i := range segments {
		p.Segments = append(p.Segments, sizelimit.Segment{Size: gib, First: at(i), Last: at(i + 1)})
	}
	return sizelimit.Topic{Name: name, Config: &config, Partitions: []sizelimit.Partition{p}}
}

// This is the worked example in the comment of Decide and in docs/reference/embedded.md. Change all three together.
func ExampleDecide() {
	const (
		monday    = 0
		tuesday   = 1
		wednesday = 2
		saturday  = 5
	)
	compacted := topicconfig.Config{Compact: true}
	week := topicconfig.Config{Delete: true, RetentionMs: 7 * day}

	for _, customers := range []int64{30, 72} {
		store := sizelimit.Store{
			Limit:  sizelimit.Bytes(100 * gib),
			Volume: sizelimit.Volume{Total: 500 * gib, Free: 300 * gib, Scratch: 300 * gib},
			Topics: []sizelimit.Topic{
				writtenEvenly("customers", compacted, customers, monday, saturday),
				writtenEvenly("audit", week, 4, monday, tuesday),
				writtenEvenly("orders", week, 26, tuesday, wednesday),
				writtenEvenly("clicks", week, 60, wednesday, saturday),
			},
		}
		plan := sizelimit.Decide(store)

		deleted := map[int]int64{}
		for _, cut := range plan.Cuts {
			deleted[cut.Topic] += cut.Position
		}
		fmt.Printf("%d GiB in all, minimum %g GiB, limit met: %t\n", store.Size()/gib, float64(plan.Small)/gib, plan.Unmet == sizelimit.Reason{})
		for i, topic := range store.Topics {
			fmt.Printf("  %s keeps %g of %d GiB\n", topic.Name, float64(topic.Size()-deleted[i])/gib, topic.Size()/gib)
		}
	}
	// Output:
	// 120 GiB in all, minimum 10 GiB, limit met: true
	//   customers keeps 30 of 30 GiB
	//   audit keeps 4 of 4 GiB
	//   orders keeps 10 of 26 GiB
	//   clicks keeps 56 of 60 GiB
	// 162 GiB in all, minimum 5 GiB, limit met: true
	//   customers keeps 72 of 72 GiB
	//   audit keeps 4 of 4 GiB
	//   orders keeps 5 of 26 GiB
	//   clicks keeps 19 of 60 GiB
}
