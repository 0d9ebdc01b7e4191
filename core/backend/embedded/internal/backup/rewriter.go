package backup

import (
	"crypto/rand"
	"strconv"
	"time"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// Rewriter makes a restore's changes to the archive's metadata.
//
// A restored log continues at the offset where the backup ended, so it reuses the offsets of the records that were
// lost. Skipping ahead would help consumers that store their own offsets. But it would hide the loss from Kafka
// Streams and Spark, and a second restore would reuse offsets anyway.
type Rewriter struct {
	fence func(saved []byte, now time.Time) []byte
	now   time.Time
	// hasOffsets holds the groups with committed offsets, whose keys sort before those of the groups' states.
	hasOffsets  map[string]bool
	leaderEpoch int64
}

// NewRewriter takes the function that fences a transactional ID, given its saved state.
//
// Clients that outlive a restore remember offsets and transactions that the store has lost. With a fence function, the
// Rewriter makes three changes against that: it fences each transactional ID, drops the members of the groups that have
// offsets, and stores a new restore ID. With nil, it makes none of them.
func NewRewriter(fence func(saved []byte, now time.Time) []byte, now time.Time) *Rewriter {
	return &Rewriter{fence: fence, now: now, hasOffsets: map[string]bool{}}
}

// add adds a key of the archive to a batch, changed or not, or leaves it out. The keys must come in order.
func (r *Rewriter) add(to *kv.Batch, key, value []byte) {
	switch key[0] {
	case schema.KeyEntry:
		kind, name, _ := schema.SplitEntry(key)
		if kind == format.KindOffsetsRetention && name == format.GroupsSavedSince {
			// The retention of offsets counts from this time. Without the entry, the next start would not trust the saved groups.
			value = strconv.AppendInt(nil, r.now.UnixMilli(), 10)
		}
		if kind == format.KindTransaction && r.fence != nil {
			value = r.fence(value, r.now)
		}
	case schema.KeyEpoch:
		_ = schema.DecodeNumbers(value, &r.leaderEpoch) // the start reports a damaged value
	case schema.KeyOffset:
		if group, _, ok := schema.SplitOffset(key); ok {
			r.hasOffsets[group] = true
		}
	case schema.KeyGroup:
		// Drop the group's state, so that its members are unknown. They then rejoin, and fetch the restored offsets.
		// But keep the state of a group without committed offsets, such as a share group, which would cease to exist.
		if r.fence != nil && r.hasOffsets[string(key[1:])] {
			return
		}
	}
	to.Set(key, value)
}

// LeaderEpoch returns the leader epoch that was among the keys, or 0.
func (r *Rewriter) LeaderEpoch() int32 {
	return int32(r.leaderEpoch) // #nosec G115 -- it was stored from an int32
}

// finish adds the one key that does not come from the archive, the restore ID. Its presence lets
// groupapi.UndoesRestore refuse commits from before the restore. A new value makes the schema registry skip IDs that it
// may have given out after the backup.
func (r *Rewriter) finish(to *kv.Batch) {
	if r.fence != nil {
		to.Set(schema.EntryKey(format.KindRestore, format.RestoreID), []byte(rand.Text()))
	}
}
