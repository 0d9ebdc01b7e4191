package embedded_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/health/fullness"
)

// limited is a store with a topic of two partitions, and capacity for about
// forty offsets.
type limited struct {
	*box
	topic backend.Topic
}

const offsetLimit = 2000

func newLimited(t *testing.T) limited {
	b := newBox(t, nil, withoutSync())
	b.store.LimitOffsets(offsetLimit)
	topic, err := b.store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 2})
	require.NoError(t, err)
	return limited{b, topic}
}

// count triggers the first recount after a start, with a commit.
func (l limited) count(t *testing.T) {
	t.Helper()
	require.NoError(t, l.commit(t, "g0", 0, 1, ""))
	require.Eventually(t, l.store.OffsetsCounted, time.Minute, time.Millisecond)
}

func (l limited) commit(t *testing.T, group string, index int32, offset int64, metadata string) error {
	t.Helper()
	p := backend.Partition{Topic: l.topic.ID, Index: index}
	return l.store.CommitOffsets(t.Context(), group,
		[]backend.Commit{{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset, Metadata: metadata}}})
}

// fill commits for new groups until one is rejected, and returns the number of
// groups.
func (l limited) fill(t *testing.T) (groups int) {
	t.Helper()
	for {
		require.Less(t, groups, 1000)
		err := l.commit(t, fmt.Sprint("g", groups), 0, 1, "")
		if err != nil {
			require.ErrorIs(t, err, backend.ErrTooLarge)
			require.ErrorContains(t, err, "committed offsets have reached the limit of 2000 bytes")
			return groups
		}
		groups++
	}
}

// fillCompletely repeats fill until even an exact count leaves no room. One fill can end early, because
// a recount counts a commit twice if that follows its beginning and precedes its scan.
func (l limited) fillCompletely(t *testing.T) (groups int) {
	t.Helper()
	for {
		l.store.LimitOffsets(offsetLimit) // as after a start
		l.count(t)
		before := groups
		groups = l.fill(t)
		if groups == before {
			return groups
		}
	}
}

// At the limit, existing offsets can be updated and deleted, but no new ones
// added. Deletions free capacity.
func TestOffsetsAreBounded(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	// A recount can miss the commit in flight, and so admit one group too many. That one is deleted again.
	const groupsThatFit = 41
	require.Contains(t, []int{groupsThatFit, groupsThatFit + 1}, l.fillCompletely(t))
	require.NoError(t, l.store.DeleteOffsets(t.Context(), fmt.Sprint("g", groupsThatFit)))

	require.ErrorIs(t, l.commit(t, "g0", 1, 1, ""), backend.ErrTooLarge, "another partition")
	require.ErrorIs(t, l.commit(t, "g0", 0, 2, strings.Repeat("m", 100)), backend.ErrTooLarge, "more metadata")
	require.NoError(t, l.commit(t, "g0", 0, 2, ""))
	require.NoError(t, l.commit(t, "g1", 0, -1, ""), "a commit that deletes")
	found, err := l.store.FetchOffsets(t.Context(), "g0", nil)
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.NoError(t, l.store.DeleteOffsets(t.Context(), "g0"))
	// A store that has just counted does not count again at once.
	require.Eventually(t, func() bool { return l.commit(t, "another", 1, 1, "") == nil }, time.Minute, time.Millisecond)
	used, err := l.store.OffsetBytes()
	require.NoError(t, err)
	require.LessOrEqual(t, used, int64(offsetLimit))
}

func TestFullStoreIsToldFromALargeCommit(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	l.count(t)
	err := l.commit(t, "large", 0, 1, strings.Repeat("m", offsetLimit))
	require.ErrorIs(t, err, backend.ErrTooLarge)
	require.False(t, cause.IsSharedLimit(err))

	l.fillCompletely(t)
	require.True(t, cause.IsSharedLimit(l.commit(t, "one too many", 0, 1, "")))
	require.InDelta(t, 1, l.store.Fullness()[fullness.CommittedOffsets], 0.05)
}

// Repeated commits of an offset use no more capacity than one. Deleting a topic
// frees the capacity of its offsets.
func TestOffsetsThatAreReplacedTakeNoRoom(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	for i := range 100 * int64(offsetLimit) / 50 {
		require.NoError(t, l.commit(t, "g", 0, i, ""))
	}
	require.NoError(t, l.commit(t, "g", 1, 0, ""))
	l.fill(t)
	require.NoError(t, l.store.DeleteTopic(t.Context(), l.topic.ID))
	var err error
	l.topic, err = l.store.CreateTopic(t.Context(), backend.NewTopic{Name: "t2", Partitions: 2})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return l.commit(t, "g", 0, 0, "") == nil }, time.Minute, time.Millisecond)
}

// The limit holds for a store that was already full when it opened, and for
// concurrent commits.
func TestOffsetsAreBoundedAtOnce(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	l.count(t)
	var work sync.WaitGroup
	for w := range 8 {
		work.Go(func() {
			for i := range 100 {
				_ = l.commit(t, fmt.Sprintf("%d-%d", w, i), 0, 1, "")
			}
		})
	}
	work.Wait()
	l.fillCompletely(t)
	used, err := l.store.OffsetBytes()
	require.NoError(t, err)
	const onTheirWay = 8 * 100 // a count may miss what is committed meanwhile
	require.LessOrEqual(t, used, int64(offsetLimit+onTheirWay))
	l.store.LimitOffsets(offsetLimit) // as after a start
	l.count(t)
	require.ErrorIs(t, l.commit(t, "late", 0, 1, ""), backend.ErrTooLarge)
}

// A recount runs in the background and blocks neither commits nor topic
// deletions. Only one runs at a time.
func TestOffsetsAreCountedBehindCommits(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	var counts atomic.Int32
	begun, let := make(chan struct{}), make(chan struct{})
	l.store.BeforeCount(func(quit <-chan struct{}) {
		if counts.Add(1) == 1 {
			close(begun)
		}
		select {
		case <-let:
		case <-quit:
		}
	})
	other, err := l.store.CreateTopic(t.Context(), backend.NewTopic{Name: "other", Partitions: 1})
	require.NoError(t, err)
	require.NoError(t, l.commit(t, "g", 0, 0, ""))
	<-begun
	require.NoError(t, l.store.DeleteTopic(t.Context(), other.ID))
	// Updates need no capacity, and some is available for new offsets until the
	// recount finishes.
	for i := range int64(offsetLimit) {
		require.NoError(t, l.commit(t, "g", 0, i, ""))
	}
	require.Less(t, l.fill(t), 3)
	require.NoError(t, l.commit(t, "g", 0, 1, ""))
	require.False(t, l.store.OffsetsCounted())
	require.EqualValues(t, 1, counts.Load())
	close(let)
	require.Eventually(t, l.store.OffsetsCounted, time.Minute, time.Millisecond)
	require.NoError(t, l.commit(t, "another", 0, 1, ""))
}

// Closing the store stops a recount.
func TestCloseEndsACountOfOffsets(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	begun := make(chan struct{})
	l.store.BeforeCount(func(quit <-chan struct{}) {
		close(begun)
		<-quit
	})
	require.NoError(t, l.commit(t, "g", 0, 0, ""))
	<-begun
	require.NoError(t, l.store.Close())
	require.False(t, l.store.OffsetsCounted())
}

func TestAdmittedOffsetsPassTheLimit(t *testing.T) {
	t.Parallel()
	l := newLimited(t)
	l.count(t)
	commits := []backend.Commit{{Partition: backend.Partition{Topic: l.topic.ID}}}
	const group = "a group whose offset is larger than any other"
	require.NoError(t, l.store.AdmitOffsets(t.Context(), group, commits))
	l.fillCompletely(t)
	require.NoError(t, l.store.CommitOffsets(backend.WithAdmittedOffsets(t.Context()), group, commits))
	require.ErrorIs(t, l.store.AdmitOffsets(t.Context(), group+"2", commits), backend.ErrTooLarge)
	require.NoError(t, l.store.AdmitOffsets(t.Context(), group, commits), "it replaces an offset")

	commits[0].Metadata = string(make([]byte, 2*offsetLimit))
	require.ErrorIs(t, l.store.CommitOffsets(backend.WithAdmittedOffsets(t.Context()), group, commits), backend.ErrTooLarge)
}
