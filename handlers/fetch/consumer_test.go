package fetch_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// consumer is the client side of a fetch session.
type consumer struct {
	t         testing.TB
	handler   handler.Handler
	call      handler.Call
	id, epoch int32
}

// send sends a request with the session's ID and epoch.
func (c *consumer) send(req *kmsg.FetchRequest) *kmsg.FetchResponse {
	c.t.Helper()
	req.SessionID, req.SessionEpoch = c.id, c.epoch
	handled, err := c.handler.Handle(c.t.Context(), c.call, req)
	require.NoError(c.t, err)
	resp := handled.(*kmsg.FetchResponse)
	if resp.SessionID != 0 {
		c.id, c.epoch = resp.SessionID, c.epoch+1
	}
	return resp
}

// fetch sends a request that must continue the session, and returns the response's partitions.
func (c *consumer) fetch(asks ...ask) []got {
	c.t.Helper()
	return c.expectSession(request(asks...))
}

func (c *consumer) expectSession(req *kmsg.FetchRequest) []got {
	c.t.Helper()
	resp := c.send(req)
	require.Zero(c.t, resp.ErrorCode)
	require.Positive(c.t, resp.SessionID)
	return parts(c.t, resp)
}

func forgetting(req *kmsg.FetchRequest, topic string, partitions ...int32) *kmsg.FetchRequest {
	req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: topic, Partitions: partitions})
	return req
}

// fromStart asks for the first partitions of a topic at offset 0.
func fromStart(topic string, partitions int32) (asks []ask) {
	for i := range partitions {
		asks = append(asks, ask{topic, i, 0, mib})
	}
	return asks
}

func createTopic(t testing.TB, b backend.Backend, name string, partitions int32) uuid.UUID {
	topic, err := b.CreateTopic(t.Context(), backend.NewTopic{Name: name, Partitions: partitions})
	require.NoError(t, err)
	return topic.ID
}

// oneBatch holds the size of the batch that produce appends.
var oneBatch = []int{len(recordtest.Values("v").Bytes())}

func produce(t testing.TB, b backend.Backend, topic uuid.UUID, index int32) {
	batch := backend.Append{Partition: backend.Partition{Topic: topic, Index: index}, Batch: recordtest.Values("v").Batch(t)}
	require.NoError(t, b.Append(t.Context(), []backend.Append{batch})[0].Err)
}

// counting counts a fetch's work: the topics and partitions in its backend calls.
type counting struct {
	backend.Backend
	work, watches atomic.Int64
}

func (c *counting) Unwrap() backend.Backend { return c.Backend }

func (c *counting) Topic(ctx context.Context, name string) (backend.Topic, error) {
	c.work.Add(1)
	return c.Backend.Topic(ctx, name)
}

func (c *counting) Available(ctx context.Context, p backend.Partition, offset, most int64) (int64, backend.Bounds, error) {
	c.work.Add(1)
	return c.Backend.Available(ctx, p, offset, most)
}

func (c *counting) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	c.work.Add(1)
	return c.Backend.Read(ctx, r)
}

func (c *counting) Watch(ps []backend.Partition) (<-chan struct{}, func()) {
	c.work.Add(int64(len(ps)))
	c.watches.Add(1)
	grown, stop := c.Backend.Watch(ps)
	return grown, func() {
		c.watches.Add(-1)
		stop()
	}
}

// plain hides all optional capabilities, like a third-party backend.
type plain struct{ backend.Backend }

// ownWatch implements Watch itself, so the inner backend's callbacks do not apply.
type ownWatch struct{ backend.Backend }

func (o ownWatch) Unwrap() backend.Backend { return o.Backend }

func (o ownWatch) Watch(ps []backend.Partition) (<-chan struct{}, func()) {
	inner, stop := o.Backend.Watch(ps)
	grown, done := make(chan struct{}, 1), make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-inner:
			}
			select {
			case grown <- struct{}{}:
			default:
			}
		}
	}()
	return grown, func() {
		close(done)
		stop()
	}
}
