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

// copyingBackend lists the offsets that have been stored. It has no lock.
type copyingBackend struct {
	backend.Backend
	stored *[]int64
}

func (b copyingBackend) CommitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	defer func() { *b.stored = append(*b.stored, commits[0].Offset) }()
	return b.Backend.CommitOffsets(ctx, group, commits)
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
	var sent, inDecorator, inMiddleware []int64
	addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Storage.Backend = "own" }), plugin.New("p", own,
		plugin.BackendDecorator(func(next backend.Backend) backend.Backend { return copyingBackend{next, &inDecorator} }),
		plugin.Around(func(ctx context.Context, _ handler.Call, req *kmsg.OffsetCommitRequest, next plugin.Next[response]) (response, error) {
			defer func() { inMiddleware = append(inMiddleware, req.Topics[0].Partitions[0].Offset) }()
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
	require.Equal(t, sent, inDecorator)
	require.Equal(t, sent, inMiddleware)
}
