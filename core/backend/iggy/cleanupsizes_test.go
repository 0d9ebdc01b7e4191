package iggy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// The last message of a transaction is its marker, which says nothing about the size of its records.
func TestSegmentBytesOfTransactions(t *testing.T) {
	eachBatchServer(t, func(t *testing.T, b *box) {
		for _, format := range []iggytest.Format{iggytest.RecordFormat, iggytest.BatchFormat} {
			for _, restart := range []bool{false, true} {
				p := b.create(fmt.Sprint(format, restart), "iggy.format", string(format), "cleanup.policy", "compact", "segment.bytes", "1048576")
				overwrite := func(first, count int32) {
					for sequence := range count {
						b.transact(p, first+sequence, "key", strings.Repeat("v", 100_000))
					}
					if b.endTransaction(p, true); restart {
						b.killGateway()
						_, err := b.store.Stable(t.Context(), p) // as the next checkpoint would
						require.NoError(t, err)
					}
					b.compact()
				}
				overwrite(0, 9)
				require.Zero(t, b.part(p).Hidden(), "the first segment is not full")
				overwrite(9, 2)
				require.Equal(t, []int64{11}, b.visible(p), "format %s, restart %t", format, restart)
			}
		}
	})
}
