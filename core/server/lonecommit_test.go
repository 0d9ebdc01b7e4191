package server

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/protocol/wire"
)

func TestCommitsOverlapUnlessTheClientSeemsToWaitForEach(t *testing.T) {
	t.Parallel()
	const sync = time.Second
	// burst has the number of commits in each write, and the number of syncs that they take in sequence.
	type burst struct {
		writes []int
		syncs  int
	}
	for name, test := range map[string]struct {
		secured bool
		group   string
		bursts  []burst
	}{
		"later ones join two":             {false, "g", []burst{{[]int{2, 1, 1}, 1}}},
		"only the first burst waits more": {false, "g", []burst{{[]int{1, 3}, 2}, {[]int{1, 3}, 1}}},
		"a transport may hold another":    {true, "g", []burst{{[]int{1, 1}, 1}}},
		"another may follow a large one":  {false, strings.Repeat("g", wire.ReadAhead), []burst{{[]int{1, 1}, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				commit := func(_ context.Context, call handler.Call, _ *kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, error) {
					call.Overlap.Yield(nil)
					time.Sleep(sync)
					return kmsg.NewPtrOffsetCommitResponse(), nil
				}
				_, connect := greets(t, test.secured, nil, handler.SharingSyncs(handler.For(8, 8, handler.CloseConnection, commit)))
				c := connect()
				request := frame(&kmsg.OffsetCommitRequest{Group: test.group}, 8, 1)
				for _, b := range test.bursts {
					began := time.Now() // of the test's own clock
					go func() {
						for _, n := range b.writes {
							c.sendRaw(slices.Repeat(request, n))
						}
					}()
					for range lists.Sum(b.writes, func(n int) int { return n }) {
						c.receive()
					}
					require.Equal(t, b.syncs, int(time.Since(began)/sync))
				}
			})
		})
	}
}
