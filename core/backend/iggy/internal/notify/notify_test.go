package notify

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestNotifyWakesOnlyEarlierWaiters(t *testing.T) {
	var s Signal
	s.Notify()
	first, second := s.Next(), s.Next()
	s.Notify()
	<-first
	<-second
	select {
	case <-s.Next():
		require.Fail(t, "woken without a notification")
	default:
	}
}
