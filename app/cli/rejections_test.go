package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheBlamedRecordIsCountedWithinItsPartition(t *testing.T) {
	t.Parallel()
	d := delivery{rejections: &rejections{first: map[rejectionKey]rejection{{0, kerr.InvalidRecord.Code}: {"why", 1}}}}
	fail := func(line int, partition int32) error {
		return d.completed(&inputRecord{Record: kgo.Record{Partition: partition}, location: location{line, line}}, kerr.InvalidRecord)
	}
	require.NoError(t, fail(1, 0))
	require.NoError(t, fail(2, 1))
	require.Error(t, d.failure(), "the command fails even if the blamed record does not exist")
	require.EqualError(t, fail(3, 0), "line 3 was not produced: INVALID_RECORD: why; the other records of its batch, from line 1 on, were not produced either")
}
