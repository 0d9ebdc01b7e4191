package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"syscall"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// This file repairs the metadata store, the Pebble database that holds topics, committed offsets
// and everything else but records. Verify and Repair use it while no gateway has the store open.
//
// There are two levels of repair. If only single bits are flipped, the checksums reveal which, and
// correcting them loses nothing. Otherwise a new database is built from the keys that can still be
// read. Either result is prepared in memory, so that Verify can examine it without changing the
// disk. Only Replace writes it out. Package schema lists the kinds of keys.

const (
	// newMetaDir is where a repair writes the metadata before renaming it to
	// volume.MetaDir.
	newMetaDir = "meta.new"
)

// Metadata corrects or rebuilds the metadata of a store that is not open.
type Metadata struct{ kv.Opener }

// Plan checks the metadata, and returns nil if it is intact. If it is damaged, Plan reports a Problem and returns an
// in-memory file system with a repaired copy of the metadata directory.
func (r Metadata) Plan() (*volume.FS, error) {
	dir := r.Dir.Join(volume.MetaDir)
	readErr := r.ReadAll(r.Dir.FS)
	switch {
	case readErr == nil:
		return nil, nil
	// The files may be intact in these cases, so a repair could only do harm.
	case errors.Is(readErr, format.ErrNewer), errors.Is(readErr, fs.ErrPermission), errors.Is(readErr, syscall.EIO):
		return nil, r.Dir.Unreadable(readErr)
	}
	source := dir
	if replacement := r.Dir.Join(newMetaDir); !r.Dir.FS.Exists(dir) && r.Dir.FS.Exists(replacement) {
		source = replacement // a repair was interrupted
	}
	problem := volume.Problem{Path: dir, Description: storeerr.OneLine(readErr).Error()}
	repaired, err := r.correctMeta(source)
	if err != nil {
		return nil, err
	}
	// Rebuild the database only if the corrected copy still cannot be read.
	problem.Action = "correct the flipped bits, which loses nothing"
	if r.ReadAll(repaired) != nil {
		problem.Action = "rebuild it from the entries that are intact; topics, offsets, ACLs and users may lose changes"
		if repaired, err = r.rebuildMeta(source); err != nil {
			return nil, err
		}
	}
	problem.Action += "; keep the original in " + volume.QuarantineDir
	r.Dir.Report(problem)
	return repaired, nil
}

// correctMeta copies the metadata directory source into memory, and corrects flipped bits there.
func (r Metadata) correctMeta(source string) (*volume.FS, error) {
	mem, dir := volume.NewMemoryFS(), r.Dir.Join(volume.MetaDir)
	if !r.Dir.FS.Exists(source) {
		return mem, nil
	}
	if err := volume.CopyDir(r.Dir.FS, source, mem, dir); err != nil {
		return nil, err
	}
	corrected, err := kv.Corrections(mem, dir)
	for name, data := range corrected {
		err = errors.Join(err, mem.WriteFile(mem.PathJoin(dir, name), data))
	}
	return mem, err
}

// rebuildMeta returns a new database, in memory, with the keys that can still be read from the
// directory source. It leaves out the keys that describe segment files and their contents, and
// recovery recreates that state from the files. A salvaged key can have an outdated value, and an
// outdated description could make recovery delete the wrong file.
func (r Metadata) rebuildMeta(source string) (*volume.FS, error) {
	values, err := kv.Salvage(r.Dir.FS, source)
	if err != nil {
		return nil, err
	}
	// The first byte of a key is its kind. schema.KeyState is a partition's checkpoint.
	checkpointed := map[string]bool{}
	for _, key := range slices.Collect(maps.Keys(values)) {
		switch key[0] {
		case schema.KeyState:
			keepLogStart(values, []byte(key))
			checkpointed[key] = true
			delete(values, key)
		case schema.KeySegment, schema.KeyCompacted, schema.KeyDropped, schema.KeyIndex, schema.KeyCompactedBelow, schema.KeyProducer, schema.KeyTransactions, schema.KeyFinished, schema.KeyAborted, schema.KeyLastProcess, schema.KeyLastingLayout:
			delete(values, key)
		}
	}
	values[string(schema.PlainKey(schema.KeyFormat))] = schema.Layout()
	// Recovery suspects a power failure if the machine has rebooted since the store was last open,
	// and then treats zeroed sectors in a segment as the end of the log. Store the current boot ID,
	// so that recovery instead skips such sectors as damage and keeps the records after them.
	values[string(schema.PlainKey(schema.KeyLastProcess))] = schema.Process{Boot: r.BootID(), Witnesses: true}.Encode()
	if err := r.adoptDirectories(values); err != nil {
		return nil, err
	}
	if err := r.trustUnknownStarts(values, checkpointed); err != nil {
		return nil, err
	}
	mem := volume.NewMemoryFS()
	m, err := kv.Open(r.Dir.Join(volume.MetaDir), mem, kv.WriteUnsynced, zap.NewNop(), func() bool { return false }) // no space can be freed
	if err != nil {
		return nil, err
	}
	for key, value := range values {
		b := m.Batch()
		b.Set([]byte(key), value)
		err = errors.Join(err, b.Commit(kv.Buffered))
	}
	return mem, errors.Join(err, m.Close())
}

// keepLogStart preserves the log start offset of a partition whose checkpoint, stored under
// stateKey, is about to be dropped. It copies the offset from the checkpoint to the partition's
// schema.KeyStart entry, so that deleted records do not reappear. A higher offset in that entry is kept.
func keepLogStart(values map[string][]byte, stateKey []byte) {
	state, err := schema.DecodeCheckpoint(values[string(stateKey)])
	key := string(append(schema.PlainKey(schema.KeyStart), stateKey[1:]...))
	if start, _ := schema.DecodeStart(values[key]); err == nil && state.Start > start {
		values[key] = schema.EncodeStart(state.Start)
	}
}

// trustUnknownStarts gives the partitions whose checkpoint is lost an empty one at their first file. Recovery
// would otherwise report as lost whatever retention has deleted. checkpointed has the keys of the other checkpoints.
func (r Metadata) trustUnknownStarts(values map[string][]byte, checkpointed map[string]bool) error {
	dirs, err := r.Dir.ListTopics()
	if err != nil {
		return err
	}
	for _, name := range dirs {
		id, err := uuid.Parse(name)
		if err != nil || values[string(schema.TopicKey(schema.KeyTopic, id))] == nil {
			continue
		}
		files, err := r.Dir.FS.List(r.Dir.TopicPath(id))
		if err != nil {
			return err
		}
		slices.Sort(files) // the base offsets have leading zeros
		for _, file := range files {
			index, base, _, ok := segment.ParseFileName(file)
			key := string(schema.Partition{Partition: backend.Partition{Topic: id, Index: index}}.Key(schema.KeyState))
			if !ok || checkpointed[key] {
				continue
			}
			checkpointed[key] = true
			if base > 0 {
				values[key] = schema.Checkpoint{Start: base, Next: base, Active: -1}.Encode()
			}
		}
	}
	return nil
}

// adoptDirectories updates the topics in values, the salvaged keys and values, so that every
// segment file on disk belongs to a partition. It raises a topic's partition count if there are
// files with higher partition numbers. For a directory whose topic is lost, it creates a topic
// named "recovered-<id>" with unlimited retention. It skips topics that are marked as deleted.
func (r Metadata) adoptDirectories(values map[string][]byte) error {
	root := r.Dir.Join(volume.TopicsDir)
	dirs, err := r.Dir.ListTopics()
	if err != nil {
		return err
	}
	if err := r.renameDuplicates(values); err != nil {
		return err
	}
	for _, name := range dirs {
		id, err := uuid.Parse(name)
		if _, deleted := values[string(schema.TopicKey(schema.KeyDeletedTopic, id))]; err != nil || deleted {
			continue
		}
		dir, key := r.Dir.FS.PathJoin(root, name), string(schema.TopicKey(schema.KeyTopic, id))
		topic, err := schema.DecodeTopic(values[key])
		if err != nil {
			topic = schema.Topic{Name: recoveredName(id), Partitions: 1, Overrides: map[string]string{"retention.ms": "-1", "retention.bytes": "-1"}}
			r.Dir.Report(volume.Problem{Path: dir, Description: "the name and configs of its topic are lost", Action: "serve its records as topic " + topic.Name})
		}
		files, err := r.Dir.FS.List(dir)
		if err != nil {
			return err
		}
		for _, file := range files {
			if index, _, _, ok := segment.ParseFileName(file); ok && index < topics.PartitionsMax {
				topic.Partitions = max(topic.Partitions, index+1)
			}
		}
		values[key], err = topic.Encode()
		if err != nil {
			return err
		}
	}
	return nil
}

// renameDuplicates makes the topic names in values unique. Two topics can share a name if one was
// deleted and recreated, and the record of the deletion is lost. The first topic whose directory
// exists keeps the name, and the others become "recovered-<id>".
func (r Metadata) renameDuplicates(values map[string][]byte) error {
	ids := map[string][]uuid.UUID{}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if topic, err := schema.DecodeTopic(values[key]); key[0] == schema.KeyTopic && len(key) == schema.TopicKeySize && err == nil {
			ids[topic.Name] = append(ids[topic.Name], uuid.UUID([]byte(key[1:])))
		}
	}
	for name, ids := range ids {
		dir := func(id uuid.UUID) string { return r.Dir.Join(volume.TopicsDir, id.String()) }
		keep := max(slices.IndexFunc(ids, func(id uuid.UUID) bool { return r.Dir.FS.Exists(dir(id)) }), 0)
		for _, id := range slices.Delete(ids, keep, keep+1) {
			key := string(schema.TopicKey(schema.KeyTopic, id))
			topic, err := schema.DecodeTopic(values[key])
			topic.Name = recoveredName(id)
			if err == nil {
				values[key], err = topic.Encode()
			}
			if err != nil {
				return err
			}
			r.Dir.Report(volume.Problem{Path: dir(id), Description: fmt.Sprintf("another topic is also named %s", name), Action: "rename it to " + topic.Name})
		}
	}
	return nil
}

func recoveredName(id uuid.UUID) string { return "recovered-" + id.String() }

// Replace writes the repaired metadata to disk, and moves the damaged metadata to the
// quarantine directory. The new files are synced under another name first, so that an interrupted
// repair can be run again.
func (r Metadata) Replace(repaired *volume.FS) error {
	dir, replacement := r.Dir.Join(volume.MetaDir), r.Dir.Join(newMetaDir)
	// If an earlier repair was interrupted after it had moved the old metadata away, its replacement
	// is complete and is the only copy. Move it into place before reusing the name.
	if !r.Dir.FS.Exists(dir) && r.Dir.FS.Exists(replacement) {
		if err := r.Dir.FS.Rename(replacement, dir); err != nil {
			return err
		}
	}
	if err := r.Dir.FS.RemoveAll(replacement); err != nil {
		return err
	}
	if err := volume.CopyDir(repaired, dir, r.Dir.FS, replacement); err != nil {
		return err
	}
	if r.Dir.FS.Exists(dir) {
		if err := r.Dir.Quarantine.Move(dir); err != nil {
			return err
		}
	}
	return errors.Join(r.Dir.FS.Rename(replacement, dir), r.Dir.FS.SyncDir(r.Dir.Path))
}
