package plugins

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// oneSyncStore completes no commit until all that it expects have been queued.
type oneSyncStore struct {
	backend.Backend
	expected sync.WaitGroup
}

func (*oneSyncStore) Concurrency(backend.Logs) backend.Concurrency {
	return backend.Concurrency{Commits: true}
}

func (s *oneSyncStore) CommitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	err := s.Backend.CommitOffsets(ctx, group, commits)
	backend.Queued(ctx)
	s.expected.Done()
	s.expected.Wait()
	return err
}

// arrivals lists the offsets of commits in the order in which they have reached a plugin.
type arrivals struct {
	mu      sync.Mutex
	offsets []int64
}

func (a *arrivals) add(offset int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.offsets = append(a.offsets, offset)
}

// twiceLockingBackend holds a read lock while it passes a commit on, and takes the write lock afterwards. Its first
// commit can therefore return only after all later ones in flight have come back from the store.
type twiceLockingBackend struct {
	backend.Backend
	mu      sync.RWMutex
	arrived *arrivals
	stored  int
}

func (b *twiceLockingBackend) CommitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	b.arrived.add(commits[0].Offset)
	b.mu.RLock()
	err := b.Backend.CommitOffsets(ctx, group, commits)
	b.mu.RUnlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stored++
	return err
}

func TestCommitsShareASyncBehindPluginsThatHaveNotOptedIn(t *testing.T) {
	t.Parallel()
	const commits = 4 * handler.MaxOverlap
	store := new(oneSyncStore)
	store.expected.Add(commits)
	own := func(p embedded.Params) chosen.Out {
		return chosen.Out{Candidate: chosen.Candidate{Name: "own", Make: func() (backend.Backend, error) {
			store.Backend = embedded.ProvideInMemory(p)
			return store, nil
		}}}
	}
	type response = *kmsg.OffsetCommitResponse
	var sent []int64
	var inDecorator, inMiddleware arrivals
	addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Storage.Backend = "own" }), plugin.New("p", own,
		plugin.BackendDecorator(func(next backend.Backend) backend.Backend {
			return &twiceLockingBackend{Backend: next, arrived: &inDecorator}
		}),
		plugin.Around(func(ctx context.Context, _ handler.Call, req *kmsg.OffsetCommitRequest, next plugin.Next[response]) (response, error) {
			inMiddleware.add(req.Topics[0].Partitions[0].Offset)
			return next(ctx)
		})))
	createTopics(t, addr, "t")
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(timeout)))

	var frames []byte
	for offset := range int64(commits) {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Version, req.Group = 7, "g"
		req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}
		frames = append(frames, kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)...)
		sent = append(sent, offset)
	}
	_, err = conn.Write(frames)
	require.NoError(t, err)
	for range commits {
		var head struct{ Size, Correlation int32 }
		require.NoError(t, binary.Read(conn, binary.BigEndian, &head))
		body := make([]byte, head.Size-4)
		_, err := io.ReadFull(conn, body)
		require.NoError(t, err)
		resp := kmsg.OffsetCommitResponse{Version: 7}
		require.NoError(t, resp.ReadFrom(body))
		require.Zero(t, resp.Topics[0].Partitions[0].ErrorCode)
	}
	require.Equal(t, sent, inDecorator.offsets)
	require.Equal(t, sent, inMiddleware.offsets)
}
