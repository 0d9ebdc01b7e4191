package dispatch

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
)

type outcomes struct {
	security.Audit
	all []security.Outcome
}

func (o *outcomes) Changed(_ security.Requester, _ kmsg.Key, c security.Change) {
	o.all = append(o.all, c.Outcome)
}

// deleteRecords returns a function that sends DeleteRecords for a topic over one connection.
func deleteRecords(t *testing.T, audit *outcomes, a security.Authorizer, handle func(context.Context, handler.Call, *kmsg.DeleteRecordsRequest) (*kmsg.DeleteRecordsResponse, error)) func(string) error {
	table, err := NewTable([]handler.Handler{handler.New(0, 2, guard.SchemaOf(new(kmsg.DeleteRecordsRequest)), handler.CloseConnection, handle)}, nil)
	require.NoError(t, err)
	d, err := New(table, Limits{}, nil, WithAuthorizer(a, nil))
	require.NoError(t, err)
	from, key := &Caller{Peer: &handler.Peer{}}, kmsg.DeleteRecords.Int16()
	return func(topic string) error {
		call := d.newCall(from, key)
		call.Audit, call.Memory = audit, nil
		_, err := d.handle(t.Context(), d.routes[key], from, call, &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic}}})
		return err
	}
}

func TestChangeWithoutAResponseIsAudited(t *testing.T) {
	t.Parallel()
	// The authorizer allows operations only on topics.
	for on, want := range map[kmsg.ACLResourceType]security.Outcome{kmsg.ACLResourceTypeTopic: security.ChangeUnknown, kmsg.ACLResourceTypeGroup: security.ChangeRefused} {
		var audit outcomes
		send := deleteRecords(t, &audit, &impatient{}, func(ctx context.Context, call handler.Call, req *kmsg.DeleteRecordsRequest) (*kmsg.DeleteRecordsResponse, error) {
			call.Allowed(ctx, kmsg.ACLOperationDelete, on, "t")
			if req.Topics[0].Topic == "panics" {
				panic("a bug")
			}
			return nil, context.Canceled
		})
		require.ErrorIs(t, send("t"), context.Canceled)
		require.Panics(t, func() { _ = send("panics") })
		require.Equal(t, []security.Outcome{want, want}, audit.all)
	}
}

func TestDeleteRecordsIsAuditedOnceWithinABound(t *testing.T) {
	t.Parallel()
	var audit outcomes
	send := deleteRecords(t, &audit, nil, func(_ context.Context, _ handler.Call, req *kmsg.DeleteRecordsRequest) (*kmsg.DeleteRecordsResponse, error) {
		partly := []kmsg.DeleteRecordsResponseTopicPartition{{ErrorCode: 3}, {Partition: 1}}
		return &kmsg.DeleteRecordsResponse{Topics: []kmsg.DeleteRecordsResponseTopic{{Topic: req.Topics[0].Topic, Partitions: partly}}}, nil
	})
	for i := range 2 * 1024 {
		require.NoError(t, send(fmt.Sprint(i%1024)))
	}
	require.Len(t, audit.all, 1024)
	require.Equal(t, security.ChangeMade, audit.all[0])
	require.NoError(t, send("one more"))
	require.NoError(t, send("0"))
	require.Len(t, audit.all, 1026, "the connection has forgotten its topics")
}
