package fetch_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// truncating is a store whose epoch rises when its logs are accessed.
type truncating struct{ *fake }

func (s truncating) LeaderEpoch(uuid.UUID) int32 { return int32(min(s.looks, 1)) }

func TestEpochRisesDuringAFetch(t *testing.T) {
	t.Parallel()
	s := truncating{fake: store("a", "b")}
	s.add(t, "a", 0, 100)
	s.add(t, "b", 0, 100)
	req := request(ask{"a", 0, 0, 1000}, ask{"a", 1, 9, 1000}, ask{"b", 0, 0, 1000})
	for i := range 2 {
		req.Topics[0].Partitions[i].CurrentLeaderEpoch = 0
	}
	fenced := kerr.FencedLeaderEpoch.Code
	require.Equal(t, []got{
		{"a", 0, fenced, -1, -1, nil}, {"a", 1, fenced, -1, -1, nil}, {"b", 0, 0, 0, 1, []int{100}},
	}, parts(t, answer(t, s, req)))
}
