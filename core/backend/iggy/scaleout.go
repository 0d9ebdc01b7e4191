package iggy

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// ScaleOutOptions make the store one of several active gateways. It then serves only the
// partitions that it leads, and returns backend.ErrNotLeader for the others. Unless it is the
// controller, it returns backend.ErrNotController for topic changes, producer ids, offsets, group
// states and the entries of transactions.
type ScaleOutOptions struct {
	// NodeID is the gateway's Kafka node ID. No other gateway may have it.
	NodeID int32
	// Peers carries the calls between gateways. It listens before Start, and until after Close.
	Peers *peer.Node
}

// Roles returns what the gateway is responsible for. It is nil without Options.ScaleOut.
func (s *Store) Roles() scaleout.Roles {
	r, _ := s.mode.(scaleout.Roles)
	return r
}

var _ scaleout.Remote = (*Store)(nil)

// Reachable reports whether the store serves requests, and Iggy responds.
func (s *Store) Reachable() bool { return s.serving() == nil && s.server.Up() }

// FailsOver reports whether another gateway may take over from this one: a standby, or another active gateway.
func (s *Store) FailsOver() bool { return s.cfg.Standby }

// Reassign implements backend.Reassigner. The only active gateway leads all partitions already.
func (s *Store) Reassign(ctx context.Context, leaders map[backend.Partition]int32) error {
	if err := s.serving(); err != nil {
		return err
	}
	return s.mode.reassign(ctx, leaders)
}

// Unassign implements backend.Reassigner.
func (s *Store) Unassign(ctx context.Context, partitions []backend.Partition) ([]backend.Partition, error) {
	if err := s.serving(); err != nil {
		return nil, err
	}
	return s.mode.unassign(ctx, partitions)
}

// These are the calls between the stores of several active gateways. Package protocol has those of the controller.
const (
	// refreshCall runs catalog.Catalog.ForSubscriber on the controller.
	refreshCall peer.Method[refreshRequest, catalog.Statistics] = "iggy.RefreshTopics"
	// drainCall returns when a leader has no send in flight to a topic that is being deleted.
	drainCall peer.Method[uuid.UUID, peer.Empty] = "iggy.DrainTopic"
)

type refreshRequest struct{ WithTotals bool }

// retryInterval is the pause before a failed call to the controller is tried again.
const retryInterval = 50 * time.Millisecond

// unavailable turns any error into backend.ErrUnavailable, which tells the client that nothing has changed. It is for
// steps that change nothing that the client asked for, even if their outcome is unknown.
func unavailable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %v", backend.ErrUnavailable, err)
}

// await returns nil when done is closed, or the cause of ctx.
func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
