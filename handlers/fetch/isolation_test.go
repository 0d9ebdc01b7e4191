package fetch_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

func transactionalLog(t *testing.T) (backend.Backend, backend.Partition) {
	s := embeddedtest.Open(t)
	topic, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: "a", Partitions: 1})
	require.NoError(t, err)
	return s, backend.Partition{Topic: topic.ID}
}

// Undecided bytes do not count towards min_bytes, and a marker ends the wait.
func TestReadCommittedWaitsForMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := transactionalLog(t)
		plain := recordtest.Values("plain").Batch(t)
		require.NoError(t, s.Append(t.Context(), []backend.Append{{Partition: p, Batch: plain}})[0].Err)
		require.NoError(t, txntest.Append(t, s, p, recordtest.Values("open").From(7, 0, 0)).Err)

		req := request(ask{"a", 0, 0, mib})
		req.IsolationLevel, req.MinBytes, req.MaxWaitMillis = 1, int32(len(plain.Bytes))+1, 60_000
		done := make(chan *kmsg.FetchResponse, 1)
		go func() { done <- answer(t, s, req) }()
		synctest.Wait()
		require.Empty(t, done)

		require.NoError(t, txntest.End(t, s, backend.Marker{Partition: p, ProducerID: 7, Commit: true}))
		synctest.Wait()
		require.Len(t, done, 1)
		require.Len(t, parts(t, <-done)[0].Batches, 3)
	})
}

func TestAbortedTransactionsFitIntoTheFrame(t *testing.T) {
	s, p := transactionalLog(t)
	const producers, frame = 200, 8000
	for id := range int64(producers) {
		require.NoError(t, txntest.Append(t, s, p, recordtest.Values("").From(id, 0, 0)).Err)
	}
	for id := range int64(producers) {
		require.NoError(t, txntest.End(t, s, backend.Marker{Partition: p, ProducerID: id}))
	}
	req := request(ask{"a", 0, 0, mib})
	req.IsolationLevel = 1
	resp := answerTo(t, t.Context(), handler.Call{MaxFrame: frame}, s, req)
	require.Len(t, resp.Topics[0].Partitions[0].AbortedTransactions, len(parts(t, resp)[0].Batches))
	require.InDelta(t, frame-300, handlertest.Size(resp, req.Version), 290)
}

func TestResponseKeepsRequestOrder(t *testing.T) {
	s := store("a", "b")
	s.add(t, "b", 0, 100)
	s.add(t, "a", 1, 200)
	resp := answer(t, s, request(ask{"a", 0, 0, mib}, ask{"b", 0, 0, mib}, ask{"a", 1, 0, mib}))
	require.Equal(t, []got{{"a", 0, 0, 0, 0, nil}, {"b", 0, 0, 0, 1, []int{100}}, {"a", 1, 0, 0, 1, []int{200}}}, parts(t, resp))
}
