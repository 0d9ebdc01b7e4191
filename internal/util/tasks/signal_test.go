package tasks

import (
	"testing"

	"github.com/stretchr/testify/require"
)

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
