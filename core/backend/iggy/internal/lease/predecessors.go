package lease

import (
	"slices"

	"github.com/google/uuid"
)

// Predecessors has the IDs of a process's latest incarnations that have stopped for good, so that
// nobody has to wait for their leases. Any of them may have one: a request for a lease can be stored
// although its response is lost.
type Predecessors [8]uuid.UUID

// With adds an ID, and drops the oldest.
func (p Predecessors) With(id uuid.UUID) Predecessors {
	return Predecessors(append(p[1:], id))
}

// Has reports whether an ID is among them.
func (p Predecessors) Has(id uuid.UUID) bool { return id != uuid.Nil && slices.Contains(p[:], id) }
