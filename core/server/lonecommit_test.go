package server

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/protocol/wire"
)

func TestCommitsOverlapUnlessTheFirstIsKnownToBeAlone(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		secured bool
		group   string
		writes  []int   // the number of commits in each
		begun   []int32 // the number of commits that have begun before each sync
	}{
		"two at once":                  {false, "g", []int{2}, []int32{2}},
		"later ones join two":          {false, "g", []int{2, 1, 1}, []int32{4}},
		"those behind a lone one":      {false, "g", []int{1, 3}, []int32{1, 4}},
		"a transport may hold another": {true, "g", []int{1, 1}, []int32{2}},
		"another may follow a large":   {false, strings.Repeat("g", wire.ReadAhead), []int{1, 1}, []int32{2}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const sync = time.Second
				var begun atomic.Int32
				commit := func(_ context.Context, call handler.Call, _ *kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, error) {
					begun.Add(1)
					call.Overlap.Yield(nil)
					time.Sleep(sync)
					return kmsg.NewPtrOffsetCommitResponse(), nil
				}
				_, connect := greets(t, test.secured, nil, handler.SharingSyncs(handler.For(8, 8, handler.CloseConnection, commit)))
				c := connect()
				go func() {
					for _, n := range test.writes {
						c.sendRaw(slices.Repeat(frame(&kmsg.OffsetCommitRequest{Group: test.group}, 8, 1), n))
					}
				}()
				answered := int32(0)
				for _, want := range test.begun {
					time.Sleep(sync / 2)
					require.Equal(t, want, begun.Load())
					for ; answered < want; answered++ {
						c.receive()
					}
				}
			})
		})
	}
}
