// Package anomaly checks what Kafka clients observed during faults, in the manner of Jepsen's Kafka
// workload. The command rehearse and the tests' workloads both record a History for it.
//
// Every record has a unique value, so Check can compare all observations with each other and with
// a final read of the topic. The package does no I/O.
package anomaly

import "fmt"

// Value identifies a record. A producer numbers its records in the order of sending.
type Value struct{ Producer, Sequence int }

func (v Value) String() string { return fmt.Sprintf("%d/%d", v.Producer, v.Sequence) }

// Position is the place of a record in the topic.
type Position struct {
	Partition int32
	Offset    int64
}

func (p Position) String() string {
	return fmt.Sprintf("partition %d offset %d", p.Partition, p.Offset)
}

// Record is a value at a position.
type Record struct {
	Value
	Position
}

func (r Record) String() string { return fmt.Sprintf("%v at %v", r.Value, r.Position) }

// Send is one produced record. Only an acknowledged send has a position. Any other may
// have been stored or not. The offset is UnknownOffset if the producer inferred the
// acknowledgement from that of a later record, as librdkafka does.
type Send struct {
	Record
	Acknowledged bool
}

// UnknownOffset is the offset of a Send whose acknowledgement was inferred.
const UnknownOffset = -1

// Outcome is how a transaction ended, as far as its producer knows.
type Outcome uint8

const (
	// Undecided means that the producer asked to commit and got an error.
	Undecided Outcome = iota
	// Committed means that the commit was acknowledged.
	Committed
	// Aborted means that the producer never asked to commit.
	Aborted
)

// Transaction lists the values that were sent in one transaction.
type Transaction struct {
	Values  []Value
	Outcome Outcome
}

// Interval is when a request began and ended, on a counter that all clients share.
type Interval struct{ Start, End int64 }

// Commit is an attempt to commit the group's offset for a partition.
type Commit struct {
	Position
	Interval
	Acknowledged bool
}

// OffsetRead is a response to OffsetFetch. Its offset is -1 if the group has none.
type OffsetRead struct {
	Position
	Interval
}

// Copy is what one group's copiers committed.
type Copy struct {
	Group string
	// Log is the output topic. A record has the value and the partition of its input.
	Log []Record
	// Offsets are the group's committed offsets in the input topic, by partition.
	Offsets map[int32]int64
}

// Update is a write to the compacted topic.
type Update struct {
	Key string
	// Value is unique. It is empty for a tombstone.
	Value   string
	Outcome Outcome
}

// Restore is a read of the compacted topic from its start, while nothing was written to it.
type Restore struct {
	// Updates is the number of updates that preceded it.
	Updates int
	// Table has the last value of each key, unless that was a tombstone.
	Table map[string]string
	// Position is where the reader stopped.
	Position, HighWatermark int64
	// Slow means that it took longer than delete.retention.ms, and so may have missed tombstones.
	Slow bool
}

// History is everything that the clients observed.
type History struct {
	Sends        []Send
	Transactions []Transaction
	// Runs holds what consumers read. A run is the records of one partition that one
	// consumer received between two assignments, in the order of receipt.
	Runs        [][]Record
	Commits     []Commit
	OffsetReads []OffsetRead
	// Log is the whole topic after the last fault, with each partition in offset order.
	Log []Record
	// Sent holds the records of franz-go's producers, and Read each different record that was read.
	Sent, Read []Content
	Lookups    []Lookup

	Copies   []Copy
	Updates  []Update
	Restores []Restore
	Failures []Failure
}
