package embedded

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/iggykafka/gateway/core/backend"
)

// State describes a partition in memory, and in the metadata store, for TestScenarios.
func (s *Store) State(id backend.Partition) (log, checkpoint string) {
	p, err := s.topics.partition(id)
	if err != nil || !s.up {
		return "none", "none"
	}
	p.mu.Lock()
	log = fmt.Sprintf("%d to %d, visible to %d, synced to %d; segments", p.start, p.next, p.highWatermark, p.syncedBelow)
	for _, g := range p.segments {
		log += fmt.Sprintf(" %d", g.base) + when(g.generation > 0, "c") + when(!g.sealed, "+") + when(g.inMetadata, "*") +
			when(len(g.unsavedIndex) > 0, fmt.Sprintf("(%d unsaved)", len(g.unsavedIndex)))
	}
	log += when(p.dirty, "; dirty") + when(p.failure != nil, "; offline")
	p.mu.Unlock()
	s.checkpoints.mu.Lock()
	log += when(len(s.checkpoints.unsynced) > 0, fmt.Sprintf("; %d to sync", len(s.checkpoints.unsynced)))
	s.checkpoints.mu.Unlock()
	log += when(s.meta.failure() != nil, "; metadata failed") + when(s.dir.volume.suspect.Load(), "; cache distrusted")

	parts := []string{"none"}
	if value, _ := s.meta.get(partitionKey(keyState, id.Topic, id.Index)); value != nil {
		st, _ := decodeState(value)
		parts[0] = fmt.Sprintf("%d to %d, synced to %d", st.start, st.next, st.durable) + when(st.synced, " and all") +
			when(st.active >= 0, fmt.Sprintf("; active %d with %d bytes", st.active, st.size))
	}
	list := func(name string, kind byte, describe func(key, value []byte) any) {
		var all []any
		_ = s.meta.scan(partitionKey(kind, id.Topic, id.Index), func(key, value []byte) error {
			all = append(all, describe(key, value))
			return nil
		})
		if all != nil {
			parts = append(parts, fmt.Sprint(name, " ", all))
		}
	}
	number := func(key, _ []byte) any { return lastNumber(key) }
	list("sealed", keySegment, number)
	list("compacted", keyCompacted, number)
	list("compacted below", keyCompactedBelow, func(_, value []byte) any { return binary.BigEndian.Uint64(value) })
	list("to delete", keyDropped, func(key, _ []byte) any { return droppedSegment(key).base })
	list("index", keyIndex, number)
	list("producers at", keyProducer, func(key, value []byte) any {
		producer, err := decodeProducer(lastNumber(key), value)
		if err != nil {
			return "corrupt"
		}
		return producer.Sent()[len(producer.Sent())-1].Offset
	})
	list("transactions", keyTransactions, func(_, value []byte) any {
		t, _ := decodeTxnCheckpoint(value)
		return fmt.Sprintf("to %d, rewind at %d", t.next, t.rewind.end)
	})
	if s.Layout() == "2" {
		parts = append(parts, "layout 2")
	}
	if last, _ := s.meta.lastProcess(); last.Boot == "" && !s.cfg.Sync {
		parts = append(parts, "no boot ID")
	}
	return log, strings.Join(parts, "; ")
}

// Corrupt stores a value of a partition's checkpoint that cannot be decoded.
func (s *Store) Corrupt(id backend.Partition, what string) error {
	keys := map[string][]byte{
		"producer": numberKey(keyProducer, id.Topic, id.Index, 7), "index": numberKey(keyIndex, id.Topic, id.Index, 1),
		"transactions": partitionKey(keyTransactions, id.Topic, id.Index),
	}
	return s.meta.set(keys[what], append(appendNumbers(nil, 0, 0, 0, 0), 0xff), durable)
}

// BeginCheckpoint takes a checkpoint, and leaves its commit to the caller.
func (s *Store) BeginCheckpoint() (commit func() error) {
	b := s.meta.batch()
	for _, p := range s.checkpoints.takeDirty() {
		p.addCheckpoint(b, false)
	}
	return func() error { return b.commit(buffered) }
}

// OccupyFlushSlots makes flushes wait, as if other partitions were being flushed.
func (s *Store) OccupyFlushSlots() (release func() error) {
	for range concurrentFlushes {
		s.admin.flushSlots <- struct{}{}
	}
	return func() error {
		for range concurrentFlushes {
			<-s.admin.flushSlots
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
