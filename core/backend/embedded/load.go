package embedded

import (
	"context"
	"errors"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
)

// loadTopics reads the topics and removes what is left of deleted ones.
func (s *Store) loadTopics() error {
	var doomed []uuid.UUID
	err := s.meta.scan(plainKey(keyDoomed), func(key, _ []byte) error {
		if len(key) != 17 {
			return errValue
		}
		doomed = append(doomed, uuid.UUID(key[1:]))
		return nil
	})
	if err != nil {
		return err
	}
	for _, id := range doomed {
		if err := s.removeFiles(id); err != nil {
			s.log.Warn("files of a deleted topic cannot be removed", zap.Stringer("id", id), cause(err))
		}
	}
	return s.meta.scan(plainKey(keyTopic), func(key, value []byte) error {
		v, err := decodeTopic(value)
		if err != nil || len(key) != 17 || v.Partitions < 1 {
			return errors.Join(errValue, err)
		}
		t := s.newTopic(uuid.UUID(key[1:]), v)
		s.byName[t.name], s.byID[t.id] = t, t
		s.partitions += int(v.Partitions)
		return nil
	})
}

// found is what the metadata and the directory say about a partition.
type found struct {
	p      *partition
	state  *partitionState
	sealed map[int64]segmentValue // by base offset
	// compacted has the generations of the segments that compaction wrote, which
	// are in sealed as well.
	compacted map[int64]uint32
	start     int64          // log start that DeleteRecords has set
	txns      *txnCheckpoint // nil if the log has never had a transactional batch

	present  []segmentID        // the files in the directory
	obsolete map[segmentID]bool // files that are noted to be removed
	// files has the base offsets of the log's files, in order. Those in substitute
	// are of another generation than the metadata names.
	files      []int64
	substitute map[int64]bool
}

// load brings all partitions to the state of their files.
func (s *Store) load(ctx context.Context, last run) error {
	all := map[backend.Partition]*found{}
	at := func(t *topic, index int32) *found {
		ps := *t.partitions.Load()
		if index < 0 || int(index) >= len(ps) {
			return nil
		}
		id := backend.Partition{Topic: t.id, Index: index}
		if all[id] == nil {
			all[id] = &found{p: ps[index], sealed: map[int64]segmentValue{}, compacted: map[int64]uint32{},
				obsolete: map[segmentID]bool{}, substitute: map[int64]bool{}}
		}
		return all[id]
	}
	each := func(kind byte, size int, fn func(f *found, key, value []byte) error) error {
		return s.meta.scan(plainKey(kind), func(key, value []byte) error {
			if len(key) != size && (kind != keyDropped || len(key) != size+4) {
				return errValue
			}
			id, index := splitPartition(key)
			t := s.byID[id]
			if t == nil {
				return nil
			}
			if f := at(t, index); f != nil {
				return fn(f, key, value)
			}
			return nil
		})
	}
	err := each(keyState, numberKeySize-8, func(f *found, _, value []byte) error {
		v, err := decodeState(value)
		f.state = &v
		return err
	})
	if err != nil {
		return err
	}
	err = each(keyStart, numberKeySize-8, func(f *found, _, value []byte) (err error) {
		f.start, err = decodeStart(value)
		return err
	})
	if err != nil {
		return err
	}
	err = each(keySegment, numberKeySize, func(f *found, key, value []byte) error {
		v, err := decodeSegment(value)
		f.sealed[lastNumber(key)] = v
		return err
	})
	if err != nil {
		return err
	}
	if err := errors.Join(s.loadCompacted(each), loadTransactions(each)); err != nil {
		return err
	}
	err = each(keyDropped, numberKeySize, func(f *found, key, _ []byte) error {
		base, generation, _ := splitDropped(key)
		f.obsolete[segmentID{base, generation}] = true
		return nil
	})
	if err != nil {
		return err
	}
	if err := s.listFiles(at); err != nil {
		return err
	}
	if s.cfg.Sync && !last.Clean && s.meta.failure() == nil {
		// The last run may have died between creating a topic's directory and syncing it.
		if err := syncDir(s.fs, s.fs.PathJoin(s.dir, topicsDir)); err != nil {
			return err
		}
	}
	dropped := map[string][]byte{}
	for _, f := range all {
		f.chooseFiles()
		for id := range f.obsolete {
			dropped[f.file(id)] = droppedKey(f.p.topic.id, f.p.index, id.base, id.generation)
		}
	}
	if err := s.removeDropped(dropped); err != nil {
		s.log.Warn("cannot delete obsolete segment files; will retry at the next start", cause(err))
	}
	return s.recoverAll(ctx, all, last)
}

// listFiles finds the segment files of all topics.
func (s *Store) listFiles(at func(*topic, int32) *found) error {
	dirs, err := s.fs.List(s.fs.PathJoin(s.dir, topicsDir))
	if err != nil {
		return err
	}
	for _, name := range dirs {
		id, err := uuid.Parse(name)
		t := s.byID[id]
		if err != nil || t == nil {
			if doomed, _ := s.meta.get(topicKey(keyDoomed, id)); doomed == nil {
				s.stray(s.fs.PathJoin(s.dir, topicsDir, name), "ignoring a directory that belongs to no topic")
			}
			continue
		}
		t.made.Store(true)
		names, err := s.fs.List(t.dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			index, base, generation, ok := parseSegmentFile(name)
			if !ok {
				continue
			}
			if f := at(t, index); f != nil {
				f.present = append(f.present, segmentID{base, generation})
			} else {
				s.stray(s.fs.PathJoin(t.dir, name), "ignoring a segment file that belongs to no partition")
			}
		}
	}
	return nil
}
