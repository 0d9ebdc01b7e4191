// Package state is the state machine of one transactional ID. It has no clock, lock
// or I/O: each transition takes a state and returns the next one.
//
//	                  Add                End, Tick, Init              Complete
//	Empty, Complete* ─────▶ Ongoing ────────────────────▶ Prepare* ──────────▶ Complete*
//	       ▲                                                                       │
//	       └───────────────────────────── Init ────────────────────────────────────┘
//
// States are immutable, so they can be read without a lock. A nil *State is an ID
// that does not exist, and a transition that changes nothing returns its receiver.
//
// The caller must store a state before it acts on it or reports it to a client.
package state

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

// lastEpoch is the highest epoch that a producer gets. The next epoch is reserved
// for the transaction markers that fence a producer with lastEpoch.
const lastEpoch = math.MaxInt16 - 1

// State is everything that is stored about a transactional ID.
type State struct {
	Phase    transaction.State
	Producer transaction.Producer
	// Previous is the producer ID and epoch before the latest epoch bump, which a retried
	// request still carries. It is NoProducer once a transaction has begun with the new
	// epoch, and after a new instance of the producer has taken over the transactional ID.
	Previous transaction.Producer
	// NextProducerID is the producer ID to switch to when the prepared transaction
	// completes, because the current one has run out of epochs, or was fenced by a restore. Otherwise it is -1.
	NextProducerID int64
	Timeout        time.Duration
	// Started is when the latest transaction of any of the ID's producers began, or zero.
	Started time.Time
	Updated time.Time
	// Partitions are sorted, and so are Groups.
	Partitions []transaction.Partition
	Groups     []Group
}

// Env holds the inputs of a transition that the state machine cannot obtain itself.
type Env struct {
	Now time.Time
	// NewProducerID is an unused producer ID. It must be set if [State.NeedsProducerID] is true.
	NewProducerID int64
	// Renumber makes Init give a new instance of the producer NewProducerID, instead of the next epoch.
	Renumber bool
}

// NeedsProducerID reports whether Init, End or Tick may use a new producer ID.
func (s *State) NeedsProducerID() bool { return s == nil || s.Producer.Epoch >= lastEpoch }

// Open reports whether a transaction has begun and is not yet complete.
func (s *State) Open() bool { return s != nil && s.Phase.Open() }

// Prepared reports whether a transaction is in PrepareCommit or PrepareAbort.
func (s *State) Prepared() bool { return s != nil && s.Phase.Prepared() }

// Has reports whether a partition is part of the open transaction.
func (s *State) Has(p transaction.Partition) bool {
	_, found := slices.BinarySearchFunc(s.Partitions, p, comparePartitions)
	return found
}

// Check returns None if p is the current producer and may work on a transaction now.
func (s *State) Check(p transaction.Producer) transaction.Code {
	switch {
	case s.Prepared():
		return transaction.ConcurrentTransactions
	case s == nil || p.ID != s.Producer.ID:
		return transaction.InvalidProducerIDMapping
	case p.Epoch != s.Producer.Epoch:
		return transaction.ProducerFenced
	}
	return transaction.None
}

// Deadline returns when [State.Tick] is next due.
func (s *State) Deadline(idExpiration time.Duration) time.Time {
	if s.Phase == transaction.Ongoing {
		return s.Started.Add(s.Timeout)
	}
	return s.Updated.Add(idExpiration)
}

// Tick aborts a transaction that has timed out, and returns nil for an expired ID.
func (s *State) Tick(env Env, idExpiration time.Duration) *State {
	if s == nil || env.Now.Before(s.Deadline(idExpiration)) {
		return s
	}
	return s.Retire(env)
}

// Retire takes the next step towards removing the ID. It aborts an ongoing transaction,
// and returns nil if no transaction is open.
func (s *State) Retire(env Env) *State {
	switch {
	case s == nil, s.Prepared():
		return s
	case s.Phase == transaction.Ongoing: // the argument true bumps the epoch, which fences the producer
		return s.prepare(env, transaction.PrepareAbort, true)
	}
	return nil
}

// Describe returns the public view of the state.
func (s *State) Describe(id string) transaction.Description {
	d := transaction.Description{
		ID: id, Producer: s.Producer, State: s.Phase, Timeout: s.Timeout, Started: s.Started, Partitions: s.Partitions,
	}
	if s.Phase == transaction.Empty {
		d.Started = time.Time{}
	}
	for _, g := range s.Groups {
		d.Groups = append(d.Groups, g.ID)
	}
	return d
}

// updated returns a copy of s that may be changed. Its slices are still shared.
func (s *State) updated(now time.Time) *State {
	next := *s
	next.Updated = now
	return &next
}

func comparePartitions(a, b transaction.Partition) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
}
