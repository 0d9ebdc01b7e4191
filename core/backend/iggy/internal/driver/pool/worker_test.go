package pool

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
)

// Nothing waits for the response to a ping that is sent ahead, and no request follows it.
func TestIdleConnectionTimesOutAfterAPingAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := config("127.0.0.1:1") // the pool is not started
		cfg.RequestTimeout = time.Second
		p := newPool(t, cfg, zap.NewNop())
		p.opts.OnlyPingsCount = true
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		w := &worker{pool: p, lane: Priority, session: new(toySession), took: slowRequest}
		c := newConn(near, p.protocol, w.session, 0)
		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()
		w.serve(ctx, c, nil)
		c.shutdown()
		require.ErrorIs(t, c.cause, transport.ErrTimeout)
		require.EqualValues(t, 1, c.pingsAhead.Load())
	})
}
