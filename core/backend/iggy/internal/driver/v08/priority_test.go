package v08_test

import (
	"bytes"
	"net"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zaptest"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// A stream with a connection of its own does not wait behind what all the others
// wait for: the journal goes on while clients write to thousands of new partitions.
func TestPriorityStream(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	f := newFake(t, func(_ *fake, _ net.Conn, code uint32, body []byte) (bool, bool) {
		if (code == cmdSend || code == cmdPoll) && !bytes.Contains(body, []byte("journal")) {
			<-release
		}
		return false, true
	})
	cfg := configFor(f.address())
	cfg.Connections = driver.Connections{Send: 1, Poll: 1, Admin: 1}
	d, err := v08.New(cfg, driver.Options{Log: zaptest.NewLogger(t), PriorityStream: "journal"})
	require.NoError(t, err)
	c := &observed{Driver: d}
	require.NoError(t, c.Start(t.Context()))
	t.Cleanup(c.Close)

	const waiting = 20
	done := make(chan error, 2*waiting)
	for range waiting {
		go func() { done <- c.send(t.Context(), anywhere, 0, messages(1)) }()
		go func() {
			_, err := c.Poll(t.Context(), anywhere, 0, iggcon.FirstPollingStrategy(), 1)
			done <- err
		}()
	}
	require.Eventually(t, func() bool { return f.count(cmdSend) == 1 && f.count(cmdPoll) == 1 }, soon, tick)
	mine := driver.Topic{Stream: "journal", Name: "topic"}
	require.NoError(t, c.send(t.Context(), mine, 0, messages(1)))
	_, err = c.Poll(t.Context(), mine, 0, iggcon.FirstPollingStrategy(), 1)
	require.NoError(t, err)
	require.Equal(t, 2, f.count(cmdSend))
	close(release)
	for range 2 * waiting {
		require.NoError(t, <-done)
	}
}
