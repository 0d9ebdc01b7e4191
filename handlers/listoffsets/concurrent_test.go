package listoffsets_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/handlers/listoffsets"
)

// remote is a store in which partition n ends at offset n, and takes 3−n seconds to say so.
type remote struct{ backend.Basic }

func (remote) Concurrency(backend.Logs) backend.Concurrency { return backend.Concurrency{Reads: 8} }

func (remote) Topic(context.Context, string) (backend.Topic, error) {
	return backend.Topic{Partitions: 3}, nil
}

func (remote) Bounds(ctx context.Context, p backend.Partition) (backend.Bounds, error) {
	backend.Waiting(ctx)
	time.Sleep(time.Duration(3-p.Index) * time.Second)
	return backend.Bounds{End: int64(p.Index)}, nil
}

func TestSearchesPartitionsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		req := request(7, ask{"a", 0, -1}, ask{"a", 9, -1}, ask{"a", 1, -1}, ask{"a", 2, -1})
		resp, err := listoffsets.New(backend.Complete(remote{})).Handle(t.Context(), handler.Call{}, req)
		require.NoError(t, err)
		require.Equal(t, 3*time.Second, time.Since(began))
		var offsets []int64
		for _, p := range resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
			offsets = append(offsets, p.Offset)
		}
		require.Equal(t, []int64{0, -1, 1, 2}, offsets)
	})
}
