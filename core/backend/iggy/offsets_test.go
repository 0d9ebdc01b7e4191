package iggy

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/health/fullness"
)

// Reads come from memory, so that consumers can go on while Iggy is away.
func TestOffsetsWhileIggyIsAway(t *testing.T) {
	t.Parallel()
	f := newFakes(t)
	topic := f.Create("t", 1)
	p := backend.Partition{Topic: topic.ID}
	one := backend.Commit{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: 3, LeaderEpoch: -1, Metadata: "\xff"}}
	require.NoError(t, f.CommitOffsets(t.Context(), "g\x00", []backend.Commit{one}))
	f.Server.Set(func() { f.Server.Err = backend.ErrUnavailable })
	f.Journal.Fail(backend.ErrUnavailable)
	require.ErrorIs(t, f.CommitOffsets(t.Context(), "g", []backend.Commit{one}), backend.ErrUnavailable)
	got, err := f.FetchOffsets(t.Context(), "g\x00", []backend.Partition{p})
	require.NoError(t, err)
	require.Equal(t, "\xff", got[p].Metadata)
	groups, err := f.OffsetGroups(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"g\x00"}, groups)
}

// Offsets are in memory, and any name is one of a group: when there are enough, those
// that are there may be committed anew and deleted, and no others.
func TestOffsetsAreBounded(t *testing.T) {
	t.Parallel()
	f := newFakes(t, func(f *fakes) { f.opts.maxJournalBytes = 2000 })
	topic := f.Create("t", 2)
	annotate := func(group string, index int32, offset int64, metadata string) error {
		p := backend.Partition{Topic: topic.ID, Index: index}
		return f.CommitOffsets(t.Context(), group,
			[]backend.Commit{{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset, Metadata: metadata}}})
	}
	commit := func(group string, index int32, offset int64) error { return annotate(group, index, offset, "") }
	require.NoError(t, annotate("noted", 0, 1, "four"))
	var err error
	groups := 0
	for ; err == nil; groups++ {
		require.Less(t, groups, 2000)
		err = commit(strconv.Itoa(groups), 0, 1)
	}
	require.ErrorIs(t, err, backend.ErrTooLarge)
	require.True(t, cause.IsSharedLimit(err))
	require.Equal(t, fullness.Ratios{fullness.CommittedOffsets: float64(f.Journal.Size()) / 2000}, f.Fullness())
	require.Greater(t, groups, 10)
	require.ErrorIs(t, commit("0", 1, 1), backend.ErrTooLarge, "another partition")
	size := f.Journal.Size()
	require.ErrorIs(t, annotate("0", 0, 2, "m"), backend.ErrTooLarge, "metadata where there was none")
	require.ErrorIs(t, annotate("noted", 0, 2, "fives"), backend.ErrTooLarge, "longer metadata")
	require.Equal(t, size, f.Journal.Size())
	require.NoError(t, annotate("noted", 0, 2, "for4"), "as much as there was")
	require.NoError(t, annotate("noted", 0, 3, "f"), "less")
	require.NoError(t, annotate("noted", 0, -1, ""), "one that deletes")
	require.NoError(t, commit("0", 0, 2))
	require.NoError(t, f.DeleteOffsets(t.Context(), "0"))
	require.NoError(t, commit("another", 1, 1))
}

func TestAdmittedOffsetsPassTheLimit(t *testing.T) {
	t.Parallel()
	f := newFakes(t, func(f *fakes) { f.opts.maxJournalBytes = 2000 })
	commits := []backend.Commit{{Partition: backend.Partition{Topic: f.Create("t", 1).ID}}}
	require.ErrorIs(t, f.AdmitOffsets(t.Context(), strings.Repeat("g", 1<<15), slices.Repeat(commits, 1024)), backend.ErrTooLarge, "above journal.MaxCommit")
	require.NoError(t, f.AdmitOffsets(t.Context(), "admitted", commits))
	require.NoError(t, f.CommitOffsets(t.Context(), strings.Repeat("g", 2000), commits))
	require.ErrorIs(t, f.AdmitOffsets(t.Context(), "late", commits), backend.ErrTooLarge)

	admitted := backend.WithAdmittedOffsets(t.Context())
	require.NoError(t, f.CommitOffsets(admitted, "admitted", commits))
	require.NoError(t, f.CommitOffsets(admitted, strings.Repeat("h", 2000), commits))
	require.ErrorIs(t, f.CommitOffsets(admitted, "beyond twice the limit", commits), backend.ErrTooLarge)
}
