package recordage_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/topics/recordage"
)

func TestFromAppend(t *testing.T) {
	t.Parallel()
	embedded, iggy := struct{}{}, struct{ backend.TopicFormats }{}
	require.True(t, recordage.FromAppend(embedded, kmsg.ConfigSourceDefaultConfig))
	for _, set := range []kmsg.ConfigSource{
		kmsg.ConfigSourceDynamicTopicConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig, kmsg.ConfigSourceStaticBrokerConfig,
	} {
		require.False(t, recordage.FromAppend(embedded, set), set)
		require.True(t, recordage.FromAppend(iggy, set), set)
	}
}

func TestMarkSize(t *testing.T) {
	t.Parallel()
	resp := kmsg.DescribeConfigsResponse{Version: 4, Resources: make([]kmsg.DescribeConfigsResponseResource, 1)}
	plain := len(resp.AppendTo(nil))
	recordage.Mark(&resp.Resources[0].UnknownTags)
	require.Len(t, resp.AppendTo(nil), plain+recordage.MarkSize)
}
