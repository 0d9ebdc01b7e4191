package control

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

// Retire removes what scale-out has left in the journal, for a gateway that starts without scale-out. Other gateways
// may still be leading partitions, so it first waits until the leases of all stored members have run out. The journal
// renews its own lease meanwhile. It then removes the members, the assignments, the pins, and the topics that were
// published for members. If the journal has none of these, Retire does no I/O.
func Retire(ctx context.Context, j metastore.Journal, log *zap.Logger) error {
	if err := checkRecords(j); err != nil {
		return err
	}
	var wait time.Duration
	for _, m := range protocol.ReadMembers(j) {
		if !m.Promoted {
			wait = max(wait, m.Lease)
		}
	}
	if wait > 0 {
		log.Info("scale-out is disabled: waiting until the leases of the other gateways have expired", zap.Duration("wait", wait))
		select {
		case <-time.After(wait):
		case <-j.Lost():
			return fmt.Errorf("%w: the journal was lost before the leases of the other gateways had expired", backend.ErrUnavailable)
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", backend.ErrUnavailable, ctx.Err())
		}
	}
	changes := metastore.Deletions(j, metastore.KeyMember, metastore.KeyAssignment, metastore.KeyChoice, metastore.KeyPin, metastore.KeyDescription, metastore.KeyUnsaved)
	for batch := range slices.Chunk(changes, metastore.MaxChanges) {
		if err := retry(ctx, j, func() error { return j.Commit(ctx, batch) }); err != nil {
			return err
		}
	}
	return nil
}
