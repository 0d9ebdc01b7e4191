package embedded

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// This file loads the store at startup. Records are in segment files, and everything else is in a
// key-value store, the "metadata". For each partition, the loader collects its metadata and its
// files, and then recovers it, because the two can disagree after a crash.

// loader recovers a store whose metadata is open. It runs a recovery for each partition; recover.go
// describes the procedure. The embedded logStorage provides the metadata (meta), the file system
// (fs) and the data directory (dir).
type loader struct {
	*logStorage
	topics   *topicTable
	admin    *topicAdmin
	identity *identity
	bootID   func() string

	// unrecovered is set if a partition could not be read after a possible power failure or a failed
	// sync. loadAll then does not store the operating system's boot ID. The next start therefore
	// assumes a reboot, and checks for lost writes again.
	unrecovered bool
	// worthRereading is set if a partition could not be read because of an error that may pass.
	worthRereading bool
}

// loadAll reads the topics and reconciles their partitions with the segment
// files. If the metadata cannot be written, it does so in memory only.
func (l *loader) loadAll(ctx context.Context) error {
	// While recovering is set, metadata writes take effect in memory even if the disk rejects them.
	l.meta.recovering.Store(true)
	defer l.meta.recovering.Store(false)
	// last says whether the previous process shut down cleanly, and has the operating system's boot
	// ID at that time. After an unclean stop, a different boot ID means that power may have failed.
	last, err := l.meta.lastProcess()
	if err != nil {
		return l.dir.unreadable(err)
	}
	if err := errors.Join(l.identity.loadCluster(l.meta), l.admin.loadDefaults(), l.admin.loadTopics()); err != nil {
		return l.dir.unreadable(err)
	}
	if err := (trimmer{l.logStorage, l.topics}).replay(ctx); err != nil {
		return err
	}
	if err := l.load(ctx, last); errors.Is(err, errFsync) {
		return l.dir.unusable(err)
	} else if err != nil {
		return l.dir.unreadable(err)
	}
	// Each start begins a new leader epoch in every partition.
	if err := l.identity.beginEpoch(l.meta, l.topics.all(), l.clock); err != nil {
		return l.dir.unreadable(err)
	}
	// Mark the shared log before its first entry, so that a copy of the running store has the mark too.
	sharedLog := !l.shared.RemoveIfEmpty() || l.largeAppend > 0
	if l.unrecovered {
		return l.meta.saveProcess(processRecord{}, sharedLog)
	}
	if err := l.meta.saveProcess(processRecord{Boot: l.bootID()}, sharedLog); err != nil {
		return err
	}
	if l.meta.failure() == nil && l.dir.volume.syncErr.Load() == nil {
		l.dir.volume.trustCache()
	}
	return nil
}

// storedPartition collects what the metadata store and the directory listing say about one
// partition. It is the input of that partition's recovery.
type storedPartition struct {
	p      *partition
	state  *partitionState
	sealed map[int64]segmentValue // by base offset
	// generations has, by base offset, the generation (the number of rewrites) of each segment that
	// compaction wrote. These segments are also in the field sealed, which describes all segments
	// that are no longer written to.
	generations map[int64]uint32
	start       int64          // log start that DeleteRecords has set
	txns        *txnCheckpoint // nil if the log has never had a transactional batch

	present  []segmentID        // the files in the directory
	obsolete map[segmentID]bool // files that are marked for deletion
	// chosenBases has the base offsets of the files that chooseFiles has selected, in order.
	// substitute is true for a base offset whose file is a fallback, because the file that the
	// metadata names is missing.
	chosenBases []int64
	substitute  map[int64]bool
}

// loadedKeys lists the kinds of per-partition metadata keys that are read at startup, with the
// length of each kind in bytes. The order matters: decodeKey adds each keyAborted entry to the
// checkpoint that keyTransactions has created.
var loadedKeys = []struct {
	kind byte
	size int
}{
	{keyState, partitionKeySize}, {keyStart, partitionKeySize}, {keySegment, numberKeySize}, {keyCompacted, numberKeySize},
	{keyCompactedBelow, partitionKeySize}, {keyTransactions, partitionKeySize}, {keyAborted, numberKeySize}, {keyDropped, numberKeySize},
}

// decodeKey decodes a key of one of the kinds in loadedKeys, and its value, into f.
func (f *storedPartition) decodeKey(key, value []byte) (err error) {
	switch key[0] {
	case keyState:
		f.state = new(partitionState)
		*f.state, err = decodeState(value)
	case keyStart:
		f.start, err = decodeStart(value)
	case keySegment:
		f.sealed[lastNumber(key)], err = decodeSegment(value)
	case keyCompacted:
		var v compactedValue
		v, err = decodeCompacted(value)
		f.sealed[lastNumber(key)], f.generations[lastNumber(key)] = v.segmentValue, v.generation
	case keyCompactedBelow:
		if len(value) != 8 {
			return errBadValue
		}
		f.p.compactedBelow = int64(binary.BigEndian.Uint64(value))
	case keyTransactions:
		f.txns, err = decodeTxnCheckpoint(value)
	case keyAborted:
		a := backend.AbortedTransaction{FirstOffset: lastNumber(key)}
		if err = decodeNumbers(value, &a.ProducerID, &a.MarkerOffset); f.txns != nil {
			f.txns.aborted = append(f.txns.aborted, a)
		}
	case keyDropped:
		f.obsolete[droppedSegment(key)] = true
	}
	return err
}

// load reads the metadata of all partitions, deletes obsolete files, and
// recovers each partition. last describes the process that opened the store before this one.
func (l *loader) load(ctx context.Context, last processRecord) error {
	all := map[backend.Partition]*storedPartition{}
	storedFor := func(id backend.Partition) *storedPartition {
		p, err := l.topics.partition(id)
		if err != nil {
			return nil
		}
		if all[id] == nil {
			all[id] = &storedPartition{p: p, sealed: map[int64]segmentValue{}, generations: map[int64]uint32{},
				obsolete: map[segmentID]bool{}, substitute: map[int64]bool{}}
		}
		return all[id]
	}
	for _, k := range loadedKeys {
		err := l.meta.scan(plainKey(k.kind), func(key, value []byte) error {
			// The key that marks a file for deletion may end in a 4-byte generation.
			if len(key) != k.size && (k.kind != keyDropped || len(key) != k.size+4) {
				return errBadValue
			}
			id, index := splitPartition(key)
			if stored := storedFor(backend.Partition{Topic: id, Index: index}); stored != nil {
				return stored.decodeKey(key, value)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if err := l.listFiles(storedFor); err != nil {
		return err
	}
	if l.syncWrites && l.meta.failure() == nil {
		// The previous process may have created a topic's directory, and then died or failed to sync it.
		if err := syncDir(l.fs, l.fs.PathJoin(l.dir.path, topicsDir)); err != nil {
			return err
		}
	}
	// dropped maps the name of each obsolete file to the metadata key that marks it for deletion.
	// removeDropped deletes the files, and then those keys.
	dropped := map[string][]byte{}
	for _, stored := range all {
		stored.chooseFiles() // selects one file for each segment, since compaction can leave several
		for id := range stored.obsolete {
			dropped[stored.file(id)] = droppedKey(stored.p.topic.id, stored.p.index, id.base, id.generation)
		}
	}
	if err := l.remover.removeDropped(dropped); err != nil {
		l.log.Warn("cannot delete obsolete segment files; will retry at the next start", errorField(err))
	}
	return l.recoverAll(ctx, all, last)
}

// listFiles finds the segment files of all topics, and adds each to the storedPartition that
// storedFor returns. storedFor returns nil for a partition that does not exist.
func (l *loader) listFiles(storedFor func(backend.Partition) *storedPartition) error {
	dirs, err := l.dir.listTopics()
	if err != nil {
		return err
	}
	for _, name := range dirs {
		id, err := uuid.Parse(name)
		t, _ := l.topics.get(id)
		if err != nil || t == nil {
			if deleted, _ := l.meta.get(topicKey(keyDeletedTopic, id)); deleted == nil {
				l.dir.reportStray(l.fs.PathJoin(l.dir.path, topicsDir, name), "ignoring a directory that belongs to no topic")
			}
			continue
		}
		t.dirCreated.Store(true)
		names, err := l.fs.List(t.dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			index, base, generation, ok := parseSegmentFile(name)
			if !ok {
				continue
			}
			if stored := storedFor(backend.Partition{Topic: id, Index: index}); stored != nil {
				stored.present = append(stored.present, segmentID{base, generation})
			} else {
				l.dir.reportStray(l.fs.PathJoin(t.dir, name), "ignoring a segment file that belongs to no partition")
			}
		}
	}
	return nil
}
