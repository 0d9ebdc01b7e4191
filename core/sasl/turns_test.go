package sasl_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
)

// A throttled address that keeps sending tokens that do not fail, with or
// without a valid user, does not lock out another throttled address.
func TestNoSuspectKeepsTheTurn(t *testing.T) {
	t.Parallel()
	const one, two, shared = "10.0.0.1", "10.0.0.2", "10.0.0.3"
	for name, floods := range map[string]map[string][]string{
		"successful authentications":       {one: {"right"}},
		"unfinished exchanges":             {one: {"more"}},
		"unfinished exchanges and guesses": {one: {"more"}, two: {"right", "wrong"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, err := sasl.New(sasl.DefaultConfig(), []sasl.Mechanism{guessed{}}, nil, nil)
				require.NoError(t, err)
				ctx, stop := context.WithCancel(t.Context())
				login := func(host, token string) bool {
					session := s.Session(security.Requester{Host: host}, nil)
					session.Handshake(1, "GUESSED")
					a := session.Authenticate(ctx, []byte(token))
					return a.Err == nil && a.Code == 0
				}
				for _, host := range []string{one, two, shared} {
					for range 4 {
						login(host, "wrong")
					}
				}
				require.True(t, login(two, "right"))
				var all sync.WaitGroup
				for host, tokens := range floods {
					for range 60 {
						all.Go(func() {
							for i := 0; ctx.Err() == nil; i++ {
								login(host, tokens[i%len(tokens)])
							}
						})
					}
				}
				time.Sleep(time.Second)
				began := time.Now()
				in := login(shared, "right")
				took := time.Since(began)
				stop()
				all.Wait()
				require.True(t, in)
				require.Less(t, took, time.Second)
			})
		})
	}
}
