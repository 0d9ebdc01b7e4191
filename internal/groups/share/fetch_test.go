package share

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
)

// slowStore is a backend whose reads wait for a server, which takes a millisecond.
type slowStore struct {
	backend.Backend
	mu                    sync.Mutex
	reads, inFlight, most int
	unreadable            backend.Partition
}

func (*slowStore) Concurrency(backend.Logs) backend.Concurrency {
	return backend.Concurrency{Reads: 32}
}

func (s *slowStore) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	s.mu.Lock()
	s.reads, s.inFlight, s.most = s.reads+1, s.inFlight+1, max(s.most, s.inFlight+1)
	s.mu.Unlock()
	backend.Waiting(ctx)
	time.Sleep(time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inFlight--; r.Partition == s.unreadable {
		return nil, backend.Bounds{}, backend.ErrUnreadable
	}
	return s.Backend.Read(ctx, r)
}

// slowTopic returns a request for eight partitions, each with one batch of three records.
func slowTopic(t *testing.T, maxRecords, maxBytes int64) (*Service, *slowStore, FetchRequest) {
	store := &slowStore{Backend: embeddedtest.Open(t)}
	topic, err := store.CreateTopic(t.Context(), backend.NewTopic{Name: "jobs", Partitions: 8})
	require.NoError(t, err)
	req := FetchRequest{Member: member, MaxBytes: maxBytes, MaxRecords: maxRecords, Exact: true}
	for i := range topic.Partitions {
		p := backend.Partition{Topic: topic.ID, Index: i}
		require.NoError(t, store.Append(t.Context(), []backend.Append{{Partition: p, Batch: recordtest.Values("a", "b", "c").Batch(t)}})[0].Err)
		req.Partitions = append(req.Partitions, p)
	}
	cfg := ConfigOf(groupconfig.Values{"share.auto.offset.reset": "earliest"})
	s := New(Deps{Store: store, Log: zap.NewNop(), Config: func(string) Config { return cfg }})
	require.NoError(t, s.Start(t.Context()))
	t.Cleanup(s.Stop)
	return s, store, req
}

func TestPartitionsAreReadInParallel(t *testing.T) {
	for name, c := range map[string]struct {
		maxRecords, maxBytes int64
		firstUnreadable      bool
		records, reads, most int64
	}{
		"all fit":                      {maxRecords: 100, maxBytes: 1 << 20, records: 24, reads: 8, most: 8},
		"three fill the response":      {maxRecords: 8, maxBytes: 1 << 20, records: 8, reads: 3, most: 3},
		"one fills the response":       {maxRecords: 3, maxBytes: 1 << 20, records: 3, reads: 1, most: 1},
		"only a first batch fits":      {maxRecords: 100, maxBytes: 1, records: 3, reads: 1, most: 1},
		"the first gives up its share": {maxRecords: 3, maxBytes: 1 << 20, firstUnreadable: true, records: 3, reads: 2, most: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, store, req := slowTopic(t, c.maxRecords, c.maxBytes)
				if c.firstUnreadable {
					store.unreadable = req.Partitions[0]
				}
				fetched, err := s.Fetch(t.Context(), handler.Call{}, req)
				require.NoError(t, err)
				var records int64
				for _, f := range fetched {
					require.NoError(t, f.Err)
					for _, d := range f.Acquired {
						records += d.Len()
					}
				}
				require.Equal(t, c.records, records)
				require.EqualValues(t, c.reads, store.reads)
				require.EqualValues(t, c.most, store.most)
			})
		})
	}
}

func TestReadOfAnotherMemberDelaysOnlyItsPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, store, req := slowTopic(t, 100, 1<<20)
		other := req
		other.ID, other.Partitions = "other", req.Partitions[:1]
		var members errgroup.Group
		for _, req := range []FetchRequest{other, req} {
			members.Go(func() error {
				_, err := s.Fetch(t.Context(), handler.Call{}, req)
				return err
			})
			synctest.Wait()
		}
		require.NoError(t, members.Wait())
		require.Equal(t, 8, store.most)
	})
}
