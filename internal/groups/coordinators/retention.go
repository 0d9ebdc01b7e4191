package coordinators

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// A coordinator that does not persist groups leaves no record of when their members left. After a
// switch to one that does, the age of a commit says nothing about whether its group is in use. The
// retention of offsets therefore counts from the switch at the earliest.

// retentionStart names the entry that holds the time of the switch, in ms since the epoch.
const retentionStart = "start"

// retainingLedger expires no offset until one retention has passed since the switch.
type retainingLedger struct {
	coordinator.Ledger
	entries backend.Entries
	// loaded is when the groups were loaded, in ms since the epoch. If no time of a switch is stored, this is that
	// time. ExpireOffsets stores it, and not EachGroup, so that groups also load from a store that cannot write.
	loaded atomic.Int64
}

func (l *retainingLedger) EachGroup(ctx context.Context, each func(group string, state []byte) error) error {
	l.loaded.CompareAndSwap(0, time.Now().UnixMilli())
	return l.Ledger.EachGroup(ctx, each)
}

func (l *retainingLedger) ExpireOffsets(ctx context.Context, group string, before time.Time, keep func(topic string) bool) (int, error) {
	stored, err := l.entries.Entries(ctx, format.KindOffsetsRetention)
	if err != nil {
		return 0, err
	}
	start, err := strconv.ParseInt(string(stored[retentionStart]), 10, 64)
	if err != nil {
		l.loaded.CompareAndSwap(0, time.Now().UnixMilli())
		start = l.loaded.Load()
		if err := l.entries.ChangeEntries(ctx, format.KindOffsetsRetention, map[string][]byte{retentionStart: strconv.AppendInt(nil, start, 10)}); err != nil {
			return 0, err
		}
	}
	if before.UnixMilli() < start {
		before = time.Unix(0, 0) // only count the offsets
	}
	return l.Ledger.ExpireOffsets(ctx, group, before, keep)
}

// forgetSwitch deletes the time of an earlier switch.
func forgetSwitch(ctx context.Context, entries backend.Entries) error {
	stored, err := entries.Entries(ctx, format.KindOffsetsRetention)
	if len(stored) == 0 {
		return err
	}
	return entries.ChangeEntries(ctx, format.KindOffsetsRetention, map[string][]byte{retentionStart: nil})
}
