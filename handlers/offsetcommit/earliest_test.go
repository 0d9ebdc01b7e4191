package offsetcommit_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/handlers/offsetcommit"
)

// trimmed is a store whose logs start at offset 10.
type trimmed struct {
	*store
	boundsErr   error
	boundsCalls int
}

func (s *trimmed) Bounds(context.Context, backend.Partition) (backend.Bounds, error) {
	s.boundsCalls++
	return backend.Bounds{Start: 10, End: 100}, s.boundsErr
}

// committing returns a request for the partitions 0 and 1.
func committing(version int16, first, second int64) *kmsg.OffsetCommitRequest {
	req := request(version, "g", 0, 1)
	partitions := req.Topics[0].Partitions
	partitions[0].Offset, partitions[1].Offset = first, second
	partitions[0].LeaderEpoch, partitions[0].Metadata = 3, new("m")
	return req
}

func TestEarliestIsStoredAsTheLogStart(t *testing.T) {
	for version := int16(2); version <= 10; version++ {
		s := &trimmed{store: newStore()}
		require.Equal(t, []int16{0, 0}, codes(t, offsetcommit.New(accepting(), s, limits), committing(version, -2, -1)))
		require.Equal(t, []string{`group "g"
  topic 1 partition 0 offset 10 epoch -1 metadata "m"
  topic 1 partition 1 offset -1 epoch -1 metadata ""`}, s.calls)
		require.Equal(t, 1, s.boundsCalls)
	}
}

func TestFailedLookupOfTheLogStartIsRetriable(t *testing.T) {
	retry := kerr.CoordinatorLoadInProgress.Code
	for _, err := range []error{backend.ErrNotLeader, backend.ErrUnavailable, backend.ErrStorage, context.DeadlineExceeded, errors.New("unforeseen")} {
		s := &trimmed{store: newStore(), boundsErr: err}
		h := offsetcommit.New(accepting(), s, limits)
		require.Equal(t, []int16{retry, retry}, codes(t, h, committing(8, -2, -2)), err)
		require.Empty(t, s.calls, err)
		require.Equal(t, 1, s.boundsCalls, err)

		require.Equal(t, []int16{retry, 0}, codes(t, h, committing(8, -2, 7)), err)
		require.Equal(t, []string{"group \"g\"\n  topic 1 partition 1 offset 7 epoch -1 metadata \"\""}, s.calls)
	}

	deleted := &trimmed{store: newStore(), boundsErr: backend.ErrUnknownTopic}
	require.Equal(t, []int16{kerr.UnknownTopicOrPartition.Code, 0}, codes(t, offsetcommit.New(accepting(), deleted, limits), committing(8, -2, 7)))
}
