package observe

import (
	"context"
	"maps"

	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file finds the keys of a compacted partition whose latest values differ between the source and the copy. It keeps
// only hashes in memory. If there are too many keys even for that, it divides them into shards by their hash, and reads
// the partition once for each shard. It compares only the range that has been copied, a CopiedRange.

// keyShard is a part of a partition's keys: those with hash&mask == bits.
type keyShard struct {
	mask, bits uint64
	// limit is the number of keys above which the shard is split into two.
	limit int
}

// halves splits a shard by one more bit of the hash: the mask 0b011 becomes 0b111.
func (s keyShard) halves() (low, high keyShard) {
	nextBit := s.mask + 1
	low = keyShard{mask: s.mask | nextBit, bits: s.bits, limit: s.limit}
	high = keyShard{mask: s.mask | nextBit, bits: s.bits | nextBit, limit: s.limit}
	return low, high
}

// noValue is the hash of a tombstone, and of a key that a side lacks.
const noValue = 0

// latest is what is known of one key's last record on each side.
type latest struct {
	source, target uint64 // the hash of the value, or noValue
	targetOffset   int64
	// sourceIsLater says that the source's record has a higher offset than the target's, or that the target has none.
	// For a mirror, that tells which side lacks the key's last record.
	sourceIsLater bool
}

// keyTable holds the keys of one shard.
type keyTable struct {
	keyShard
	keys map[uint64]latest // by the key's hash
}

// compareShard adds the differences of one shard to total. If the shard has too many keys, it compares each half by itself.
func (c Comparer) compareShard(ctx context.Context, copied CopiedRange, shard keyShard, total *KeyDifference) error {
	table := keyTable{shard, map[uint64]latest{}}
	if err := c.fill(ctx, table, copied); err != nil {
		return err
	}
	if table.overflows() {
		table.keys = nil // free the memory for the halves
		low, high := shard.halves()
		if err := c.compareShard(ctx, copied, low, total); err != nil {
			return err
		}
		return c.compareShard(ctx, copied, high, total)
	}
	maps.DeleteFunc(table.keys, func(_ uint64, entry latest) bool { return entry.source == entry.target })
	// Only the keys that differ are left. Ignore those that either side has written again after the copied range, because
	// compaction may then have removed their records within it.
	sourceStart, err := table.dropRewritten(ctx, c.Source, cluster.Read{Ref: copied.Source, Offset: copied.SourcePosition})
	total.SourceStart = max(total.SourceStart, sourceStart) // lets the caller tell whether retention explains a difference
	if err != nil {
		return err
	}
	if _, err := table.dropRewritten(ctx, c.Target, cluster.Read{Ref: copied.Target, Offset: copied.TargetEnd}); err != nil {
		return err
	}
	for _, entry := range table.keys {
		total.add(entry)
	}
	return nil
}

// fill reads the latest values of both sides into a table. It reads the target first, so that each source record can be
// compared with the offset of the key's last target record. It stops early if the table overflows.
func (c Comparer) fill(ctx context.Context, table keyTable, copied CopiedRange) error {
	sourceFromStart, targetFromStart := cluster.Read{Ref: copied.Source}, cluster.Read{Ref: copied.Target}
	err := c.scanTarget(ctx, targetFromStart, copied.TargetEnd, func(r *cluster.Record) bool {
		return table.put(r, func(entry *latest, valueHash uint64) {
			entry.target = valueHash
			entry.targetOffset = r.Offset
		})
	})
	if err != nil || table.overflows() {
		return err
	}
	return c.Source.Scan(ctx, sourceFromStart, copied.SourcePosition, cluster.Committed, func(r *cluster.Record) bool {
		return table.put(r, func(entry *latest, valueHash uint64) {
			entry.source = valueHash
			entry.sourceIsLater = entry.target == noValue || r.Offset > entry.targetOffset
		})
	})
}

// put lets update change the entry of a record's key. It ignores a record without a key, or of another shard.
func (t keyTable) put(r *cluster.Record, update func(entry *latest, valueHash uint64)) (hasRoom bool) {
	keyHash := xxh3.Hash(r.Key)
	if r.Key == nil || keyHash&t.mask != t.bits {
		return true
	}
	valueHash := uint64(noValue)
	if r.Value != nil {
		valueHash = xxh3.Hash(r.Value) | 1 // never noValue
	}
	entry := t.keys[keyHash]
	update(&entry, valueHash)
	if entry.source == noValue && entry.target == noValue {
		delete(t.keys, keyHash)
	} else {
		t.keys[keyHash] = entry
	}
	return !t.overflows()
}

func (t keyTable) overflows() bool { return len(t.keys) > t.limit }

// dropRewritten removes from the table the keys that one side has written again at or after from. It returns that
// side's log start offset.
//
// One scan may miss such a key: during the scan, the key is written yet again, and compaction removes the record that
// the scan was about to reach. So if the log has grown, the scan continues to the new end, up to a few times.
func (t keyTable) dropRewritten(ctx context.Context, side LogReader, from cluster.Read) (logStart int64, _ error) {
	const maxScans = 5
	for scan := 0; scan < maxScans && len(t.keys) > 0; scan++ {
		bounds, err := side.Bounds(ctx, []cluster.Partition{from.Partition})
		log := bounds[from.Partition]
		logStart = log.Start
		if err != nil || log.LastStable <= from.Offset {
			return logStart, err
		}
		err = side.Scan(ctx, from, log.LastStable, cluster.Committed, func(r *cluster.Record) bool {
			if r.Key != nil { // a null key has the hash of the empty one, but does not replace it
				delete(t.keys, xxh3.Hash(r.Key))
			}
			return len(t.keys) > 0
		})
		if err != nil {
			return 0, err
		}
		from.Offset = log.LastStable
	}
	return logStart, nil
}

// add counts a key whose values differ.
func (d *KeyDifference) add(entry latest) {
	if entry.sourceIsLater {
		d.LaterOnSourceCount++
	}
	if entry.source != noValue {
		d.MissingOrChangedCount++
		return
	}
	d.OnlyOnTargetCount++
	d.LastOnlyOnTargetOffset = max(d.LastOnlyOnTargetOffset, entry.targetOffset)
}
