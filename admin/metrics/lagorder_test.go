package metrics

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

// readsPerScan is how many groups of a slowCommits fit into one scan.
const readsPerScan = 10

// slowCommits is a store whose groups take time to read.
type slowCommits struct {
	*fake
	unreadable string
	reads      int
	used       recency
}

func (s *slowCommits) FetchOffsets(ctx context.Context, group string, ps []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	s.reads++
	time.Sleep(orderTimeout/readsPerScan + time.Microsecond)
	if group == s.unreadable {
		return nil, errors.New("damaged")
	}
	return s.fake.FetchOffsets(ctx, group, ps)
}

func (s *slowCommits) commitNow(group string) {
	time.Sleep(time.Second)
	s.committed[group] = map[backend.Partition]backend.CommittedOffset{{Topic: s.id}: {CommitTime: time.Now()}}
}

// scan returns the order of the groups, of which those in live have members.
func (s *slowCommits) scan(t *testing.T, live map[string]string) []string {
	groups, err := s.OffsetGroups(t.Context())
	require.NoError(t, err)
	s.reads = 0
	order := s.used.order(t.Context(), s, live, groups, len(groups))
	require.ElementsMatch(t, groups, order)
	require.LessOrEqual(t, s.reads, readsPerScan)
	return order
}

// newAbandoned returns a store with as many groups as four scans can read.
func newAbandoned() *slowCommits {
	s := &slowCommits{fake: newFake()}
	for i := range 4 * readsPerScan {
		s.commitNow(fmt.Sprint("job-", i))
	}
	return s
}

func TestRecentCommitIsFoundWhateverItsGroupsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAbandoned()
		s.unreadable = "job-17"
		for _, service := range []string{"shipping", "billing", "job-2", "shipping"} {
			s.commitNow(service)
			for range 6 {
				s.scan(t, nil)
			}
			for range 6 {
				require.Equal(t, service, s.scan(t, nil)[0], "every later scan knows it too")
			}
		}
	})
}

func TestGroupWhoseMembersHaveJustLeftIsTheMostRecent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAbandoned()
		s.commit("shipping", 1) // long ago, because its consumers are stuck
		require.Equal(t, "shipping", s.scan(t, map[string]string{"shipping": "classic"})[0])
		for range 6 {
			require.Equal(t, "shipping", s.scan(t, nil)[0])
		}
		require.Equal(t, []string{"job-9", "shipping"}, s.scan(t, map[string]string{"job-9": "classic"})[:2])
	})
}

func TestDeletedGroupsAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAbandoned()
		s.scan(t, nil)
		clear(s.committed)
		require.Empty(t, s.scan(t, nil))
		require.Empty(t, s.used.uses)
	})
}

func TestOnlyTheGroupsThatWereUsedLastAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newAbandoned()
		groups, err := s.OffsetGroups(t.Context())
		require.NoError(t, err)
		scan := func(live map[string]string) (order []string) {
			for range 5 {
				order = s.used.order(t.Context(), s, live, groups, 3)
				require.Len(t, s.used.uses, 3+len(live))
			}
			return order
		}
		require.Equal(t, []string{"job-39", "job-38", "job-37"}, scan(nil))
		s.commitNow("job-5")
		require.Equal(t, []string{"job-7", "job-5", "job-39", "job-38"}, scan(map[string]string{"job-7": "classic"}))
		require.Equal(t, []string{"job-7", "job-5", "job-39"}, scan(nil))
	})
}

func TestForgottenGroupsCountAsOmitted(t *testing.T) {
	s, used := newFake(), new(recency)
	const groups, series = 2 * spareGroups, 10
	for i := range groups {
		s.commit(fmt.Sprint("job-", i), 1)
	}
	topics, err := s.AllTopics(t.Context())
	require.NoError(t, err)
	found, err := lagsOf(t.Context(), s, shares{}, liveGroups{}, used, nil, topics, series)
	require.NoError(t, err)
	require.Len(t, found.committed, series)
	require.Equal(t, groups-series, found.omitted)
	require.Len(t, used.uses, series+spareGroups)
}
