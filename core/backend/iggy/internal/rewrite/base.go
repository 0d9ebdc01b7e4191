package rewrite

import (
	"fmt"
)

// Name identifies a base among those of a topic.
type Name struct {
	Partition int32 `json:"partition"`
	// Generation is above that of all bases of the partition that existed when this one was begun.
	Generation int64 `json:"generation"`
	// Cut is the offset up to which it was copied.
	Cut int64 `json:"cut"`
	// Nonce is random, because two leaders can choose the same generation.
	Nonce uint64 `json:"nonce"`
}

const nameLayout = "%d-%d-%d-%x"

// String returns the name of the base's topic in Iggy.
func (n Name) String() string {
	return fmt.Sprintf(nameLayout, n.Partition, n.Generation, n.Cut, n.Nonce)
}

// ParseName reverses String.
func ParseName(s string) (n Name, ok bool) {
	_, err := fmt.Sscanf(s, nameLayout, &n.Partition, &n.Generation, &n.Cut, &n.Nonce)
	return n, err == nil && n.String() == s && n.Partition >= 0 && n.Generation > 0 && n.Cut > 0
}

// Base is what the journal stores of a partition's base. If Cut is 0 there is none, and Name is that
// of the last one, if any.
type Base struct {
	Name Name `json:"name"`
	// Start is the log start offset at the time of the copy.
	Start int64 `json:"start"`
	// Cut is the offset from which the log is read. It differs from Name.Cut after an accepted loss.
	Cut int64 `json:"cut"`
	// Erased follows the last offset that this base or an earlier one has left out.
	Erased int64 `json:"erased"`
	// Bytes is the size of its batches, and Records their number of records.
	Bytes   int64 `json:"bytes"`
	Records int64 `json:"records"`
	// Native is true if a log in the batch format has messages of native clients, which no base copies.
	Native bool `json:"native,omitempty"`
}

// Exists reports whether there is a base.
func (b Base) Exists() bool { return b.Cut > 0 }

// Dropped returns what is stored once the base is given up.
func (b Base) Dropped() Base { return Base{Name: b.Name} }

// Limited returns the base of a log that continues at an offset.
func (b Base) Limited(end int64) Base {
	if b.Cut <= end {
		return b
	}
	if end <= b.Start {
		return b.Dropped()
	}
	b.Cut, b.Erased = end, min(b.Erased, end)
	return b
}

// Reaches reports whether no offset from the log start offset on is missing between the base and the
// first offset that the log stores.
func (b Base) Reaches(start, stored int64) bool { return stored <= max(b.Cut, start) }

// Replaces reports whether another base of the partition can never be needed, given the bounds that
// clients see. A base that reaches beyond the end has records whose loss has been accepted.
func (b Base) Replaces(other Name, start, end int64) bool {
	if b.Exists() && other == b.Name {
		return false
	}
	return other.Cut > end || other.Generation <= b.Name.Generation && other.Cut <= max(b.Cut, start)
}
