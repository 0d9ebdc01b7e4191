package transactions

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/clienttest"
	"github.com/iggykafka/gateway/internal/transactions/host"
	"github.com/iggykafka/gateway/internal/transactions/txnstore"
)

// writesOfCommit counts the decision, two markers, the offsets and the completion. An abort has no offsets to write.
const writesOfCommit = 5

// TestCrashAtEveryStep ends many transactions, and lets each get a different number of its writes through. A new
// gateway on the same storage must then finish all that were decided, and keep the others open.
func TestCrashAtEveryStep(t *testing.T) {
	clienttest.EachStorage(t, func(t *testing.T, storage clienttest.Storage) {
		storage = storage.Lasting(t)
		store := &crashingStore{left: map[any]*int{}}
		type scenario struct {
			*producer
			commit bool
			writes int
		}
		var scenarios []scenario

		crashed := t.Run("crash", func(t *testing.T) {
			addr := gatewaytest.Start(t, storage.Option(), fx.Decorate(store.coordinator))
			o := clienttest.NewObserver(t, addr)
			o.NeedTransactions(t)
			for variant := range 4 {
				for writes := range writesOfCommit + 1 {
					s := scenario{&producer{t: t, v2: variant&1 != 0}, variant&2 != 0, writes}
					s.name = o.NewTopic(t, fmt.Sprintf("v2-%t-commit-%t-writes-%d", s.v2, s.commit, writes), 2)
					s.connect(addr)
					s.init()
					s.write(0, "a")
					s.write(1, "b")
					s.sendOffset(7)
					store.crashAfter(s.producer, writes)
					require.Equal(t, writes > 0, s.end(s.commit) == nil, "%s: EndTxn succeeds once the decision is stored", s.name)
					scenarios = append(scenarios, s)
				}
			}
		})
		if !crashed || len(scenarios) == 0 {
			t.SkipNow()
		}

		addr := storage.Start(t)
		o := clienttest.NewObserver(t, addr)
		for _, s := range scenarios {
			s.t = t
			s.connect(addr)
			if s.writes == 0 {
				_, err := s.stableOffset()
				require.ErrorIs(t, err, kerr.UnstableOffsetCommit, s.name)
				require.NoError(t, s.end(s.commit), s.name)
			}
			values, offset := []string(nil), int64(-1)
			if s.commit {
				values, offset = []string{"a", "b"}, 7
			}
			require.ElementsMatch(t, values, o.ReadCommitted(t, s.name), s.name)
			clienttest.Await(t, "a stable offset for "+s.name, func() bool {
				got, err := s.stableOffset()
				require.True(t, err != nil || got == offset, "%s has the offset %d", s.name, got)
				return err == nil
			})
			require.NoError(t, s.end(s.commit), "%s: a retry", s.name)
			require.ErrorIs(t, s.end(!s.commit), kerr.InvalidTxnState, s.name)
		}
	})
}

var errCrashed = errors.New("crashed")

// crashingStore drops a transaction's writes from some point on, as if the gateway had crashed there.
type crashingStore struct {
	host.Store
	mu sync.Mutex
	// left counts the writes that still succeed, by the producer's name and by its ID.
	left map[any]*int
}

// coordinator returns a coordinator that works on the backend through s.
func (s *crashingStore) coordinator(b backend.Backend, lifecycle fx.Lifecycle) transaction.Coordinator {
	var supported bool
	if s.Store, supported = txnstore.NewStore(b); !supported {
		return nil
	}
	h := host.New(transaction.DefaultConfig(), s, zap.NewNop())
	lifecycle.Append(fx.StartStopHook(h.Start, h.Stop))
	return h
}

func (s *crashingStore) crashAfter(p *producer, writes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left[p.name], s.left[p.id] = &writes, &writes
}

func (s *crashingStore) crashed(producer any) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := s.left[producer]
	if left != nil {
		*left--
	}
	return left != nil && *left < 0
}

func (s *crashingStore) Save(ctx context.Context, id string, state []byte) error {
	if s.crashed(id) {
		return errCrashed
	}
	return s.Store.Save(ctx, id, state)
}

func (s *crashingStore) WriteMarkers(ctx context.Context, m host.Marker, partitions []transaction.Partition) ([]transaction.Partition, error) {
	for i := range partitions {
		if s.crashed(m.Producer.ID) {
			return partitions[i:], errCrashed
		}
		if _, err := s.Store.WriteMarkers(ctx, m, partitions[i:i+1]); err != nil {
			return partitions[i:], err
		}
	}
	return nil, nil
}

// CommitAndSave can also crash between its two parts, as on a backend that needs two writes for them.
func (s *crashingStore) CommitAndSave(ctx context.Context, group string, offsets []host.CommittedOffset, id string, state []byte) error {
	if s.crashed(group) {
		return errCrashed
	}
	if s.crashed(id) {
		return errors.Join(s.CommitOffsets(ctx, group, offsets), errCrashed)
	}
	return s.Store.CommitAndSave(ctx, group, offsets, id, state)
}
