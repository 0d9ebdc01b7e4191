package cause

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errDown = errors.New("192.0.2.1 is down")

func TestNoteDoesNotReachLaterRequests(t *testing.T) {
	ctx, began := WithNotes(t.Context()), time.Now()
	Note(t.Context(), errDown)
	require.NoError(t, Since(t.Context(), began))
	require.NoError(t, Since(ctx, began))
	Note(ctx, errDown)
	require.Equal(t, errDown, Since(ctx, began))
	require.NoError(t, Since(ctx, time.Now().Add(time.Second)))
}

func TestRedactedErrorKeepsItsCause(t *testing.T) {
	err := fmt.Errorf("lookup: %w", Redact(ByClient(errDown), errors.New("unavailable")))
	require.EqualError(t, err, "lookup: unavailable")
	require.ErrorIs(t, Full(err), errDown)
	require.True(t, IsClient(Full(err)))
	require.False(t, IsClient(Full(errDown)))
}
