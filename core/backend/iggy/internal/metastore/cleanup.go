package metastore

import (
	"context"
	"encoding/json"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Cleanup is what later leaders and operators need to know about the compaction of a partition and
// the deletion of its segments.
type Cleanup struct {
	logstart.Pin
	// Missing is what the log has lost at its start, until an operator accepts that or the records are back.
	Missing logstart.Missing `json:"missing,omitzero"`
	// Measured is the last measurement that a rewrite had to wait with.
	Measured Measured `json:"measured,omitzero"`
	// Overrun is when messages that were still needed were last found deleted.
	Overrun time.Time `json:"overrun,omitzero"`
	// Evicted is about when retention.bytes last removed live keys, although it counted hidden records.
	Evicted time.Time `json:"evicted,omitzero"`
	// Problem says in one word why compaction has been stopped or behind, if it is. Detail explains it.
	Problem string    `json:"problem,omitempty"`
	Detail  string    `json:"detail,omitempty"`
	Since   time.Time `json:"since,omitzero"`
}

// Measured says that the first Count segments of a log that begins at First all end before End.
type Measured struct {
	First message.Position `json:"first"`
	End   message.Position `json:"end"`
	Count uint32           `json:"count"`
	// Offset is the log end offset at End, and Appended the server's time of the message before it, in µs.
	Offset   int64  `json:"offset"`
	Appended uint64 `json:"appended"`
	// Rolled is true if the last of the segments was filled for a deadline.
	Rolled bool `json:"rolled,omitempty"`
}

// overrunReported is how long operators are warned of an overrun.
const overrunReported = 7 * 24 * time.Hour

// RecentlyOverrun reports whether operators are still warned of Overrun.
func (c Cleanup) RecentlyOverrun(now time.Time) bool { return now.Sub(c.Overrun) < overrunReported }

// ReadCleanup returns a partition's value. A corrupt one counts as none: the next deletion stores the pin again.
func ReadCleanup(view journal.View, p backend.Partition) (c Cleanup) {
	if value, ok := view.Get(PartitionKey(KeyIncarnation, p) + suffixCleanup); ok && json.Unmarshal(value, &c) != nil {
		return Cleanup{}
	}
	return c
}

// CleanupChanges returns the changes that store the effect of change on a partition's value.
func CleanupChanges(view journal.View, p backend.Partition, change func(*Cleanup)) []journal.Change {
	before := ReadCleanup(view, p)
	after := before
	if change(&after); after == before {
		return nil
	}
	value, _ := json.Marshal(after) // all fields encode
	return []journal.Change{{Key: PartitionKey(KeyIncarnation, p) + suffixCleanup, Value: value}}
}

// ChangeCleanup stores those changes. It sends no request if there are none. change must be repeatable.
func (s *Store) ChangeCleanup(ctx context.Context, p backend.Partition, change func(*Cleanup)) error {
	changes := func() []journal.Change { return CleanupChanges(s, p, change) }
	if changes() == nil {
		return nil
	}
	ctx, cancel := s.WithTimeout(ctx)
	defer cancel()
	return s.Amend(ctx, changes)
}
