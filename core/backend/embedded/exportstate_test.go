package embedded

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/durability"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// State describes a partition in memory, and in the metadata store, for TestScenarios.
func (s *Store) State(id backend.Partition) (log, checkpoint string) {
	p, err := s.topics.Partition(id)
	if err != nil || !s.up {
		return "none", "none"
	}
	now, failure := p.Snapshot(0)
	log = fmt.Sprintf("%d to %d, visible to %d, synced to %d; segments", now.Start, now.Next, now.HighWatermark, now.SyncedBelow)
	for _, g := range now.Segments {
		log += fmt.Sprintf(" %d", g.Base) + when(g.Generation > 0, "c") + when(!g.Sealed, "+") + when(g.InMetadata, "*") +
			when(len(g.UnsavedIndex) > 0, fmt.Sprintf("(%d unsaved)", len(g.UnsavedIndex)))
	}
	log += when(p.Dirty(), "; dirty") + when(failure != nil, "; offline")
	if mode, ok := s.mode.(*durability.Flushed); ok && mode.Queued() > 0 {
		log += fmt.Sprintf("; %d to sync", mode.Queued())
	}
	log += when(s.meta.Failure() != nil, "; metadata failed") + when(s.dir.Health.Suspect(), "; cache distrusted")

	parts := []string{"none"}
	if value, _ := s.meta.Get((schema.Partition{Partition: id}).Key(schema.KeyState)); value != nil {
		st, _ := schema.DecodeCheckpoint(value)
		parts[0] = fmt.Sprintf("%d to %d, synced to %d", st.Start, st.Next, st.Durable) + when(st.Synced, " and all") +
			when(st.Active >= 0, fmt.Sprintf("; active %d with %d bytes", st.Active, st.Size))
	}
	list := func(name string, kind byte, describe func(key, value []byte) any) {
		var all []any
		_ = s.meta.Scan((schema.Partition{Partition: id}).Key(kind), func(key, value []byte) error {
			all = append(all, describe(key, value))
			return nil
		})
		if all != nil {
			parts = append(parts, fmt.Sprint(name, " ", all))
		}
	}
	number := func(key, _ []byte) any { return schema.LastNumber(key) }
	list("sealed", schema.KeySegment, number)
	list("compacted", schema.KeyCompacted, number)
	list("compacted below", schema.KeyCompactedBelow, func(_, value []byte) any { return binary.BigEndian.Uint64(value) })
	list("to delete", schema.KeyDropped, func(key, _ []byte) any { return schema.DroppedSegment(key).Base })
	list("index", schema.KeyIndex, number)
	list("producers at", schema.KeyProducer, func(key, value []byte) any {
		producer, err := schema.DecodeProducer(schema.LastNumber(key), value)
		if err != nil {
			return "corrupt"
		}
		return producer.Sent()[len(producer.Sent())-1].Offset
	})
	list("transactions", schema.KeyTransactions, func(_, value []byte) any {
		t, _ := schema.DecodeTxnCheckpoint(value)
		return fmt.Sprintf("to %d, rewind at %d", t.Next, t.Rewind.End)
	})
	if last, _ := s.meta.LastProcess(); last.Boot == "" && !s.cfg.Sync {
		parts = append(parts, "no boot ID")
	}
	return log, strings.Join(parts, "; ")
}

// Corrupt stores a value of a partition's checkpoint that cannot be decoded.
func (s *Store) Corrupt(id backend.Partition, what string) error {
	keys := map[string][]byte{
		"producer": (schema.Partition{Partition: id}).NumberKey(schema.KeyProducer, 7), "index": (schema.Partition{Partition: id}).NumberKey(schema.KeyIndex, 1),
		"transactions": (schema.Partition{Partition: id}).Key(schema.KeyTransactions),
	}
	return s.meta.Set(keys[what], append(schema.AppendNumbers(nil, 0, 0, 0, 0), 0xff), kv.Durable)
}

// BeginCheckpoint takes a checkpoint, and leaves its commit to the caller.
func (s *Store) BeginCheckpoint() (commit func() error) {
	b := s.meta.Batch()
	for _, p := range s.checkpoints.TakeDirty() {
		p.AddCheckpoint(b, false)
	}
	return func() error { return b.Commit(kv.Buffered) }
}

// OccupyFlushSlots makes flushes wait, as if other partitions were being flushed.
func (s *Store) OccupyFlushSlots() (release func() error) {
	var slots []func()
	for range durability.ConcurrentFlushes {
		slots = append(slots, s.mode.(*durability.Flushed).TakeSlot())
	}
	return func() error {
		for _, release := range slots {
			release()
		}
		return nil
	}
}

func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}
