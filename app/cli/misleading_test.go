package cli_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

func TestInputOfKcat(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	run := func(input, line string) (string, error) {
		var out strings.Builder
		err := cli.RunWithInput(t.Context(), append(strings.Fields(line), "-b", addr), nil, strings.NewReader(input), &out, io.Discard)
		return out.String(), err
	}
	const start = `{"topic":"t","partition":0,"offset":7,"tstype":"create","ts":1769860800000,"broker":1,`
	_, err := run(start+`"headers":["a","1","a",null],"key":"größe","payload":"text"}`+"\n"+
		start+`"key":"ö","payload":"\u0000`+"\xff"+`"}`+"\n"+start+`"key":"k","payload":null}`, "produce t -f json --allow-auto-topic-creation")
	require.NoError(t, err)
	for rest, want := range map[string]string{
		`"key":null,"payload":null,"payload_error":"no schema"}`: "the value could not be decoded (no schema)",
		`"key":null,"payload":"text","value_schema_id":1}`:       "run it without -s",
		`"headers":["a"],"key":null,"payload":"text"}`:           `"headers" must be an array`,
		`"value":"a","payload":"b"}`:                             "twice",
	} {
		_, err := run(start+rest, "produce t -f json")
		require.ErrorContains(t, err, want)
	}
	out, err := run("", "consume t -o :end --json")
	require.NoError(t, err)
	require.Equal(t, `{"topic":"t","partition":0,"offset":0,"timestamp":1769860800000,"key":"größe","value":"text","headers":[{"key":"a","value":"1"},{"key":"a","value":null}]}
{"topic":"t","partition":0,"offset":1,"timestamp":1769860800000,"key":"ö","value":null,"value_base64":"AP8=","headers":[]}
{"topic":"t","partition":0,"offset":2,"timestamp":1769860800000,"key":"k","value":null,"headers":[]}
`, out)
}

// None of these may succeed, or move the group.
func TestCommandsThatCannotDoWhatTheySay(t *testing.T) {
	t.Parallel()
	var failing atomic.Int64 // the timestamp for which ListOffsets fails
	s := &scenario{addr: gatewaytest.Start(t, plugin.New("failing", plugin.Around(func(
		ctx context.Context, _ handler.Call, req *kmsg.ListOffsetsRequest, next plugin.Next[*kmsg.ListOffsetsResponse],
	) (*kmsg.ListOffsetsResponse, error) {
		fails := req.Topics[0].Partitions[0].Timestamp == failing.Load()
		resp, err := next(ctx)
		if err == nil && fails {
			resp.Topics[0].Partitions[0].ErrorCode, resp.Topics[0].Partitions[0].Offset = kerr.UnknownServerError.Code, -1
		}
		return resp, err
	})))}
	run := func(line string) string { return s.run(t, strings.Fields(line)) }
	run("topics create t")
	s.produce(t, "t", 0, 5)
	run("groups reset g -t t --to-offset 3 --execute")
	for _, c := range []struct {
		failing    int64
		line, want string
	}{
		{start.UnixMilli(), "groups reset g --to-time 1700000000 --execute", "error: t/0: UNKNOWN_SERVER_ERROR"},
		{-1, "groups describe g", "error: g: the lag is incomplete: t/0: UNKNOWN_SERVER_ERROR"},
		{-1, "topics describe t", "error: t/0: UNKNOWN_SERVER_ERROR"},
		{0, "groups reset g --to-earliest=false --execute", "usage: "},
		{0, "groups list --state Stabel", "usage: --state"},
		{0, "topics alter t --set retention.ms=500us", "error: --set retention.ms"},
		{0, "consume t -o 4:2", "before it starts"},
	} {
		failing.Store(c.failing)
		require.Contains(t, run(c.line), c.want, c.line)
	}
	require.Contains(t, run("groups describe g --json"), `"committed": 3`)
}

// An empty table or a JSON null would suggest that there are no topics.
func TestTopicsPrintNothingIfTheirOffsetsAreDenied(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, plugin.New("denying", plugin.Around(func(
		ctx context.Context, _ handler.Call, _ *kmsg.ListOffsetsRequest, next plugin.Next[*kmsg.ListOffsetsResponse],
	) (*kmsg.ListOffsetsResponse, error) {
		resp, err := next(ctx)
		if err == nil {
			resp.Topics[0].Partitions[0].ErrorCode = kerr.TopicAuthorizationFailed.Code
		}
		return resp, err
	})))
	_, err := execute(t, "topics", "create", "t", "--bootstrap", addr)
	require.NoError(t, err)
	for _, line := range []string{"topics list", "topics list --json", "topics describe t", "topics describe t --json"} {
		out, err := execute(t, append(strings.Fields(line), "--bootstrap", addr)...)
		require.ErrorContains(t, err, "TOPIC_AUTHORIZATION_FAILED", line)
		require.Empty(t, out, line)
	}
}
