package rewrite

import (
	"fmt"
)

// Name identifies a base among those of a topic.
type Name struct {
	Partition int32 `json:"partition"`
	// Serial is the serial number that orders a partition's bases. It exceeds that of every base that existed when
	// this copy began.
	Serial int64 `json:"generation"`
	// Cut is the offset at which the copy ended. The base has no record from there on.
	Cut int64 `json:"cut"`
	// Nonce is a random number. It keeps the names apart if two leaders choose the same serial number.
	Nonce uint64 `json:"nonce"`
}

const nameLayout = "%d-%d-%d-%x"

// String returns the name of the base's topic in Iggy.
func (n Name) String() string {
	return fmt.Sprintf(nameLayout, n.Partition, n.Serial, n.Cut, n.Nonce)
}

// ParseName reverses String.
func ParseName(s string) (n Name, ok bool) {
	_, err := fmt.Sscanf(s, nameLayout, &n.Partition, &n.Serial, &n.Cut, &n.Nonce)
	return n, err == nil && n.String() == s && n.Partition >= 0 && n.Serial > 0 && n.Cut > 0
}

// Base describes a partition's current base, as the journal stores it. If Cut is 0, the partition has
// no base. Name then still names its last base, if it ever had one.
type Base struct {
	Name Name `json:"name"`
	// Start is the log start offset at the time of the copy.
	Start int64 `json:"start"`
	// Cut is the offset at which readers change from the base to the log. It equals Name.Cut, unless
	// the log has lost its end and now continues at a lower offset; see Limited.
	Cut int64 `json:"cut"`
	// Erased is the offset after the last record that this base or an earlier one has left out.
	Erased int64 `json:"erased"`
	// Bytes is the size of the base's batches, and Records is the number of records in them.
	Bytes   int64 `json:"bytes"`
	Records int64 `json:"records"`
	// Native is true if a log in the batch format has messages of native clients, which no base copies.
	Native bool `json:"native,omitempty"`
}

// Exists reports whether there is a base.
func (b Base) Exists() bool { return b.Cut > 0 }

// Dropped returns what the journal stores once the base is given up: only its name.
func (b Base) Dropped() Base { return Base{Name: b.Name} }

// Limited returns the base for a log that has been truncated and continues at end. The base must not
// cover the offsets from end on, because new records will get them.
func (b Base) Limited(end int64) Base {
	if b.Cut <= end {
		return b
	}
	if end <= b.Start {
		return b.Dropped()
	}
	b.Cut = end
	b.Erased = min(b.Erased, end)
	return b
}

// Reaches reports whether the base and the log together cover every offset that clients may read.
// start is the log start offset, and stored is the first offset in the log's segments. If stored is
// above both start and the cut, the records in between are missing.
func (b Base) Reaches(start, stored int64) bool { return stored <= max(b.Cut, start) }

// Replaces reports whether another base of the partition can never be needed, and so may be deleted.
// start and end are the log start offset and the log end offset that clients see. There are two cases:
//
//   - The other base reaches beyond end. It then has records whose loss has been accepted.
//   - The other base is not newer than b, and all its offsets are covered by b or lie before start.
func (b Base) Replaces(other Name, start, end int64) bool {
	if b.Exists() && other == b.Name {
		return false
	}
	hasLostRecords := other.Cut > end
	isSuperseded := other.Serial <= b.Name.Serial && other.Cut <= max(b.Cut, start)
	return hasLostRecords || isSuperseded
}
