package altersharegroupoffsets

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/share/sharetest"
)

func TestChangeOfFailedJobs(t *testing.T) {
	const drop = `{"action": "drop"}`
	both := []string{"read:group:busy", "read:topic:jobs"}
	for name, c := range map[string]struct {
		change     string
		partitions int
		rights     []string
		want       error
	}{
		"a group with members":   {drop, 0, both, nil},
		"no READ on the group":   {drop, 0, []string{"describe:group:busy", "read:topic:jobs"}, kerr.GroupAuthorizationFailed},
		"no READ on the topic":   {drop, 0, []string{"read:group:busy", "describe:topic:jobs"}, kerr.TopicAuthorizationFailed},
		"a reset as well":        {drop, 1, both, kerr.InvalidRequest},
		"a malformed field":      {`{"action": 1}`, 0, both, kerr.InvalidRequest},
		"a cursor of no letters": {`{"action": "retry", "cursor": {"kept_done": true, "letters": [{"next": -5, "end": 9}]}}`, 0, both, nil},
	} {
		t.Run(name, func(t *testing.T) {
			topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: "jobs", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, c.partitions)}
			topic.UnknownTags.Set(uint32(failedjobs.ChangeTag), []byte(c.change))
			req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "busy", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}
			resp, err := open(sharetest.Open(t)).Handle(t.Context(), handler.Call{Access: handlertest.Allowing(c.rights...)}, req)
			require.NoError(t, err)
			require.ErrorIs(t, kerr.ErrorForCode(resp.(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode), c.want)
		})
	}
}

func TestAWindowMustBeginAtItsStartOffset(t *testing.T) {
	e := sharetest.Open(t)
	alter := func(start int64, window []byte) error {
		p := kmsg.AlterShareGroupOffsetsRequestTopicPartition{StartOffset: start}
		failedjobs.WindowTag.Set(&p.UnknownTags, window)
		topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{p}}
		resp, err := open(e).Handle(t.Context(), handler.Call{}, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}})
		require.NoError(t, err)
		return kerr.ErrorForCode(resp.(*kmsg.AlterShareGroupOffsetsResponse).Topics[0].Partitions[0].ErrorCode)
	}
	// It starts at 1, which has had two deliveries, and the next 50 offsets are done.
	window := []byte{2, 2, 0, 4, 100, 2, 0}
	require.ErrorIs(t, alter(0, window), kerr.InvalidRequest)
	require.ErrorIs(t, alter(1, window[:3]), kerr.InvalidRequest)
	require.NoError(t, alter(1, window))
	require.Equal(t, []byte{2, 2, 0, 4, 8, 2, 0}, e.Service.Windows(t.Context(), "g", sharetest.Partition)[0].Window, "it is cut at the log's end")
}
