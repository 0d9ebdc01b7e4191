package vsr

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
)

// After a crash, a single server 0.10 skips offsets in a topic that is not persisted. From its next start on, and until
// the next send, its current offset is the last skipped one. A plain poll after the last message then looks like a failed
// read. A limited poll tells the two apart, because it reports a failed read as an error.

// onlySkippedFollow reports whether an empty response is right, because the poll began after the log's last message.
func (d *Driver) onlySkippedFollow(ctx context.Context, p partition, topic codec.Topic, size logSize, from iggcon.PollingStrategy) bool {
	hasGap := size.current >= size.messages
	if !d.Capabilities().CrashKeepsOffsets || topic.Storage.Persisted || !hasGap || from.Kind == iggcon.POLLING_FIRST {
		return false
	}
	polled, err := server010{d}.pollLimited(ctx, p, from, 1)
	defer polled.Release()
	return err == nil && len(polled.Messages) == 0 && polled.Current == size.current
}
