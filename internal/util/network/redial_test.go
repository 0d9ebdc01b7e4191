package network

import (
	"context"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestIfRefused(t *testing.T) {
	for name, c := range map[string]struct {
		failure, want   error
		failures, dials int
		roundTrip       time.Duration
	}{
		"a standby refuses": {failure: syscall.ECONNREFUSED, failures: 20, dials: 21},
		"nobody listens":    {failure: syscall.ECONNREFUSED, failures: 100, dials: maxAttempts, want: syscall.ECONNREFUSED},
		"the link is slow":  {failure: syscall.ECONNREFUSED, failures: 100, dials: 4, want: syscall.ECONNREFUSED, roundTrip: maxTime / 4},
		"another error":     {failure: syscall.EHOSTUNREACH, failures: 1, dials: 1, want: syscall.EHOSTUNREACH},
	} {
		synctest.Test(t, func(t *testing.T) {
			dials := 0
			_, err := RedialIfRefused(func(context.Context, string, string) (net.Conn, error) {
				time.Sleep(c.roundTrip)
				dials++
				if dials <= c.failures {
					return nil, &net.OpError{Op: "dial", Err: c.failure}
				}
				return nil, nil
			})(t.Context(), "tcp", "kafka:9092")
			require.ErrorIs(t, err, c.want, name)
			require.Equal(t, c.dials, dials, name)
		})
	}
}
