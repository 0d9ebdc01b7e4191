package lease

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestHolderActsOnlyWithinTheGraceOfAConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ended := New(20*time.Second, time.Second), make(chan struct{})
		close(ended) // so that Await does not wait
		require.ErrorIs(t, l.Await(t.Context(), nil), ErrUnconfirmed)
		first := time.Now()
		l.Grant(first)
		time.Sleep(900*time.Millisecond - 1)
		require.NoError(t, l.Await(t.Context(), ended))
		time.Sleep(time.Nanosecond)
		require.ErrorIs(t, l.Await(t.Context(), ended), ErrUnconfirmed)
		require.True(t, l.Lasts())

		time.Sleep(18 * time.Second)
		l.Confirm(time.Now())
		l.Confirm(first)
		require.NoError(t, l.Await(t.Context(), ended), "a late confirmation does not undo a newer one")
		require.False(t, l.Lasts(), "a confirmation is no grant")
	})
}

func TestAwaitTakesOnlyAConfirmationThatProvesSomething(t *testing.T) {
	for name, c := range map[string]struct {
		asked, arrives time.Duration // relative to the call
		want           error
	}{
		"recent":                       {-time.Millisecond, time.Millisecond, nil},
		"slow, but requested later":    {time.Millisecond, 2 * time.Second, nil},
		"slow, and requested too soon": {-time.Millisecond, 2 * time.Second, ErrUnconfirmed},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := New(20*time.Second, time.Second)
			l.Grant(time.Now())
			time.Sleep(time.Second)
			asked := time.Now().Add(c.asked)
			time.AfterFunc(c.arrives, func() { l.Confirm(asked) })
			require.Equal(t, c.want, l.Await(t.Context(), nil), name)
		})
	}
}
