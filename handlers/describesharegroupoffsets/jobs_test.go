package describesharegroupoffsets

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/share/sharetest"
)

// caller sends requests straight to a handler.
type caller struct {
	handler handler.Handler
	call    handler.Call
}

func (c caller) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.handler.Handle(ctx, c.call, req)
}

func TestAQueryOfFailedJobsNeedsDescribeOnBoth(t *testing.T) {
	h := open(sharetest.Open(t))
	query := func(topic string, rights ...string) error {
		client := failedjobs.Client{Requestor: caller{h, handler.Call{Access: handlertest.Allowing(rights...)}}}
		_, err := client.QueryJobs(t.Context(), "g", topic, failedjobs.Query{})
		return err
	}
	require.NoError(t, query("jobs", "describe:group:g", "describe:topic:jobs"))
	require.ErrorIs(t, query("jobs", "describe:topic:jobs"), kerr.GroupAuthorizationFailed)
	require.ErrorIs(t, query("jobs", "describe:group:g"), kerr.TopicAuthorizationFailed)
	require.ErrorIs(t, query("missing", "describe:group:g"), kerr.TopicAuthorizationFailed)
	require.ErrorIs(t, query("missing", "describe:group:g", "describe:topic:missing"), kerr.UnknownTopicOrPartition)
}
