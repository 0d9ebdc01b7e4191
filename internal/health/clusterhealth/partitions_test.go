package clusterhealth

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestPartitionsOfASilentLeaderAreNamed(t *testing.T) {
	client, err := kgo.NewClient(kgo.RequestRetries(0), kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("no response")
	}))
	require.NoError(t, err)
	defer client.Close()
	e := &examination{client: client, timeout: time.Second}
	e.checkOffsets(t.Context(), 2, []partition{{"orders", 0, 2}, {"orders", 3, 2}})
	require.Len(t, e.findings, 1)
	require.Equal(t, Unknown, e.findings[0].Status)
	require.Contains(t, e.findings[0].Message, "its 2 partitions (orders/0, orders/3)")
}
