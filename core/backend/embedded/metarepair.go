package embedded

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/pebblefile"
	"github.com/iggykafka/gateway/internal/common/format"
)

// This file repairs the metadata store, the Pebble database that holds topics, committed offsets
// and everything else but records. Verify and Repair use it while no gateway has the store open.
//
// There are two levels of repair. If only single bits are flipped, the checksums reveal which, and
// correcting them loses nothing. Otherwise a new database is built from the keys that can still be
// read. Either result is prepared in memory, so that Verify can examine it without changing the
// disk. Only replaceMeta writes it out. keys.go lists the kinds of keys.

const (
	// newMetaDir is where a repair writes the metadata before renaming it to
	// metaDir.
	newMetaDir = "meta.new"
	// lostProducerIDs is how many producer IDs a rebuild skips. The latest value of the ID counter
	// may be lost, and after a downgrade, a release that uses it must not issue an ID twice.
	lostProducerIDs = 1 << 32
)

// metaRepair corrects or rebuilds the metadata of a store that is not open.
type metaRepair struct{ metaOpener }

// plan checks the metadata, and returns nil if it is intact. If it is damaged, plan reports a
// Problem and returns an in-memory file system with a repaired copy of the metadata directory.
func (r metaRepair) plan() (vfs.FS, error) {
	dir := r.fs.PathJoin(r.path, metaDir)
	readErr := r.readAllMeta(r.fs)
	switch {
	case readErr == nil:
		return nil, nil
	// The files may be intact in these cases, so a repair could only do harm.
	case errors.Is(readErr, format.ErrNewer), errors.Is(readErr, fs.ErrPermission), errors.Is(readErr, syscall.EIO):
		return nil, r.unreadable(readErr)
	}
	source := dir
	if replacement := r.fs.PathJoin(r.path, newMetaDir); !exists(r.fs, dir) && exists(r.fs, replacement) {
		source = replacement // a repair was interrupted
	}
	problem := Problem{Path: dir, Description: oneLine{readErr}.Error()}
	repaired, err := r.correctMeta(source)
	if err != nil {
		return nil, err
	}
	// Rebuild the database only if the corrected copy still cannot be read.
	if problem.Action = "correct the flipped bits, which loses nothing"; r.readAllMeta(repaired) != nil {
		problem.Action = "rebuild it from the entries that are intact; topics, offsets, ACLs and users may lose changes"
		if repaired, err = r.rebuildMeta(source); err != nil {
			return nil, err
		}
	}
	problem.Action += "; keep the original in " + quarantineDir
	r.report(problem)
	return repaired, nil
}

// readAllMeta returns an error if the metadata in files is damaged. files is either the real file
// system or a repaired copy in memory. It makes the same checks as Store.Start, and then reads
// every key, because Start skips most of the offset index.
func (r metaRepair) readAllMeta(files vfs.FS) error {
	dir := r.fs.PathJoin(r.path, metaDir)
	// inspectMeta checks Pebble's files. checkMeta does that too, and also detects metadata that is
	// missing or empty although there are segment files, so it needs the real file system.
	if files == r.fs {
		if _, err := r.checkMeta(dir); err != nil {
			return err
		}
	} else if _, err := r.inspectMeta(files, dir); err != nil {
		return err
	}
	// dryRun keeps all writes in memory. The last argument is a callback for a full disk.
	m, err := openMeta(dir, files, dryRun, r.log, r.space.deleteBallastFile)
	if err != nil {
		return err
	}
	return errors.Join(m.scanRange(nil, nil, func(_, _ []byte) error { return nil }), m.close())
}

// correctMeta copies the metadata directory source into memory, and corrects flipped bits there.
func (r metaRepair) correctMeta(source string) (vfs.FS, error) {
	mem, dir := vfs.NewMem(), r.fs.PathJoin(r.path, metaDir)
	if !exists(r.fs, source) {
		return mem, nil
	}
	if err := copyDir(r.fs, source, mem, dir); err != nil {
		return nil, err
	}
	corrected, err := pebblefile.Corrections(mem, dir)
	for name, data := range corrected {
		err = errors.Join(err, writeFile(mem, mem.PathJoin(dir, name), data))
	}
	return mem, err
}

// rebuildMeta returns a new database, in memory, with the keys that can still be read from the
// directory source. It leaves out the keys that describe segment files and their contents, and
// recovery recreates that state from the files. A salvaged key can have an outdated value, and an
// outdated description could make recovery delete the wrong file.
func (r metaRepair) rebuildMeta(source string) (vfs.FS, error) {
	values, err := pebblefile.Salvage(r.fs, source)
	if err != nil {
		return nil, err
	}
	// The first byte of a key is its kind. keyState is a partition's checkpoint.
	for _, key := range slices.Collect(maps.Keys(values)) {
		switch key[0] {
		case keyState:
			keepLogStart(values, []byte(key))
			delete(values, key)
		case keySegment, keyCompacted, keyDropped, keyIndex, keyCompactedBelow, keyProducer, keyTransactions, keyAborted, keyLastProcess, keyLastingLayout:
			delete(values, key)
		}
	}
	var firstID uint64
	if v := values[string(plainKey(keyNextProducerID))]; len(v) == 8 {
		firstID = binary.BigEndian.Uint64(v)
	}
	values[string(plainKey(keyNextProducerID))] = binary.BigEndian.AppendUint64(nil, firstID+lostProducerIDs)
	// The layout version (formats.go) records which on-disk features the store uses. It may be lost
	// too, so raise it to at least the version that allows compacted segments.
	// Recovery raises the version further if it finds transactional records.
	layout, _ := strconv.Atoi(string(values[string(plainKey(keyFormat))]))
	values[string(plainKey(keyFormat))] = encodeLayout(max(layout, layoutCompacted))
	// Recovery suspects a power failure if the machine has rebooted since the store was last open,
	// and then treats zeroed sectors in a segment as the end of the log. Store the current boot ID,
	// so that recovery instead skips such sectors as damage and keeps the records after them.
	values[string(plainKey(keyLastProcess))] = processRecord{Boot: r.bootID()}.encode()
	if err := r.adoptDirectories(values); err != nil {
		return nil, err
	}
	mem := vfs.NewMem()
	m, err := openMeta(r.fs.PathJoin(r.path, metaDir), mem, writeUnsynced, zap.NewNop(), func() bool { return false }) // no space can be freed
	if err != nil {
		return nil, err
	}
	for key, value := range values {
		b := m.batch()
		b.set([]byte(key), value)
		err = errors.Join(err, b.commit(buffered))
	}
	return mem, errors.Join(err, m.close())
}

// keepLogStart preserves the log start offset of a partition whose checkpoint, stored under
// stateKey, is about to be dropped. It copies the offset from the checkpoint to the partition's
// keyStart entry, so that deleted records do not reappear. A higher offset in that entry is kept.
func keepLogStart(values map[string][]byte, stateKey []byte) {
	state, err := decodeState(values[string(stateKey)])
	key := string(append(plainKey(keyStart), stateKey[1:]...))
	if start, _ := decodeStart(values[key]); err == nil && state.start > start {
		values[key] = encodeStart(state.start)
	}
}

// adoptDirectories updates the topics in values, the salvaged keys and values, so that every
// segment file on disk belongs to a partition. It raises a topic's partition count if there are
// files with higher partition numbers. For a directory whose topic is lost, it creates a topic
// named "recovered-<id>" with unlimited retention. It skips topics that are marked as deleted.
func (r metaRepair) adoptDirectories(values map[string][]byte) error {
	root := r.fs.PathJoin(r.path, topicsDir)
	dirs, err := r.fs.List(root)
	if err != nil {
		return err
	}
	if err := r.renameDuplicates(values); err != nil {
		return err
	}
	for _, name := range dirs {
		id, err := uuid.Parse(name)
		if _, deleted := values[string(topicKey(keyDeletedTopic, id))]; err != nil || deleted {
			continue
		}
		dir, key := r.fs.PathJoin(root, name), string(topicKey(keyTopic, id))
		topic, err := decodeTopic(values[key])
		if err != nil {
			topic = topicValue{Name: recoveredName(id), Partitions: 1, Overrides: map[string]string{"retention.ms": "-1", "retention.bytes": "-1"}}
			r.report(Problem{Path: dir, Description: "the name and configs of its topic are lost", Action: "serve its records as topic " + topic.Name})
		}
		files, err := r.fs.List(dir)
		if err != nil {
			return err
		}
		for _, file := range files {
			if index, _, _, ok := parseSegmentFile(file); ok && index < partitionsMax {
				topic.Partitions = max(topic.Partitions, index+1)
			}
		}
		if values[key], err = topic.encode(); err != nil {
			return err
		}
	}
	return nil
}

// renameDuplicates makes the topic names in values unique. Two topics can share a name if one was
// deleted and recreated, and the record of the deletion is lost. The first topic whose directory
// exists keeps the name, and the others become "recovered-<id>".
func (r metaRepair) renameDuplicates(values map[string][]byte) error {
	ids := map[string][]uuid.UUID{}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if topic, err := decodeTopic(values[key]); key[0] == keyTopic && len(key) == topicKeySize && err == nil {
			ids[topic.Name] = append(ids[topic.Name], uuid.UUID([]byte(key[1:])))
		}
	}
	for name, ids := range ids {
		dir := func(id uuid.UUID) string { return r.fs.PathJoin(r.path, topicsDir, id.String()) }
		keep := max(slices.IndexFunc(ids, func(id uuid.UUID) bool { return exists(r.fs, dir(id)) }), 0)
		for _, id := range slices.Delete(ids, keep, keep+1) {
			key := string(topicKey(keyTopic, id))
			topic, err := decodeTopic(values[key])
			if topic.Name = recoveredName(id); err == nil {
				values[key], err = topic.encode()
			}
			if err != nil {
				return err
			}
			r.report(Problem{Path: dir(id), Description: fmt.Sprintf("another topic is also named %s", name), Action: "rename it to " + topic.Name})
		}
	}
	return nil
}

func recoveredName(id uuid.UUID) string { return "recovered-" + id.String() }

// replaceMeta writes the repaired metadata to disk, and moves the damaged metadata to the
// quarantine directory. The new files are synced under another name first, so that an interrupted
// repair can be run again.
func (r metaRepair) replaceMeta(repaired vfs.FS) error {
	dir, replacement := r.fs.PathJoin(r.path, metaDir), r.fs.PathJoin(r.path, newMetaDir)
	// If an earlier repair was interrupted after it had moved the old metadata away, its replacement
	// is complete and is the only copy. Move it into place before reusing the name.
	if !exists(r.fs, dir) && exists(r.fs, replacement) {
		if err := r.fs.Rename(replacement, dir); err != nil {
			return err
		}
	}
	if err := r.fs.RemoveAll(replacement); err != nil {
		return err
	}
	if err := copyDir(repaired, dir, r.fs, replacement); err != nil {
		return err
	}
	if exists(r.fs, dir) {
		if err := r.quarantine.move(dir); err != nil {
			return err
		}
	}
	return errors.Join(r.fs.Rename(replacement, dir), syncDir(r.fs, r.path))
}

// copyDir copies the files of a directory and syncs them.
func copyDir(from vfs.FS, source string, to vfs.FS, target string) error {
	names, err := from.List(source)
	if err == nil {
		err = to.MkdirAll(target, dirMode)
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := vfs.CopyAcrossFS(from, from.PathJoin(source, name), to, to.PathJoin(target, name)); err != nil {
			return err
		}
	}
	return errors.Join(syncDir(to, target), syncDir(to, to.PathDir(target)))
}
