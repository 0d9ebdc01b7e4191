package handlertest

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// Spent tests how a handler reacts when the memory budget is exhausted. It calls Handle with a budget that
// refuses every reservation, and fails the test unless Handle returns that error, which may be wrapped. It
// returns the size in bytes of the last reservation that the handler attempted.
func Spent(t testing.TB, h handler.Handler, req kmsg.Request) (asked int64) {
	t.Helper()
	spent := errors.New("spent")
	call := handler.Call{MaxFrame: 1 << 20, Memory: Memory(func(n int64) error {
		asked = n
		return spent
	})}
	_, err := h.Handle(t.Context(), call, req)
	require.ErrorIs(t, err, spent)
	return asked
}

// Gone tests how a handler reacts when its client has disconnected. It calls Handle with a canceled context,
// and fails the test unless the error matches context.Canceled.
func Gone(t testing.TB, h handler.Handler, req kmsg.Request) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := h.Handle(ctx, handler.Call{MaxFrame: 1 << 20}, req)
	require.ErrorIs(t, err, context.Canceled)
}
