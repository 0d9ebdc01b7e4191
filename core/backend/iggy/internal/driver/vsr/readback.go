package vsr

import (
	"context"
	"errors"
	"fmt"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Server 0.9.0-edge.5 keeps a partly written batch at the end of a segment when it starts.
// It then acknowledges sends to that partition that nobody can ever read. So whenever it may have
// restarted, the first send to a partition counts only if it can be read back. A topic that was
// created since then needs no such check.

// readBack checks a send that the server has confirmed at an offset.
func (d *Driver) readBack(ctx context.Context, p partition, offset uint64) error {
	readable, lastConnection := &d.logs.get(p).readable, d.LastConnection()
	// No check is needed if the server cannot have restarted since the last one: either no connection has been opened
	// since then, or a single server is known to have kept running.
	if since := readable.Load(); since == lastConnection || !d.nodes.Replicated() && d.nodes.Nodes()[0].SameServerSince(since) {
		return nil
	}
	polled, err := d.Poll(driver.WithCause(context.WithoutCancel(ctx), driver.CauseReadBack), p.topic, p.id, iggcon.OffsetPollingStrategy(offset), 1)
	if err == nil {
		polled.Release()
		readable.Store(lastConnection)
		return nil
	}
	if errors.Is(err, driver.ErrFailedRead) {
		d.log.Error("the Iggy server cannot read what it has just stored, so the gateway does not acknowledge it; see \"Repair Iggy 0.9\" in docs/troubleshooting/recovery.md",
			zap.String("stream", p.topic.Stream), zap.String("topic", p.topic.Name), zap.Uint32("partition", p.id), zap.Uint64("offset", offset))
	}
	// The cause is not wrapped, because it would say that the request had no effect.
	return d.unanswered(p, fmt.Errorf("reading the messages back: %s", err.Error()))
}
