// Package budget lets a handler check a response against the frame limit, and charge it to the memory budget, before
// it builds that response.
package budget

import (
	"context"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/internal/requests/filtermem"
)

// Reserve charges a response that has size bytes when encoded, and whose Go values take memory bytes. The handler
// should return its error, which closes the connection. api appears in the error for a response that exceeds a frame.
func Reserve(ctx context.Context, call handler.Call, api string, size, memory int64) error {
	if size > int64(call.MaxFrame) {
		return fmt.Errorf("%s response of %d bytes exceeds max_frame_size %d", api, size, call.MaxFrame)
	}
	return call.Reserve(ctx, size+memory)
}

// Results returns the memory for the results of a topic and its partitions, each of which may have
// a message that names the topic.
func Results(topic string, partitions int) int64 {
	return int64(1+partitions) * topicadmin.Cost(slices.Values([]string{topic}))
}

// Return frees reserved bytes that a request no longer uses, so that it does not hold them while it waits.
func Return(call handler.Call, bytes int64) {
	if memory, ok := call.Memory.(interface{ Return(bytes int64) }); ok {
		memory.Return(bytes)
	}
}

// ForFilters returns the memory for a request's record filters.
func ForFilters(call handler.Call) filtermem.Memory {
	if source, ok := call.Memory.(filtermem.Source); ok {
		return source.ForFilters()
	}
	return withoutShare{call}
}

// BlocksFilterQueue reports whether other requests wait behind this one for the memory of record filters.
func BlocksFilterQueue(call handler.Call) bool {
	queued, ok := ForFilters(call).(filtermem.Queued)
	return ok && queued.BlocksQueue()
}

// withoutShare is for a handler.Memory that is not the dispatcher's, and so has no share of the budget set aside for
// filters. It makes ordinary reservations instead.
type withoutShare struct{ call handler.Call }

func (m withoutShare) Reserve(ctx context.Context, _ string, bytes int64) error {
	return m.call.Reserve(ctx, bytes)
}

func (withoutShare) TryReserve(string, int64) bool { return false }
