package cli_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// refusing denies one topic in a request for all topics.
type refusing struct{ handler.Handler }

func (r refusing) Handle(ctx context.Context, call handler.Call, req kmsg.Request) (kmsg.Response, error) {
	resp, err := r.Handler.Handle(ctx, call, req)
	if found, ok := resp.(*kmsg.MetadataResponse); ok && req.(*kmsg.MetadataRequest).Topics == nil {
		topic := kmsg.NewMetadataResponseTopic()
		topic.Topic, topic.ErrorCode = kmsg.StringPtr("secret"), kerr.TopicAuthorizationFailed.Code
		found.Topics = append(found.Topics, topic)
	}
	return resp, err
}

// A denied request for all resources is an error, not an empty result.
func TestRefusalOfAllTopics(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, plugin.New("refusing", handler.Replace(kmsg.Metadata, func(h handler.Handler) handler.Handler { return refusing{h} })))
	_, err := execute(t, "topics", "create", "orders", "-p", "1", "--bootstrap", addr)
	require.NoError(t, err)
	for _, command := range [][]string{{"topics", "list", "--internal"}, {"topics", "list"}} {
		out, err := execute(t, append(command, "--bootstrap", addr)...)
		require.ErrorContains(t, err, "TOPIC_AUTHORIZATION_FAILED", command)
		require.NotContains(t, err.Error(), ": TOPIC", "there is no name to put in front")
		require.Empty(t, out, command)
	}
}

// A denied topic hides only the groups that read it, and fails no list.
func TestRefusalOfOneGroupsTopics(t *testing.T) {
	t.Parallel()
	g := newGuest(t)
	out, err := execute(t, append([]string{"groups", "describe", "her-herorders", "her-members"}, g.flags...)...)
	require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
	require.Contains(t, out, "her-herorders")
	require.NotContains(t, out, "her-members")
	out, err = execute(t, append([]string{"groups", "list"}, g.flags...)...)
	require.NoError(t, err)
	require.Regexp(t, `her-members .* -\n`, out)
}
