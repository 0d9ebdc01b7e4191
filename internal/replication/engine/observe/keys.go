package observe

import (
	"context"
	"maps"

	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file compares a compacted partition with its copy. The two sides compact at different times, so their records
// cannot be compared offset by offset. What must agree is the latest value of each key. The typical difference is a
// tombstone that the source has removed before it was copied, so that the target keeps a deleted key.
//
// Comparer.CompareKeys is the entry point, for runs and for commands such as verify. It keeps only hashes in memory. If
// a partition has too many keys even for that, it divides them into shards by their hash, and reads the partition once
// for each shard.

// CopiedRange is the part of a compacted partition that was copied: the source's offsets below SourcePosition, and the
// target's below TargetEnd.
type CopiedRange struct {
	Source, Target            cluster.Ref
	SourcePosition, TargetEnd int64
}

// KeyDifference says how the latest values of a compacted partition's keys differ.
type KeyDifference struct {
	// OnlyOnTargetCount counts the keys that only the target has. LastOnlyOnTargetOffset is the highest target offset
	// among them.
	OnlyOnTargetCount, LastOnlyOnTargetOffset int64
	// MissingOrChangedCount counts the keys that the target lacks, or has with another value.
	MissingOrChangedCount int64
	// LaterOnSourceCount counts the keys, among those of both counts above, for which the source has a later record
	// than the target. It comes from comparing the offsets of both sides, so it has a meaning only for a mirror.
	LaterOnSourceCount int64
	// SourceStart is the source's log start offset, which is read after the records. It stays 0 if no key differs.
	SourceStart int64
}

// LeftoverCount returns the number of keys that the target keeps although the source has deleted them. retention is
// true if the target deletes old records as the source does. It then returns 0 if all those keys lie below the source's
// log start offset, because the target is going to delete them too.
func (d KeyDifference) LeftoverCount(ctx context.Context, log *state.Log, name cluster.Partition, retention bool) (int64, error) {
	if !retention {
		return d.OnlyOnTargetCount, nil
	}
	// start is the target offset that corresponds to the source's log start offset, if the copy has reached that.
	start, reached, err := log.Translate(ctx, name, d.SourceStart)
	// Otherwise the source's log starts beyond all copied records, so all the keys lie below its start.
	if !reached {
		return 0, err
	}
	return d.leftoverCountFrom(start), nil
}

// leftoverCountFrom returns OnlyOnTargetCount, or 0 if all the deleted keys lie below the target offset start.
func (d KeyDifference) leftoverCountFrom(start int64) int64 {
	if d.LastOnlyOnTargetOffset < start {
		return 0
	}
	return d.OnlyOnTargetCount
}

// CompareKeys reads a partition on both sides, and compares the latest value of each key, which is what an application
// would load from it. It ignores a key that has a newer record beyond the range on either side, because compaction may
// then have removed the key's records within the range.
func (c Comparer) CompareKeys(ctx context.Context, r CopiedRange) (d KeyDifference, err error) {
	// A difference must show twice, because a tombstone can expire between the reads of the two sides.
	for range 2 {
		d = KeyDifference{}
		err := c.compareShard(ctx, r, keyShard{limit: maxKeys}, &d)
		if err != nil || d.OnlyOnTargetCount+d.MissingOrChangedCount == 0 {
			return d, err
		}
	}
	return d, nil
}

// keyShard is a part of a partition's keys: those with hash&mask == bits.
type keyShard struct {
	mask, bits uint64
	// limit is the number of keys above which the shard is split into two.
	limit int
}

// maxKeys bounds the memory of a comparison to about 100 MB. More keys take several passes.
const maxKeys = 1 << 21

// latest is what is known of one key. source and target are the hashes of its last value on each side, or 0 if it has
// none or a tombstone. targetOffset is the offset of its last record on the target.
type latest struct {
	source, target uint64
	targetOffset   int64
	// sourceIsLater says that the source's last record has a higher offset than the target's, or that the target has none.
	sourceIsLater bool
}

// keyTable holds the keys of one shard.
type keyTable struct {
	keyShard
	keys map[uint64]latest // by the key's hash
}

// put calls change with the entry of a record's key and the hash of the record's value, so that change can store the
// hash for the side that is being read. put drops a key that then has no value on either side. It ignores a record
// without a key, or of another shard. It reports whether the table has room for more keys.
func (t keyTable) put(r *cluster.Record, change func(entry *latest, value uint64)) bool {
	key := xxh3.Hash(r.Key)
	if r.Key == nil || key&t.mask != t.bits {
		return true
	}
	var value uint64
	if r.Value != nil {
		value = xxh3.Hash(r.Value) | 1 // never 0, which stands for a tombstone
	}
	entry := t.keys[key]
	change(&entry, value)
	if entry.source == 0 && entry.target == 0 {
		delete(t.keys, key)
	} else {
		t.keys[key] = entry
	}
	return !t.overflows()
}

func (t keyTable) overflows() bool { return len(t.keys) > t.limit }

// compareShard adds the differences of one shard to d. If the shard has too many keys, it compares each half by itself.
func (c Comparer) compareShard(ctx context.Context, r CopiedRange, shard keyShard, d *KeyDifference) error {
	t := keyTable{shard, map[uint64]latest{}}
	if err := c.fill(ctx, t, r); err != nil {
		return err
	}
	if t.overflows() {
		t.keys = nil              // free the memory for the halves
		nextBit := shard.mask + 1 // the mask is a run of low bits, such as 0b011
		low := keyShard{mask: shard.mask | nextBit, bits: shard.bits, limit: shard.limit}
		high := keyShard{mask: shard.mask | nextBit, bits: shard.bits | nextBit, limit: shard.limit}
		if err := c.compareShard(ctx, r, low, d); err != nil {
			return err
		}
		return c.compareShard(ctx, r, high, d)
	}
	maps.DeleteFunc(t.keys, func(_ uint64, entry latest) bool { return entry.source == entry.target })
	// Only the keys that differ are left. Excuse those that have a newer record beyond the range, on either side.
	start, err := t.dropRewritten(ctx, c.Source, cluster.Read{Ref: r.Source, Offset: r.SourcePosition})
	d.SourceStart = max(d.SourceStart, start)
	if err != nil {
		return err
	}
	if _, err := t.dropRewritten(ctx, c.Target, cluster.Read{Ref: r.Target, Offset: r.TargetEnd}); err != nil {
		return err
	}
	for _, entry := range t.keys {
		d.add(entry)
	}
	return nil
}

// fill reads the latest values of both sides into a table. It reads the target first, so that each source record can be
// compared with the offset of the key's last target record. It stops early if the table overflows.
func (c Comparer) fill(ctx context.Context, t keyTable, copied CopiedRange) error {
	// scanTarget is a Scan of the target. A Read without an offset begins at the start of the log.
	err := c.scanTarget(ctx, cluster.Read{Ref: copied.Target}, copied.TargetEnd, func(r *cluster.Record) bool {
		return t.put(r, func(entry *latest, value uint64) {
			entry.target = value
			entry.targetOffset = r.Offset
		})
	})
	if err != nil || t.overflows() {
		return err
	}
	return c.Source.Scan(ctx, cluster.Read{Ref: copied.Source}, copied.SourcePosition, cluster.Committed, func(r *cluster.Record) bool {
		return t.put(r, func(entry *latest, value uint64) {
			entry.source = value
			entry.sourceIsLater = entry.target == 0 || r.Offset > entry.targetOffset
		})
	})
}

// add counts a key whose values differ.
func (d *KeyDifference) add(entry latest) {
	if entry.sourceIsLater {
		d.LaterOnSourceCount++
	}
	if entry.source != 0 {
		d.MissingOrChangedCount++
		return
	}
	d.OnlyOnTargetCount++
	d.LastOnlyOnTargetOffset = max(d.LastOnlyOnTargetOffset, entry.targetOffset)
}

// dropRewritten removes from the table the keys that the side c has written again at or after from. It returns that
// side's log start offset.
//
// One scan may miss such a key: during the scan, the key is written yet again, and compaction removes the record that
// the scan was about to reach. So if the log has grown, the scan continues to the new end, up to a few times.
func (t keyTable) dropRewritten(ctx context.Context, c LogReader, from cluster.Read) (start int64, _ error) {
	const rounds = 5
	for round := 0; round < rounds && len(t.keys) > 0; round++ {
		bounds, err := c.Bounds(ctx, []cluster.Partition{from.Partition})
		b := bounds[from.Partition]
		start = b.Start
		if err != nil || b.LastStable <= from.Offset {
			return start, err
		}
		err = c.Scan(ctx, from, b.LastStable, cluster.Committed, func(r *cluster.Record) bool {
			delete(t.keys, xxh3.Hash(r.Key))
			return len(t.keys) > 0
		})
		if err != nil {
			return 0, err
		}
		from.Offset = b.LastStable
	}
	return start, nil
}
