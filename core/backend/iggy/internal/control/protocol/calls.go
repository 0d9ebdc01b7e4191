// Package protocol holds what the controller and the members share: their calls, and the
// records in the journal. Package control describes the protocol.
package protocol

import (
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// These calls are ordered: the controller refuses one that a later one has overtaken.
const (
	// Join stores a member, and grants its first lease.
	Join peer.Method[JoinRequest, Position] = "control.Join"
	// Commit changes the journal. Without commits, it only settles the earlier ordered calls.
	Commit peer.Method[CommitRequest, CommitResponse] = "control.Commit"
	// Announce lets a member take partitions.
	Announce peer.Method[AnnounceRequest, Position] = "control.Announce"
	// Leave makes the controller move all of a member's partitions.
	Leave peer.Method[Header, Position] = "control.Leave"
	// Released frees partitions that their leader has stopped.
	Released peer.Method[PartitionsRequest, Position] = "control.Released"
	// RaiseEpoch begins a new leader epoch with the same leader.
	RaiseEpoch peer.Method[PartitionsRequest, Position] = "control.RaiseEpoch"
)

// These calls may arrive in any order.
const (
	// Renew grants a lease.
	Renew peer.Method[RenewRequest, Position] = "control.Renew"
	// Sync returns the position of the latest change.
	Sync peer.Method[Header, Position] = "control.Sync"
	// Snapshot returns a page of the content that members cache.
	Snapshot peer.Method[SnapshotRequest, SnapshotResponse] = "control.Snapshot"
	// Fetch returns the changes after a position.
	Fetch peer.Method[FetchRequest, FetchResponse] = "control.Fetch"
	// Quit removes a member that has ended its lease.
	Quit peer.Method[Header, peer.Empty] = "control.Quit"
)

// Probe is the only call to a member. It fails with ErrNotMember unless the member has the
// incarnation, and its lease has not ended.
// A member of release 0.3.0 does not serve it.
const Probe peer.Method[uuid.UUID, peer.Empty] = "member.Probe"

// The controller's refusals. A call that is meant for another controller gets backend.ErrNotController.
// Gateways recognize an error by its text, which therefore cannot change: ErrBehind means the member's cache.
var (
	ErrNotMember   = fmt.Errorf("%w: the controller does not list this gateway as a member", backend.ErrUnavailable)
	ErrAhead       = fmt.Errorf("%w: the journal has lost changes that this gateway has seen", backend.ErrUnavailable)
	ErrOvertaken   = fmt.Errorf("%w: a later call of the gateway came first", backend.ErrUnavailable)
	ErrBehind      = fmt.Errorf("%w: the mirror needs a new snapshot", backend.ErrUnavailable)
	ErrNodeBusy    = fmt.Errorf("%w: an earlier gateway with this node_id still has a lease", backend.ErrUnavailable)
	ErrAddressBusy = fmt.Errorf("%w: an earlier gateway with this address still has a lease", backend.ErrUnavailable)
	ErrDuplicate   = errors.New("another running gateway has the same node_id")
)

// Header begins every request.
type Header struct {
	// Controller is the journal.Journal.Holder that the caller has read from its journal, so no
	// other gateway or deployment at that address accepts the call.
	Controller  uuid.UUID
	Node        int32
	Incarnation uuid.UUID
	// Sequence rises with each ordered call of the incarnation.
	Sequence uint64
}

// Position counts the commits that one controller has seen, except those of which members cache nothing.
type Position uint64

// JoinRequest is the request of Join.
type JoinRequest struct {
	Header
	Address string
	Lease   time.Duration
	// Grace is Member.Grace.
	Grace time.Duration
	// JournalVersion is Member.JournalVersion.
	JournalVersion int
	// Predecessors are those in the caller's process.
	Predecessors lease.Predecessors
}

// RenewRequest is the request of Renew.
type RenewRequest struct {
	Header
	// Confirm makes the controller prove with a write that it still owns the journal.
	Confirm bool
	// Grace is Member.Grace, which a controller of release 0.3.0 does not store.
	Grace time.Duration
	// JournalVersion is Member.JournalVersion, which a controller of release 0.4.0 does not store.
	JournalVersion int
	// Lag is the time since the caller could last read from Iggy, or has waited for a grant if that is longer.
	Lag time.Duration
	// Connections are the caller's to Iggy, as the server lists them. Release 0.4.0 sends none.
	Connections []string
}

// AnnounceRequest is the request of Announce.
type AnnounceRequest struct {
	Header
	Endpoints []backend.Endpoint
}

// PartitionsRequest names assignments of the caller. Those with another term by now are ignored.
type PartitionsRequest struct {
	Header
	Terms map[backend.Partition]uint32
	// Above is an epoch that the new ones of RaiseEpoch have to exceed.
	Above int32
}

// CommitRequest has commits that are each made or refused as a whole.
type CommitRequest struct {
	Header
	Commits [][]Change
}

// CommitResponse is the response of Commit.
type CommitResponse struct {
	Position Position
	// Refused has the errors of the commits that were not made, by their index.
	Refused map[int]*peer.Error
}

// SnapshotRequest is the request of Snapshot.
type SnapshotRequest struct {
	Header
	// From is empty for a new snapshot. Otherwise it is the Next of the previous page, and
	// Position is that page's.
	From     string
	Position Position
	// Seen is how far the caller has followed earlier controllers.
	Seen Progress
}

// SnapshotResponse is the response of Snapshot.
type SnapshotResponse struct {
	Position Position
	Pairs    []Change
	// Next is the first key of the next page, or empty after the last.
	Next string
}

// FetchRequest is the request of Fetch.
type FetchRequest struct {
	Header
	After Position
	// Wait is how long the controller waits for a change.
	Wait time.Duration
}

// FetchResponse has the changes of whole commits, up to a position.
type FetchResponse struct {
	Position Position
	Changes  []Change
}

// Change is a journal.Change for gob, which does not distinguish an empty value from nil.
type Change struct {
	Key    string
	Value  []byte
	Delete bool
}

// NewChange converts a change, and shares its value.
func NewChange(c journal.Change) Change { return Change{c.Key, c.Value, c.Value == nil} }

// Journal reverses NewChange.
func (c Change) Journal() journal.Change {
	if !c.Delete && c.Value == nil {
		c.Value = []byte{}
	}
	return journal.Change{Key: c.Key, Value: c.Value}
}

// Size returns about how many bytes changes take in a call or in memory.
func Size(changes ...Change) (bytes int) {
	const overhead = 48
	for _, c := range changes {
		bytes += len(c.Key) + len(c.Value) + overhead
	}
	return bytes
}

// Apply makes changes in the content that members cache, which keeps their values.
func Apply(content *pairs.Map, changes []Change) {
	for _, c := range changes {
		content.Set(c.Key, c.Journal().Value)
	}
}

// Page returns pairs from a key on until they reach a size, and the key that follows them, if any.
func Page(content *pairs.Map, from string, size int) (page []Change, next string) {
	for key, value := range content.ScanFrom("", from) {
		if size <= 0 {
			return page, key
		}
		page = append(page, Change{Key: key, Value: value})
		size -= Size(page[len(page)-1])
	}
	return page, ""
}
