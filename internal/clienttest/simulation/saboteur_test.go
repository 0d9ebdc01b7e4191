//go:build synctests

package simulation

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

// The saboteur is a plugin that can fail in each layer of a gateway. It also refuses records without a value.
const saboteurName = "saboteur"

type layer string

const (
	inAppend        layer = "Append"
	inRead          layer = "Read"
	inProduceFilter layer = "the filter of Produce"
	inFetchFilter   layer = "the filter of Fetch"
	inGroups        layer = "the group coordinator"
	inTransactions  layer = "the transaction coordinator"
)

// sabotage is what the plugin does: it fails the calls of a layer, or lets them hang.
type sabotage struct {
	layer layer
	hangs bool
}

func sabotageOneOf(layers ...layer) func(target, string) func() {
	return func(t target, _ string) func() {
		fault := sabotage{pick(t.random, layers...), t.random.IntN(2) == 0}
		t.run.log.Infof("sabotage: %+v", fault)
		t.run.sabotage.Store(&fault)
		return func() { t.run.sabotage.Store(nil) }
	}
}

type saboteur struct{ current *atomic.Pointer[sabotage] }

func saboteurPlugin(current *atomic.Pointer[sabotage]) sim.Module {
	s := saboteur{current}
	return plugin.New(saboteurName,
		plugin.BackendDecorator(func(next backend.Backend) backend.Backend { return sabotagedBackend{next, s} }),
		plugin.CoordinatorDecorator(func(next coordinator.Coordinator) coordinator.Coordinator { return sabotagedGroups{next, s} }),
		plugin.Filter{Topics: []string{"witness-*"}, Produce: s.filter(inProduceFilter), Fetch: s.filter(inFetchFilter)},
		plugin.Around(s.initProducer),
	)
}

func (s saboteur) strike(ctx context.Context, in layer) error {
	for fault := s.current.Load(); fault != nil && fault.layer == in; fault = s.current.Load() {
		if !fault.hangs {
			return errors.New("the key service is unreachable")
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
	return nil
}

func (s saboteur) filter(in layer) func(context.Context, handler.Call, *plugin.Record) error {
	return func(ctx context.Context, _ handler.Call, _ *plugin.Record) error {
		if err := s.strike(ctx, in); err != nil {
			return plugin.Retry("%w", err)
		}
		return nil
	}
}

func (s saboteur) initProducer(
	ctx context.Context, _ handler.Call, req *kmsg.InitProducerIDRequest, next plugin.Next[*kmsg.InitProducerIDResponse],
) (*kmsg.InitProducerIDResponse, error) {
	if req.TransactionalID != nil && s.strike(ctx, inTransactions) != nil {
		return &kmsg.InitProducerIDResponse{ErrorCode: kerr.CoordinatorLoadInProgress.Code}, nil
	}
	return next(ctx)
}

type sabotagedGroups struct {
	coordinator.Coordinator
	saboteur
}

func (s sabotagedGroups) CheckCommit(ctx context.Context, r coordinator.HeartbeatRequest) coordinator.Code {
	if s.strike(ctx, inGroups) != nil {
		return coordinator.CoordinatorNotAvailable
	}
	return s.Coordinator.CheckCommit(ctx, r)
}

type sabotagedBackend struct {
	backend.Backend
	saboteur
}

func requireValue(r *record.Record) error {
	if r.Value == nil {
		return errors.New("the record has no value")
	}
	return nil
}

func (s sabotagedBackend) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	err := s.strike(ctx, inAppend)
	for i := 0; err == nil && i < len(batches); i++ {
		err = batches[i].Batch.Read(ctx, 1<<20, requireValue)
	}
	if err == nil {
		return s.Backend.Append(ctx, batches)
	}
	results := make([]backend.Appended, len(batches))
	for i := range results {
		results[i].Err = err
	}
	return results
}

func (s sabotagedBackend) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	if err := s.strike(ctx, inRead); err != nil {
		return nil, backend.Bounds{}, err
	}
	return s.Backend.Read(ctx, r)
}

// judgeMistakenClient sends records that the plugin refuses for a minute. That is never a problem,
// and the probes that it causes leave nothing behind.
func (r *run) judgeMistakenClient() {
	topic := r.createWitnessTopic()
	client := r.Client(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
	defer client.Close()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(witnessPause) {
		require.ErrorIs(r.t, client.ProduceSync(r.t.Context(), new(kgo.Record)).FirstErr(), kerr.UnknownServerError)
		r.requireNoProblemsWithin(0, "a client's mistake")
	}
	stored, err := client.ProduceSync(r.t.Context(), kgo.StringRecord("value")).First()
	require.NoError(r.t, err)
	require.Zero(r.t, stored.Offset)
	(&specimen{run: r, name: topic, timeout: time.Minute}).delete()
}
