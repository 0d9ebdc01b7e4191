package lease

import (
	"slices"

	"github.com/google/uuid"
)

// Predecessors lists the earlier incarnations of the gateway in this process. A gateway that loses its lease starts
// again in the same process, as a new incarnation with a new ID. The earlier ones have stopped for good, so nobody has
// to wait for their leases to run out.
//
// The last ID alone would not do. Any of them may have a lease, because a request for one can be stored although its
// response is lost.
type Predecessors [8]uuid.UUID

// With adds an ID, and drops the oldest.
func (p Predecessors) With(id uuid.UUID) Predecessors {
	return Predecessors(append(p[1:], id))
}

// Has reports whether id is one of the predecessors.
func (p Predecessors) Has(id uuid.UUID) bool { return id != uuid.Nil && slices.Contains(p[:], id) }
