package failedjobs

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func FuzzParseID(f *testing.F) {
	for _, text := range []string{"jobs:0:17", "jobs:0", "jobs:-1:2", ":0:0", "jobs:0:1:2", "jobs:4294967296:0"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		id, err := ParseID(text)
		if err != nil {
			require.ErrorContains(t, err, "TOPIC:PARTITION:OFFSET")
			return
		}
		again, err := ParseID(id.String())
		require.NoError(t, err)
		require.Equal(t, id, again)
		require.Equal(t, 2, strings.Count(text, ":"))
	})
}

func TestBookmarkGroups(t *testing.T) {
	group, topic, ok := OwnerOfBookmarks(BookmarkGroup("a:b", "jobs"))
	require.Equal(t, []any{"a:b", "jobs", true}, []any{group, topic, ok})
	require.False(t, IsBookmarkGroup("dlq.jobs:workers"))
	long := strings.Repeat("g", math.MaxInt16-1)
	require.Less(t, len(BookmarkGroup(long+"1", "jobs")), math.MaxInt16)
	require.NotEqual(t, BookmarkGroup(long+"1", "jobs"), BookmarkGroup(long+"2", "jobs"))
}

func TestTheLargestPageFitsItsTag(t *testing.T) {
	id, at := ID{strings.Repeat("t", 249), math.MaxInt32, math.MaxInt64}, time.Unix(1<<33, 1)
	var report Report
	for range PageSize {
		report.Jobs = append(report.Jobs, Job{ID: id, State: AwaitingLetter, Cause: Rejected, Deliveries: math.MaxInt16, Letter: id, LetterTime: at})
	}
	var tags kmsg.Tags
	ReportTag.Set(&tags, report)
	decoded, err := ReportTag.In(&tags)
	require.NoError(t, err)
	require.Len(t, decoded.Jobs, PageSize)
}

// olderServer ignores tagged fields, as Kafka does.
type olderServer struct{ alterCode int16 }

func (s olderServer) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if alter, ok := req.(*kmsg.AlterShareGroupOffsetsRequest); ok {
		if len(alter.Topics[0].Partitions) > 0 {
			return nil, kerr.InvalidRequest
		}
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: s.alterCode, Topics: make([]kmsg.AlterShareGroupOffsetsResponseTopic, 1)}, nil
	}
	return &kmsg.DescribeShareGroupOffsetsResponse{Groups: make([]kmsg.DescribeShareGroupOffsetsResponseGroup, 1)}, nil
}

func TestAnOlderServerIsAnErrorAndNotAnEmptyList(t *testing.T) {
	for _, code := range []int16{0, kerr.NonEmptyGroup.Code} {
		c := Client{olderServer{code}}
		_, err := c.Counts(t.Context(), "g")
		require.ErrorIs(t, err, ErrUnsupported)
		_, err = c.QueryJobs(t.Context(), "g", "jobs", Query{})
		require.ErrorIs(t, err, ErrUnsupported)
		_, err = c.Apply(t.Context(), "g", Retry, All("jobs"), func(Progress) bool { return true })
		require.ErrorIs(t, err, ErrUnsupported)
	}
}
