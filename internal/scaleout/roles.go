package scaleout

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

// This file tells the parts of a gateway what it is responsible for, when it is one of
// several active gateways.
//
// A gateway joins as a member, and then gains and loses partitions over time. It may be promoted to controller, and is
// never demoted. If it loses its lease, the program stops all its parts and builds new ones.

// Roles is a capability of the backend; see [RolesOf]. Register callbacks before Announce.
type Roles interface {
	backend.Gateways

	// Announce lists the gateway as a broker, and lets it take partitions and run the
	// OnPromotion callbacks. Call it once, when the gateway accepts clients.
	Announce(ctx context.Context, endpoints []backend.Endpoint) error
	// Leave hands all partitions over to other gateways, and returns when they have them.
	Leave(ctx context.Context) error

	// Coordinating reports whether the coordinators serve now: this gateway is the controller, and
	// its lease is confirmed. Membership also names a controller that waits for a confirmation.
	Coordinating() bool
	// AwaitCoordinating is Coordinating, but waits for a confirmation that is late.
	AwaitCoordinating(ctx context.Context) bool

	// OnPromotion registers start to be called when this gateway has become the controller.
	// Callbacks run in the order of their registration, and Membership names the controller
	// after the last. An error makes the gateway give up its lease.
	OnPromotion(start func(context.Context) error)
	// OnRelease registers release to be called before partitions move to another gateway. During the call, Leader no
	// longer names this gateway, but this gateway can still store the partitions' state.
	OnRelease(release func(context.Context, []backend.Partition))
	// OnEntries registers changed to be called after entries of a kind have changed, through
	// any gateway. It must not block. Several changes may cause one call.
	OnEntries(kind string, changed func())
	// Sync returns when this gateway has every change that the controller had stored at the
	// time of the call, and has called the OnEntries callbacks for them.
	Sync(ctx context.Context) error

	// Allowance returns what to add to the timeout of a call that writes. It is 0 unless storage is slow.
	Allowance() time.Duration
	// PeerAddress returns the address of a gateway for package peer, or "" if it is no member.
	PeerAddress(node int32) string
}

// RolesOf returns the roles of a backend, or nil if the gateway is the only active one. b may be nil.
func RolesOf(b backend.Backend) Roles {
	r, _ := backend.As[Roles](b)
	return r
}

// Coordinates reports whether a gateway may serve groups and transactions now. r may be nil.
func Coordinates(r Roles) bool { return r == nil || r.Coordinating() }

// Remote is a capability of a backend whose data is on another server.
type Remote interface {
	// Reachable reports whether that server responds. It does not block.
	Reachable() bool
	// FailsOver reports whether other gateways may take this one's place.
	FailsOver() bool
}
