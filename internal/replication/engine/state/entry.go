package state

import (
	"math/bits"

	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// Entry is one change of the state. A record of the state topic holds one or more entries.
type Entry interface {
	// kind returns the number that identifies the entry's type in a record.
	kind() byte
	// fields passes each stored field to the codec, in order.
	fields(*codec)
	apply(*State, position) error
}

// newEntry returns an empty entry of a kind, or nil if the kind is unknown. Kinds are stored, and must never change.
func newEntry(kind byte) Entry {
	for _, e := range []Entry{
		&Claim{}, &Adopt{}, &Begin{}, &Intent{}, &Copied{}, &Skip{}, &Finish{}, &Commit{}, &Stop{}, &KeyStatus{},
		&Stale{}, &Problem{}, &Claim{SameOffsets: true}, &Trimmed{}, &ConfirmedEnd{}, &Seen{}, &RecordsAsOf{},
		&SourceSummary{}, &snapshot{}, &CommitStatus{}, &Forget{},
	} {
		if e.kind() == kind {
			return e
		}
	}
	return nil
}

// versionOf returns the format version that introduced an entry.
func versionOf(e Entry) byte {
	switch problem := new(Problem).kind(); {
	case e.kind() < problem:
		return 1
	case e.kind() == problem:
		return 2
	}
	return 3
}

// Selection holds the patterns that choose topics and groups.
type Selection struct{ TopicPatterns, ExcludeTopics, GroupPatterns, ExcludeGroups []string }

// Claim begins a run. It is alone in its record.
type Claim struct {
	// SourceClusterID is the source's cluster ID.
	SourceClusterID string
	// Host is where the run was started.
	Host      string
	Selection Selection
	// ByFinishOrPromote says that the finish or promote command has started the run.
	ByFinishOrPromote bool
	// SameOffsets says that the migration keeps the source's offsets. It is stored as the claim's kind.
	SameOffsets bool
}

func (e *Claim) kind() byte {
	if e.SameOffsets {
		return 13
	}
	return 1
}

func (e *Claim) fields(c *codec) {
	c.string(&e.SourceClusterID)
	c.string(&e.Host)
	s := &e.Selection
	for _, patterns := range []*[]string{&s.TopicPatterns, &s.ExcludeTopics, &s.GroupPatterns, &s.ExcludeGroups} {
		list(c, patterns, c.string)
	}
	c.bool(&e.ByFinishOrPromote)
}

// Adopt pairs a source topic with an empty target topic, and forgets any earlier copy of it.
type Adopt struct {
	Topic              string
	SourceID, TargetID cluster.TopicID
}

func (*Adopt) kind() byte { return 2 }
func (e *Adopt) fields(c *codec) {
	c.string(&e.Topic)
	c.bytes(e.SourceID[:])
	c.bytes(e.TargetID[:])
}

// Begin starts a partition at the source's log start offset and the target's log end offset.
type Begin struct {
	Partition                 cluster.Partition
	SourcePosition, TargetEnd int64
	// ProducerID is the producer ID with which all runs write to the partition.
	ProducerID int64
	// UnixMs is when the copy began, in Unix milliseconds.
	UnixMs int64
}

func (*Begin) kind() byte { return 3 }
func (e *Begin) fields(c *codec) {
	c.partition(&e.Partition)
	c.int(&e.SourcePosition)
	c.int(&e.TargetEnd)
	c.int(&e.ProducerID)
	c.int(&e.UnixMs)
}

// Intent announces the partition's next batch before it is sent.
type Intent struct {
	Partition cluster.Partition
	Batch     Batch
}

func (*Intent) kind() byte { return 4 }
func (e *Intent) fields(c *codec) {
	c.partition(&e.Partition)
	e.Batch.fields(c)
}

// Copied says that the target has stored an announced batch. It repeats the batch, so that
// offsets can be translated from these entries alone.
type Copied struct {
	Partition  cluster.Partition
	Batch      Batch
	BaseOffset int64 // the first record's offset on the target
}

func (*Copied) kind() byte { return 5 }
func (e *Copied) fields(c *codec) {
	c.partition(&e.Partition)
	e.Batch.fields(c)
	c.int(&e.BaseOffset)
}

// Skip says that the source has no committed record between the partition's position and NextPosition.
type Skip struct {
	Partition    cluster.Partition
	NextPosition int64
	// Deleted says that NextPosition is the source's log start offset, so the skipped offsets may have held records.
	Deleted bool
}

func (*Skip) kind() byte { return 6 }
func (e *Skip) fields(c *codec) {
	c.partition(&e.Partition)
	c.int(&e.NextPosition)
	c.bool(&e.Deleted)
}

// Finish says whether a topic's copy is open to producers, and so may have the source's retention, compaction and
// timestamp configs.
type Finish struct {
	Topic    string
	Finished bool
	// FullyFinished says that those configs have been set.
	FullyFinished bool
}

func (*Finish) kind() byte { return 7 }
func (e *Finish) fields(c *codec) {
	c.string(&e.Topic)
	c.bool(&e.Finished)
	c.bool(&e.FullyFinished)
}

// Commit records an offset that a run commits for a group on the target. The run stores it before it sends the commit,
// and again with Confirmed once the target has accepted the commit.
type Commit struct {
	Partition cluster.Partition
	Group     string
	Offset    int64 // on the target
	Confirmed bool
}

func (*Commit) kind() byte { return 8 }
func (e *Commit) fields(c *codec) {
	c.partition(&e.Partition)
	c.string(&e.Group)
	c.int(&e.Offset)
	c.bool(&e.Confirmed)
}

// Stop ends the copy of a partition for good, for a reason that later runs may be unable to see.
type Stop struct {
	Partition cluster.Partition
	Reason    string
}

func (*Stop) kind() byte { return 9 }
func (e *Stop) fields(c *codec) {
	c.partition(&e.Partition)
	c.string(&e.Reason)
}

// KeyStatus says that the copy of a compacted partition had missed no tombstone at the time KnownAtMs. If that is 0, it
// is unknown whether one was missed until the keys of both sides are compared. Either form cancels an earlier Stale.
type KeyStatus struct {
	Partition cluster.Partition
	KnownAtMs int64 // in Unix milliseconds
}

func (*KeyStatus) kind() byte { return 10 }
func (e *KeyStatus) fields(c *codec) {
	c.partition(&e.Partition)
	c.int(&e.KnownAtMs)
}

// Stale says that the keys of a compacted partition differ, because the source removed a tombstone
// before it was copied. In old state, it may be only a suspicion.
type Stale struct{ Partition cluster.Partition }

func (*Stale) kind() byte        { return 11 }
func (e *Stale) fields(c *codec) { c.partition(&e.Partition) }

// Problem says why a run cannot copy something. The status and promote commands show it, and no run depends on it. Its
// kind also carries notes and ownerships; see codec.go.
type Problem struct {
	// Subject is a topic, a partition, a group or a kind of object.
	Subject string
	// Message is empty once the problem has gone.
	Message string
	// Retrying says that the run has not given up.
	Retrying bool
}

func (*Problem) kind() byte { return 12 }
func (e *Problem) fields(c *codec) {
	c.string(&e.Subject)
	c.string(&e.Message)
	c.bool(&e.Retrying)
}

// OffsetRange is consecutive source offsets.
type OffsetRange struct{ Offset, Count int64 }

// Batch identifies the records of one batch for the target.
type Batch struct {
	// SourceRanges are the records' source offsets, ascending.
	SourceRanges []OffsetRange
	// NextPosition is the source offset to copy after this batch.
	NextPosition int64
	// ContentHash covers the keys, values and headers.
	ContentHash Hash
	// TimestampsHash covers the timestamps.
	TimestampsHash Hash
	// LastRecordHash is the Fingerprint of the last record.
	LastRecordHash Hash
}

// Add appends a record.
func (b *Batch) Add(r *cluster.Record) {
	if n := len(b.SourceRanges); n > 0 && b.SourceRanges[n-1].Offset+b.SourceRanges[n-1].Count == r.Offset {
		b.SourceRanges[n-1].Count++
	} else {
		b.SourceRanges = append(b.SourceRanges, OffsetRange{r.Offset, 1})
	}
	content := contentOf(r)
	b.NextPosition = r.Offset + 1
	b.ContentHash = b.ContentHash.mix(uint64(content))
	b.TimestampsHash = b.TimestampsHash.WithTime(r)
	b.LastRecordHash = content.WithTime(r)
}

// Count returns the number of records.
func (b *Batch) Count() (n int64) {
	for _, r := range b.SourceRanges {
		n += r.Count
	}
	return n
}

func (b *Batch) fields(c *codec) {
	var end int64 // of the previous range; an offset is stored as its distance from there, which takes fewer bytes
	after := func(offset *int64) {
		gap := *offset - end
		c.int(&gap)
		if c.decoding {
			*offset = end + gap
		}
		c.require(*offset >= end)
	}
	list(c, &b.SourceRanges, func(r *OffsetRange) {
		after(&r.Offset)
		c.int(&r.Count)
		end = r.Offset + r.Count
		c.require(r.Count > 0 && end > r.Offset)
	})
	c.require(len(b.SourceRanges) > 0)
	after(&b.NextPosition)
	c.fixed((*uint64)(&b.ContentHash))
	c.fixed((*uint64)(&b.TimestampsHash))
	c.fixed((*uint64)(&b.LastRecordHash))
}

// Hash covers a sequence of records. With adds a record's key, value and headers, and WithTime its timestamp. A Batch
// hashes the two separately, because Iggy replaces a missing timestamp.
type Hash uint64

// With returns the hash with a record's key, value and headers added.
func (h Hash) With(r *cluster.Record) Hash { return h.mix(uint64(contentOf(r))) }

// WithTime returns the hash with a record's timestamp added.
func (h Hash) WithTime(r *cluster.Record) Hash {
	return h.mix(uint64(r.Timestamp)) // #nosec G115 -- only the bits matter
}

// Fingerprint covers one record with its timestamp.
func Fingerprint(r *cluster.Record) Hash { return contentOf(r).WithTime(r) }

func contentOf(r *cluster.Record) (h Hash) {
	h = h.with(r.Key).with(r.Value)
	for headers := r.Headers; headers.Next(); {
		h = h.with(headers.Name).with(headers.Value)
	}
	return h.mix(1)
}

func (h Hash) with(field []byte) Hash {
	if field == nil {
		return h.mix(2)
	}
	return h.mix(xxh3.Hash(field))
}

func (h Hash) mix(v uint64) Hash {
	return Hash((bits.RotateLeft64(uint64(h), 27) ^ v) * 0x9e3779b97f4a7c15)
}
