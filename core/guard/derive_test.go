package guard_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
)

func TestOfEqualsAWrittenSchema(t *testing.T) {
	written := guard.Body(9,
		guard.Array[kmsg.MetadataRequestTopic](guard.UUID().Since(10).Until(13), guard.String().NullableSince(10).Until(13)).NullableSince(1).Until(13),
		guard.Bool().Since(4).Until(13), guard.Bool().Since(8).Until(10), guard.Bool().Since(8).Until(13),
	)
	require.Equal(t, written, guard.SchemaOf(new(kmsg.MetadataRequest)))
}

// The handlers' conformance tests do much more for the requests that are served.
func TestOfDescribesEveryRequest(t *testing.T) {
	requests := []kmsg.Request{
		&kmsg.FetchRequest{ClusterID: new("a tagged field")},
		&kmsg.FetchSnapshotRequest{Topics: []kmsg.FetchSnapshotRequestTopic{{Partitions: make([]kmsg.FetchSnapshotRequestTopicPartition, 3)}}},
	}
	for key := range int16(kmsg.MaxKey + 1) {
		if req := kmsg.RequestForKey(key); req != nil {
			requests = append(requests, req)
		}
	}
	for _, req := range requests {
		for version := range req.MaxVersion() + 1 {
			req.SetVersion(version)
			found, err := guard.SchemaOf(req).Check(version, req.AppendTo(nil), 1<<20)
			require.NoError(t, err, "%T v%d", req, version)
			require.Zero(t, found.Rest, "%T v%d", req, version)
		}
	}
}
