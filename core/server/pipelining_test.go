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

func TestRequestsOverlapUnlessTheClientSeemsToWaitForEach(t *testing.T) {
	t.Parallel()
	const sync = time.Second
	// burst has the number of commits in each write, and the number of syncs that they take in sequence.
	type burst struct {
		writes []int
		syncs  int
	}
	afterLoneOnes := func(later ...burst) []burst {
		return append(slices.Repeat([]burst{{[]int{1}, 1}}, firstYields+furtherYields), later...)
	}
	for name, test := range map[string]struct {
		secured bool
		group   string
		bursts  []burst
	}{
		"a first burst shares a sync":                {false, "g", []burst{{[]int{1, 3}, 1}, {[]int{1, 3}, 1}}},
		"so it does with a transport":                {true, "g", []burst{{[]int{1, 1}, 1}}},
		"so it does with large requests":             {false, strings.Repeat("g", wire.ReadAhead), []burst{{[]int{1, 1}, 1}}},
		"one burst after lone ones waits":            {false, "g", afterLoneOnes(burst{[]int{1, 3}, 2}, burst{[]int{1, 3}, 1})},
		"one waits with a transport too":             {true, "g", afterLoneOnes(burst{[]int{1, 3}, 2}, burst{[]int{1, 3}, 1})},
		"requests that arrive together do not wait":  {false, "g", afterLoneOnes(burst{[]int{2, 1, 1}, 1})},
		"a client may stop pipelining":               {false, "g", append([]burst{{[]int{2}, 1}}, afterLoneOnes(burst{[]int{1, 3}, 2})...)},
		"a client that keeps pipelining never waits": {false, "g", slices.Repeat([]burst{{[]int{1, 1}, 1}}, furtherYields)},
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
