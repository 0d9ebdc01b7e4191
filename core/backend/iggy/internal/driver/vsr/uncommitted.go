package vsr

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// On a cluster, a node of 0.9.0-edge.5 can serve a log's first message before it is committed. The node limits polls
// to its committed offset, but that offset is also 0 while nothing is committed. If the node is then cut off, the
// others elect a primary without that message, and may commit another at offset 0. Consumers would have read a record
// that never existed, and its producer could get an acknowledgement for it.
//
// A node's statistics count only what it has committed. They have to come from the node that is polled,
// and before the poll, because an election in between can replace the message.

// pollCommitted polls a partition. If the log seems to have only its first message, pollCommitted reads a node's
// statistics, and then polls that node again. If the node has committed nothing, the result is an empty log, as from
// any other node that lags behind.
func (d server09) pollCommitted(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := d.pollChecked(ctx, p, from, count)
	if err != nil || polled.Current > 0 || len(polled.Messages) == 0 {
		return polled, err
	}
	polled.Release()
	for n := range d.nodes.Candidates(&d.logs.get(p).route) {
		size, err := d.sizeAt(ctx, n, p)
		if driver.IsUnreachable(err) {
			continue
		}
		// Statistics of zero mean that this node has committed no message.
		if err != nil || size == (logSize{}) {
			return driver.Polled{}, err
		}
		polled, err := d.pollAt(ctx, n, p, frame.Context{}, from, count)
		if isUnreadable(err) || err == nil && len(polled.Messages) == 0 {
			return driver.Polled{}, driver.FailedRead(p.topic, p.id)
		}
		return polled, err
	}
	return driver.Polled{}, driver.Unavailable(errStale)
}

// pollCommitted needs no such check on server 0.10, which records whether a log has a committed message.
func (d server010) pollCommitted(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	return d.pollChecked(ctx, p, from, count)
}
