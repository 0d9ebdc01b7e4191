package plugins

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/plugin"
)

// The handler clears a producer's LogAppendTime flag and stores the records' own timestamps.
// Those are therefore the ones that a filter must see and change.
func TestProducerCannotHideTimestamps(t *testing.T) {
	t.Parallel()
	now := time.Now().Truncate(time.Millisecond)
	addr := gatewaytest.Start(t, plugin.New("stamp", plugin.Filter{Topics: []string{"t"},
		Produce: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
			r.Timestamp = r.Timestamp.Add(time.Second)
			r.Value = []byte(now.Sub(r.Timestamp).String())
			return nil
		}}))
	createTopics(t, addr, "t")
	data := batchAt(now.Add(-time.Hour), record.None, "v")
	batch, _, err := record.Parse(data)
	require.NoError(t, err)
	batch.SetLogAppendTime(now.UnixMilli())
	require.Zero(t, send(t, addr, []string{"t"}, batch.Bytes)[0].Partitions[0].ErrorCode)

	got := consume(t, addr, "t", 1)[0]
	require.Equal(t, "59m59s", string(got.Value))
	require.Equal(t, now.Add(time.Second-time.Hour), got.Timestamp)
}

// flakyLookup fails the next lookup by id when it is armed.
type flakyLookup struct {
	backend.Backend
	armed, hadDeadline atomic.Bool
}

func (f *flakyLookup) TopicByID(ctx context.Context, id uuid.UUID) (backend.Topic, error) {
	if f.armed.Swap(false) {
		_, ok := ctx.Deadline()
		f.hadDeadline.Store(ok)
		return backend.Topic{}, errors.New("the catalog is unavailable")
	}
	return f.Backend.TopicByID(ctx, id)
}

// The filter's lookup fails, but the handler's succeeds.
func TestFailedLookupOnProduce(t *testing.T) {
	t.Parallel()
	var (
		store backend.Backend
		flaky flakyLookup
	)
	addr := gatewaytest.Start(t, fx.Populate(&store), plugin.New("check",
		plugin.Filter{Topics: []string{"checked"}, Produce: rejectBad},
		plugin.BackendDecorator(func(next backend.Backend) backend.Backend {
			flaky.Backend = next
			return &flaky
		})))
	broker := newClient(t, addr).SeedBrokers()[0]
	// run sends a batch as often as entries says, and returns the code and the stored records.
	run := func(name string, entries int) (code int16, stored int64) {
		topic, err := store.CreateTopic(t.Context(), backend.NewTopic{Name: name, Partitions: 1})
		require.NoError(t, err)
		req := &kmsg.ProduceRequest{Acks: -1}
		for range entries {
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{
				TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchOf(record.None, "bad")}},
			})
		}
		flaky.armed.Store(true)
		resp, err := req.RequestWith(t.Context(), broker)
		require.NoError(t, err)
		bounds, err := store.Bounds(t.Context(), backend.Partition{Topic: topic.ID})
		require.NoError(t, err)
		return resp.Topics[0].Partitions[0].ErrorCode, bounds.End
	}

	t.Run("nothing is stored unfiltered", func(t *testing.T) {
		code, stored := run("checked", 1)
		require.NotZero(t, code)
		require.Zero(t, stored)
		require.True(t, flaky.hadDeadline.Load(), "nothing else ends a lookup that hangs")
	})
	t.Run("a stored batch is not reported as failed", func(t *testing.T) {
		code, stored := run("repeated", 2)
		require.EqualValues(t, 1, stored)
		require.Zero(t, code)
	})
}

func TestWildcardMatchesConsumerOffsets(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, plugin.New("mask", plugin.Filter{Topics: []string{"*"},
		Fetch: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
			r.Value = []byte("masked")
			return nil
		}}))
	createTopics(t, addr, "t")
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 0, -1)
	require.NoError(t, kadm.NewClient(newClient(t, addr)).CommitAllOffsets(t.Context(), "g", offsets))
	for _, versions := range []*kversion.Versions{kversion.V2_8_0(), kversion.Stable()} {
		require.Equal(t, "masked", string(consume(t, addr, "__consumer_offsets", 1, kgo.MaxVersions(versions))[0].Value))
	}
}

// The request's memory is released when the chain returns, so no handler may run after that.
func TestNextDoesNotOutliveMiddleware(t *testing.T) {
	t.Parallel()
	type next = plugin.Next[*kmsg.ListGroupsResponse]
	list := func(t *testing.T, plugins ...fx.Option) {
		_, err := kmsg.NewPtrListGroupsRequest().RequestWith(t.Context(), newClient(t, gatewaytest.Start(t, plugins...)).SeedBrokers()[0])
		require.NoError(t, err)
	}
	around := func(name string, fn func(context.Context, next)) fx.Option {
		return plugin.New(name, plugin.Around(
			func(ctx context.Context, _ handler.Call, _ *kmsg.ListGroupsRequest, n next) (*kmsg.ListGroupsResponse, error) {
				fn(ctx, n)
				return kmsg.NewPtrListGroupsResponse(), nil
			}))
	}

	t.Run("a late call fails", func(t *testing.T) {
		kept := make(chan next, 1)
		list(t, around("keep", func(_ context.Context, n next) { kept <- n }), around("inner", func(context.Context, next) {}))
		_, err := (<-kept)(t.Context())
		require.ErrorContains(t, err, "after it returned")
	})
	t.Run("a running call is awaited", func(t *testing.T) {
		var finished atomic.Bool
		entered := make(chan struct{})
		list(t,
			around("impatient", func(ctx context.Context, n next) {
				go func() { _, _ = n(ctx) }()
				<-entered
			}),
			around("slow", func(context.Context, next) {
				close(entered)
				time.Sleep(200 * time.Millisecond) // time for a response that does not wait
				finished.Store(true)
			}))
		require.True(t, finished.Load())
	})
}
