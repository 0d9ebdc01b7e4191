package journal

import (
	"context"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// Lease identifies the owner of a journal.
type Lease struct {
	Host  string
	PID   int
	Since time.Time
	// PeerAddress is the owner's Options.PeerAddress.
	PeerAddress string
	// addresses are the owner's connection addresses, as the server lists them;
	// empty if the owner could not determine them.
	addresses []string
	// version is the record version that the lease is stored in, or 0 for the first.
	version byte
	// duration is the owner's Options.LeaseTime, or 0 for an untimed lease.
	duration time.Duration
}

// OwnedError reports that another gateway owns the journal.
type OwnedError struct {
	Stream string
	Owner  Lease
}

func (e *OwnedError) Error() string {
	return fmt.Sprintf("it is owned by another gateway: process %d on host %s, since %s; stop it, or give this gateway a stream of its own",
		e.Owner.PID, e.Owner.Host, e.Owner.Since.Format(time.RFC3339))
}

// departed reports whether the server lists none of an owner's connections. peers may be nil.
func departed(ctx context.Context, peers driver.Peers, connections []string) bool {
	listed, known := lease.Listed(ctx, peers, connections)
	return known && !listed
}
