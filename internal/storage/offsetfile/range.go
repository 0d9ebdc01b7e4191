package offsetfile

import (
	"context"
	"fmt"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
)

// Logs is what OutOfRange needs of a backend.
type Logs interface {
	AllTopics(context.Context) ([]backend.Topic, error)
	Bounds(context.Context, backend.Partition) (backend.Bounds, error)
}

// OutOfRange returns warnings for the offsets of a file that lie outside their logs, or that it
// could not check. They can be imported, because the records may be copied later.
func OutOfRange(ctx context.Context, logs Logs, f File) (warnings []string) {
	topics, err := logs.AllTopics(ctx)
	if err != nil {
		return []string{fmt.Sprintf("the offsets were not compared with the logs: %v", err)}
	}
	type partition struct {
		topic string
		index int32
	}
	boundsOf := map[partition]func() (backend.Bounds, error){}
	for _, t := range topics {
		for index := range t.Partitions {
			boundsOf[partition{t.Name, index}] = sync.OnceValues(func() (backend.Bounds, error) {
				return logs.Bounds(ctx, backend.Partition{Topic: t.ID, Index: index})
			})
		}
	}
	var found Faults
	for _, l := range f.lines {
		load, exists := boundsOf[partition{l.Topic, *l.Partition}]
		if !exists {
			continue // Import reports it
		}
		switch bounds, err := load(); {
		case err != nil:
			found.add(l.number, "was not compared with the log of %s/%d: %v", l.Topic, *l.Partition, err)
		case *l.Offset > bounds.End:
			found.add(l.number, "has offset %d, but the log of %s/%d ends at %d; group %q will skip records or reset its offset",
				*l.Offset, l.Topic, *l.Partition, bounds.End, l.group())
		case *l.Offset < bounds.Start:
			found.add(l.number, "has offset %d, but the log of %s/%d starts at %d; group %q will reset its offset",
				*l.Offset, l.Topic, *l.Partition, bounds.Start, l.group())
		}
	}
	if found.more > 0 {
		return append(found.lines, fmt.Sprintf("and %d more lines", found.more))
	}
	return found.lines
}
