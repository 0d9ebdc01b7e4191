package protocol_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

const length protocol.JSONField[string, int] = 1

// broker answers DescribeCluster with a function.
type broker func(*kmsg.DescribeClusterRequest, *kmsg.DescribeClusterResponse) error

func (b broker) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp := kmsg.NewPtrDescribeClusterResponse()
	return resp, b(req.(*kmsg.DescribeClusterRequest), resp)
}

func measure(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) error {
	text, err := length.Question(req)
	if err == nil {
		_, err = length.Answer(resp, len(text))
	}
	return err
}

func TestJSONField(t *testing.T) {
	n, err := length.Ask(t.Context(), broker(measure), "four")
	require.NoError(t, err)
	require.Equal(t, 4, n)

	_, err = length.Ask(t.Context(), broker(measure), strings.Repeat("x", 1<<20))
	require.ErrorIs(t, err, protocol.ErrBadQuery)

	_, err = length.Ask(t.Context(), broker(func(*kmsg.DescribeClusterRequest, *kmsg.DescribeClusterResponse) error { return nil }), "")
	require.ErrorIs(t, err, protocol.ErrNotAnswered)

	_, err = length.Ask(t.Context(), broker(func(_ *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) error {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return nil
	}), "")
	require.ErrorIs(t, err, kerr.ClusterAuthorizationFailed)

	malformed := kmsg.NewPtrDescribeClusterRequest()
	malformed.UnknownTags.Set(uint32(length), []byte("{"))
	_, err = length.Question(malformed)
	require.ErrorIs(t, err, protocol.ErrBadQuery)
}
