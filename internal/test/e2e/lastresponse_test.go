package e2e

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/rawclient"
)

func dialRaw(t *testing.T, addr string) *rawclient.Conn {
	c, err := rawclient.Dial(addr, "test")
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	require.NoError(t, c.SetDeadline(time.Now().Add(time.Minute)))
	return c
}

func TestConnectionClosesAfterRebootstrapRequired(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, gatewaytest.Start(t))
	req := &kmsg.ApiVersionsRequest{Version: 5, ClientSoftwareName: "a", ClientSoftwareVersion: "1", NodeID: 77}
	for _, want := range []*kerr.Error{kerr.InvalidRequest, kerr.RebootstrapRequired} {
		resp, err := c.Call(req)
		require.NoError(t, err)
		require.Equal(t, want.Code, resp.(*kmsg.ApiVersionsResponse).ErrorCode)
		req.ClusterID = new("another")
	}
	_, err := c.ReadFrame()
	require.ErrorIs(t, err, io.EOF)
}
