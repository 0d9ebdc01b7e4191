package vsr

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// version has the behavior in which servers 0.9 and 0.10 differ. codec.Dialect has the differences in their encoding.
type version interface {
	// capabilities adds the version's own capabilities to the common ones.
	capabilities(*driver.Capabilities)
	// exchangeWith is Driver.exchange for a partition.
	exchangeWith(ctx context.Context, p partition, r node.Request) ([]byte, error)
	// pollCommitted is Driver.pollChecked for a cluster. It may be stale, but has no message that an election can drop.
	pollCommitted(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32) (driver.Polled, error)
	// committedEnd sends a barrier to a partition, and returns its log end offset.
	committedEnd(ctx context.Context, p partition, log *replicatedLog) (uint64, error)
	// recoverChange returns the result of a metadata write whose connection broke, if the
	// server can still give it. Otherwise it returns unanswered.
	recoverChange(ctx context.Context, r node.Request, lost *pool.LostError, unanswered error) error
	// settle implements driver.Unanswered.Settle. lost is nil if the server has responded.
	settle(ctx context.Context, target partition, lost *pool.LostError) error
	// awaitReplaced waits until the new partitions from first to end-1 cannot be mistaken for
	// those of a deleted topic.
	awaitReplaced(ctx context.Context, t driver.Topic, first, end uint32) error
}

// server09 is the version for Iggy 0.9. It has no request for a partition's primary, so it
// offers requests to each node in turn. A session ends with its connection.
type server09 struct{ *Driver }

func (d server09) capabilities(caps *driver.Capabilities) {
	caps.Protocol, caps.TestedVersions = driver.Protocol09, []string{"0.9.0-edge.5"}
	caps.BackgroundPartitions = true
	if !d.nodes.Replicated() { // each node of a cluster lists only its own clients
		caps.Peers = peers{d.nodes.Nodes()[0], d}
	}
	if d.leavesFiles() {
		caps.StagedCreation, caps.Staging = true, d
		caps.Eraser = d
	}
}

func (d server09) exchangeWith(ctx context.Context, p partition, r node.Request) ([]byte, error) {
	payload, _, err := d.offerToNodes(ctx, p, r)
	return payload, err
}

// recoverChange cannot get the result from server 0.9. It records the write, so that its session is revoked.
func (d server09) recoverChange(_ context.Context, r node.Request, lost *pool.LostError, unanswered error) error {
	d.revoker.addChange(r.Name, lost)
	return unanswered
}

// peers implements driver.Peers and driver.SendGate for a single server.
type peers struct {
	*cluster.Node
	server server09
}

var _ driver.SendGate = peers{}

func (p peers) Clients(ctx context.Context) ([]string, error) {
	return p.server.clientsAt(ctx, metadata)
}
