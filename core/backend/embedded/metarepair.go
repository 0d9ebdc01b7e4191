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

const (
	// newMetaDir is where a repair writes the metadata before renaming it to
	// metaDir.
	newMetaDir = "meta.new"
	// lostProducerIDs is how many producer IDs a rebuild skips, because the
	// reservation of some may be lost.
	lostProducerIDs = 1 << 32
)

// metaRepair corrects or rebuilds the metadata of a store that is not open.
type metaRepair struct{ metaOpener }

// plan checks the metadata. If it is damaged, it reports that and returns
// a repaired copy of its directory, in memory; otherwise nil.
func (r metaRepair) plan() (vfs.FS, error) {
	dir := r.fs.PathJoin(r.path, metaDir)
	damage := r.readAllMeta(r.fs)
	switch {
	case damage == nil:
		return nil, nil
	case errors.Is(damage, format.ErrNewer), errors.Is(damage, fs.ErrPermission), errors.Is(damage, syscall.EIO):
		return nil, r.unreadable(damage)
	}
	source := dir
	if replacement := r.fs.PathJoin(r.path, newMetaDir); !exists(r.fs, dir) && exists(r.fs, replacement) {
		source = replacement // a repair was interrupted
	}
	problem := Problem{Path: dir, Description: oneLine{damage}.Error()}
	repaired, err := r.correctMeta(source)
	if err != nil {
		return nil, err
	}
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

// readAllMeta checks the metadata in a file system as a start does, and then reads the index too.
func (r metaRepair) readAllMeta(files vfs.FS) error {
	dir := r.fs.PathJoin(r.path, metaDir)
	if files == r.fs {
		if _, err := r.checkMeta(dir); err != nil {
			return err
		}
	} else if _, err := r.inspectMeta(files, dir); err != nil {
		return err
	}
	m, err := openMeta(dir, files, dryRun, r.log, r.space.releaseBallast)
	if err != nil {
		return err
	}
	return errors.Join(m.scanRange(nil, nil, func(_, _ []byte) error { return nil }), m.close())
}

// correctMeta returns a copy of the metadata in which flipped bits are corrected.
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

// rebuildMeta returns new metadata with the intact entries of the old one. It leaves
// out what describes segments, which recovery then reads from the files: a stale
// description could have the wrong file deleted.
func (r metaRepair) rebuildMeta(source string) (vfs.FS, error) {
	values, err := pebblefile.Salvage(r.fs, source)
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Collect(maps.Keys(values)) {
		switch key[0] {
		case keyState:
			keepLogStart(values, []byte(key))
			delete(values, key)
		case keySegment, keyCompacted, keyDropped, keyIndex, keyClean, keyProducer, keyTransactions, keyAborted, keyRun:
			delete(values, key)
		}
	}
	var firstID uint64
	if v := values[string(plainKey(keyProducers))]; len(v) == 8 {
		firstID = binary.BigEndian.Uint64(v)
	}
	values[string(plainKey(keyProducers))] = binary.BigEndian.AppendUint64(nil, firstID+lostProducerIDs)
	// If the version is lost, recovery raises it again when it finds transactions.
	layout, _ := strconv.Atoi(string(values[string(plainKey(keyFormat))]))
	values[string(plainKey(keyFormat))] = encodeLayout(max(layout, layoutCompacted))
	// Recovery must not take zeroed sectors for the end of a log.
	values[string(plainKey(keyRun))] = run{Boot: r.bootID()}.encode()
	if err := r.adoptDirectories(values); err != nil {
		return nil, err
	}
	mem := vfs.NewMem()
	m, err := openMeta(r.fs.PathJoin(r.path, metaDir), mem, written, zap.NewNop(), func() bool { return false })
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

// keepLogStart moves the log start offset from a partition's state to keyStart.
func keepLogStart(values map[string][]byte, stateKey []byte) {
	state, err := decodeState(values[string(stateKey)])
	key := string(append(plainKey(keyStart), stateKey[1:]...))
	if start, _ := decodeStart(values[key]); err == nil && state.start > start {
		values[key] = encodeStart(state.start)
	}
}

// adoptDirectories makes sure that every segment file belongs to a partition. A topic
// whose entry is lost gets a new name and keeps its records for ever.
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
		if _, deleted := values[string(topicKey(keyDoomed, id))]; err != nil || deleted {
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

// renameDuplicates renames topics that share a name because the deletion of one is
// lost. The one whose directory exists keeps it.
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

// replaceMeta installs the repaired metadata, and moves the damaged metadata to
// the quarantine.
func (r metaRepair) replaceMeta(repaired vfs.FS) error {
	dir, replacement := r.fs.PathJoin(r.path, metaDir), r.fs.PathJoin(r.path, newMetaDir)
	if !exists(r.fs, dir) && exists(r.fs, replacement) { // complete, and the only copy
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
