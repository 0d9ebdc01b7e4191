package metastore

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestCleanupFixture(t *testing.T) {
	const version1 = `{"pinned":true,"keep":7,"overrun":"2026-01-01T00:00:00Z","evicted":"2026-01-02T00:00:00Z","problem":"blocked","detail":"why","since":"2026-01-03T00:00:00Z"}`
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	want := Cleanup{Pin: logstart.Pin{Pinned: true, Keep: 7}, Overrun: day(1), Evicted: day(2), Problem: "blocked", Detail: "why", Since: day(3)}
	s, err := Open(faketest.NewJournal(), time.Minute)
	require.NoError(t, err)
	p := backend.Partition{Topic: uuid.New(), Index: 2}
	require.NoError(t, s.ChangeCleanup(t.Context(), p, func(c *Cleanup) { *c = want }))
	key := PartitionKey(KeyIncarnation, p) + "c"
	stored, _ := s.Get(key)
	require.Equal(t, version1, string(stored))
	require.Equal(t, want, ReadCleanup(s, p))

	const measured = `{"measured":{"first":1,"end":9,"count":2,"offset":70,"appended":1767225600000000,"rolled":true}}`
	want = Cleanup{Measured: Measured{First: 1, End: 9, Count: 2, Offset: 70, Appended: 1767225600000000, Rolled: true}}
	require.NoError(t, s.ChangeCleanup(t.Context(), p, func(c *Cleanup) { *c = want }))
	stored, _ = s.Get(key)
	require.Equal(t, measured, string(stored))
	require.Equal(t, want, ReadCleanup(s, p))

	const cluster = `{"everywhere":true,"request":{"first":1,"sent":2,"blocked":true},"missing":{"from":3,"to":4}}`
	require.NoError(t, s.Set(t.Context(), key, []byte(cluster)))
	want = Cleanup{Pin: logstart.Pin{Everywhere: true, Request: logstart.Request{First: 1, SentMs: 2, Blocked: true}}, Missing: logstart.Missing{From: 3, To: 4}}
	require.Equal(t, want, ReadCleanup(s, p))
	require.ErrorIs(t, CheckFormat(key, []byte("v2:{}")), format.ErrNewer)
}
