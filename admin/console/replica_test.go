package console

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// hiddenTopic is an authorizer that allows everything except describing one topic.
type hiddenTopic struct {
	security.Authorizer
	name string
}

func (h hiddenTopic) Authorize(_ context.Context, _ security.Requester, op kmsg.ACLOperation, on security.Resource) bool {
	return op != kmsg.ACLOperationDescribe || on != viewer.Topic(h.name)
}

// fixedReplica always reports the same status.
type fixedReplica replicastatus.Status

func (f fixedReplica) Status(context.Context) *replicastatus.Status {
	return new(replicastatus.Status(f))
}

func TestReplicaPageHidesExcludedTopicsThatTheUserMayNotDescribe(t *testing.T) {
	t.Parallel()
	pages := replicaPages{
		replicas:     fixedReplica{LeftOut: []string{"the topic logs", "the topic salaries", "the ACLs"}},
		showsDetails: func() bool { return true },
	}
	leftOut := func(policy viewer.Policy) string {
		ctx := policy.With(t.Context(), security.Requester{})
		page, err := pages.replica(ctx, httptest.NewRequest(http.MethodGet, Root+"replica", nil))
		require.NoError(t, err)
		return page.(replicaPage).LeftOut
	}
	require.Equal(t, "the topic logs, the topic salaries and the ACLs", leftOut(viewer.Policy{}))
	require.Equal(t, "the topic logs and the ACLs", leftOut(viewer.Policy{Authorizer: hiddenTopic{name: "salaries"}}))
}
