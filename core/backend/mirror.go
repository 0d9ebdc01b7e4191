package backend

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/record"
)

// These are the errors that concern mirror topics.
var (
	// ErrMirror means that a write is refused because its topic is a mirror.
	ErrMirror = errors.New("the topic is a mirror, and is read-only until it is promoted")
	// ErrNotMirror means that an import or a copied commit is refused, because its topic has been
	// promoted or never was a mirror of that source.
	ErrNotMirror = errors.New("the topic is not a mirror of this source")
)

// Mirrors is the optional capability to copy another cluster's logs with their offsets. A mirror
// is a topic that was created with the config topicconfig.MirrorSource. For such a topic:
//
//   - Append, DeleteRecords and GuardAppend return ErrMirror. WriteMarkers writes nothing.
//   - Retention does not apply. Compaction does.
//   - AlterTopic returns a *ConfigError for a change that topicconfig.CheckMirrorChange refuses.
//   - Removing the config promotes the topic. When AlterTopic returns, the promotion and the
//     imported records are durable, and no import or [Commit] with a MirrorSource can take effect.
//   - Imported batches have leader epoch 0. Creation and promotion each raise the topic's epoch
//     above any that the source can have used until then.
//
// backendtest.Conform tests the capability if a backend has it.
type Mirrors interface {
	// Import applies each import and returns one result for each, in the same order. It returns
	// once the batches are as durable as those of Logs.Append. With several active gateways, only a
	// partition's leader imports. The others return ErrNotLeader.
	Import(ctx context.Context, imports []Import) []Imported
}

// Import is a request to append batches to one partition of a mirror, and to move its log start
// offset. It has no effect unless Source and ExpectedEnd match.
type Import struct {
	Partition Partition
	// Source is the value of the topic's config topicconfig.MirrorSource.
	Source string
	// ExpectedEnd is the log end offset before the import.
	ExpectedEnd int64
	// Batches have passed record.CheckCopied. The first begins at ExpectedEnd, and each other one
	// where the previous one ends. Import may set their leader epochs in place. It does not retain
	// their bytes.
	Batches []record.Batch
	// LogStart is the offset to which the log start offset advances, but not beyond the new log
	// end offset. A lower value than the present one changes nothing.
	LogStart int64
}

// Imported is the result of one [Import].
type Imported struct {
	// Err is ErrNotMirror if the source does not match, ErrOffsetOutOfRange if the log end offset
	// does not, or an error as for [Appended]. After a failure of the storage, the log may have
	// some of the leading batches.
	Err error
	// Bounds are those after the import. They are valid if Err is nil or ErrOffsetOutOfRange.
	Bounds Bounds
}
