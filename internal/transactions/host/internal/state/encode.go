package state

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// version is the first byte of the stored form of a [State], which is laid out as follows. Numbers
// are signed varints, strings and lists start with their length, and times are in Unix
// milliseconds. A producer is a producer ID followed by a producer epoch.
//
//	version (1 byte), phase, producer, previous producer, next producer ID
//	timeout in ms, time started, time updated
//	list of partitions, each: topic ID (16 bytes), index
//	list of groups, each:
//	  group ID
//	  list of pending offsets, each:
//	    partition, offset, leader epoch, metadata, time sent
//	    offset and time of the earlier commit that it replaces
const version = 1

// phases lists the phases by their stored number.
var phases = []transaction.State{
	transaction.Empty, transaction.Ongoing, transaction.PrepareCommit, transaction.PrepareAbort,
	transaction.CompleteCommit, transaction.CompleteAbort,
}

// Upper bounds of the encoded size in bytes of the fixed fields, and of one partition, group and
// offset, without strings. Each is also an upper bound of the size in memory.
const (
	headerSize    = 192
	partitionSize = 21
	groupSize     = 40
	offsetSize    = 88
)

// Size returns an upper bound of the encoded size in bytes. Moving to PrepareCommit or PrepareAbort
// does not change it.
func (s *State) Size() int {
	size := headerSize + partitionSize*len(s.Partitions)
	for _, g := range s.Groups {
		size += groupSize + len(g.ID) + offsetSize*len(g.Offsets)
		for i := range g.Offsets {
			size += len(g.Offsets[i].Metadata)
		}
	}
	return size
}

// Encode returns the stored form of the state, which is nil for a nil state.
func (s *State) Encode() []byte {
	if s == nil {
		return nil
	}
	b := append(make([]byte, 0, s.Size()), version)
	b = appendInts(b, int64(slices.Index(phases, s.Phase)), s.Producer.ID, int64(s.Producer.Epoch),
		s.Previous.ID, int64(s.Previous.Epoch), s.NextProducerID, s.Timeout.Milliseconds(), s.Started.UnixMilli(), s.Updated.UnixMilli())
	b = appendInts(b, int64(len(s.Partitions)))
	for _, p := range s.Partitions {
		b = appendPartition(b, p)
	}
	b = appendInts(b, int64(len(s.Groups)))
	for _, g := range s.Groups {
		b = appendInts(appendString(b, g.ID), int64(len(g.Offsets)))
		for _, o := range g.Offsets {
			b = appendInts(appendPartition(b, o.Partition), o.Offset.Offset, int64(o.LeaderEpoch))
			b = appendInts(appendString(b, o.Metadata), o.Time, o.Replaces.Offset, o.Replaces.Time)
		}
	}
	return b
}

func appendInts(b []byte, values ...int64) []byte {
	for _, v := range values {
		b = binary.AppendVarint(b, v)
	}
	return b
}

func appendString(b []byte, s string) []byte { return append(appendInts(b, int64(len(s))), s...) }

func appendPartition(b []byte, p transaction.Partition) []byte {
	return appendInts(append(b, p.Topic[:]...), int64(p.Index))
}

// ErrCorrupt reports bytes that are not a stored state.
var ErrCorrupt = errors.New("corrupt transaction state")

// Decode parses a stored state. Its error is ErrCorrupt or wraps format.ErrNewer.
func Decode(b []byte) (*State, error) {
	if err := format.Transaction.Check(b); err != nil { // fails if a newer gateway wrote b
		return nil, err
	}
	if len(b) == 0 || b[0] != version {
		return nil, ErrCorrupt
	}
	r := &reader{rest: b[1:]}
	phase := readInt[int](r)
	s := &State{
		Producer: r.producer(), Previous: r.producer(), NextProducerID: readInt[int64](r),
		Timeout: time.Duration(readInt[int32](r)) * time.Millisecond, Started: r.time(), Updated: r.time(),
		Partitions: readList(r, r.partition), Groups: readList(r, r.group),
	}
	if r.failed || len(r.rest) > 0 || phase < 0 || phase >= len(phases) {
		return nil, ErrCorrupt
	}
	s.Phase = phases[phase]
	return s, nil
}

// reader reads the stored form. After a failure, it returns zero values.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) fail() { r.rest, r.failed = nil, true }

func readInt[T int | int16 | int32 | int64](r *reader) T {
	v, n := binary.Varint(r.rest)
	if n <= 0 || int64(T(v)) != v {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return T(v)
}

func readList[E any](r *reader, read func() E) (list []E) {
	n := readInt[int](r)
	if n < 0 {
		r.fail()
	}
	for ; n > 0 && !r.failed; n-- {
		list = append(list, read())
	}
	return list
}

func (r *reader) bytes(n int) []byte {
	if n < 0 || n > len(r.rest) {
		r.fail()
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) string() string { return string(r.bytes(readInt[int](r))) }

func (r *reader) time() time.Time {
	if t := time.UnixMilli(readInt[int64](r)); !t.IsZero() {
		return t
	}
	return time.Time{}
}

func (r *reader) producer() transaction.Producer {
	return transaction.Producer{ID: readInt[int64](r), Epoch: readInt[int16](r)}
}

func (r *reader) partition() (p transaction.Partition) {
	copy(p.Topic[:], r.bytes(len(p.Topic)))
	p.Index = readInt[int32](r)
	return p
}

func (r *reader) group() Group { return Group{ID: r.string(), Offsets: readList(r, r.offset)} }

func (r *reader) offset() PendingOffset {
	return PendingOffset{
		Offset: transaction.Offset{
			Partition: r.partition(), Offset: readInt[int64](r), LeaderEpoch: readInt[int32](r), Metadata: r.string(),
		},
		Time:     readInt[int64](r),
		Replaces: Committed{Offset: readInt[int64](r), Time: readInt[int64](r)},
	}
}
