package cli_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/health/restartcheck"
	"github.com/iggykafka/gateway/plugin"
)

func TestCanRestartFailsWithoutACluster(t *testing.T) {
	t.Parallel()
	out, err := execute(t, "cluster", "can-restart", "--wait", "--timeout", "1h", "-b", gatewaytest.Start(t))
	require.Error(t, err)
	require.NotErrorAs(t, err, new(cli.UsageError))
	require.Contains(t, out, "NO  the gateway's storage is not a cluster")
}

func TestCanRestartWaitsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	var checks atomic.Int32
	addr := gatewaytest.Start(t, plugin.New("cluster", plugin.AroundAll(
		func(ctx context.Context, _ handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
			resp, err := next(ctx)
			if asked, ok := req.(*kmsg.DescribeClusterRequest); ok && err == nil && restartcheck.Field.Asked(asked) {
				verdict := restartcheck.Verdict{Safe: checks.Add(1) > 2, Reasons: []string{"the reason"}}
				_, err = restartcheck.Field.Answer(resp.(*kmsg.DescribeClusterResponse), verdict)
			}
			return resp, err
		})))
	out, err := execute(t, "cluster", "can-restart", "-b", addr)
	require.Error(t, err)
	require.Contains(t, out, "NO  the reason")

	out, err = execute(t, "cluster", "can-restart", "--wait", "--timeout", "4m", "-b", addr)
	require.NoError(t, err)
	require.Contains(t, out, "YES  the reason")
	require.EqualValues(t, 3, checks.Load())
}
