package fence

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Epoch orders writers. Its high 32 bits are the term of the journal's owner, and its low
// 32 bits count the owner's unanswered sends.
type Epoch uint64

// Term issues the epochs of one owner of the journal. It is safe for concurrent use.
type Term struct {
	journal uint64
	first   Epoch
	issued  atomic.Uint32
	fences  bool
	stamps  bool
}

// NewTerm returns a term of the journal that has the cluster id. Its number must be above all
// earlier ones. An owner without a timed lease must not stamp its messages, because its successor
// may take over while it still acknowledges them. It still fences its predecessors.
func NewTerm(clusterID string, number uint32, stamps bool) *Term {
	sum := sha256.Sum256([]byte(clusterID))
	return &Term{journal: binary.LittleEndian.Uint64(sum[:]), first: Epoch(number) << 32, fences: true, stamps: stamps}
}

// NoTerm returns the term of an owner whose journal has never had fences, and who adds none.
func NoTerm() *Term { return &Term{} }

// Fences reports whether the owner fences partitions. It is false only for NoTerm.
func (t *Term) Fences() bool { return t.fences }

// First returns the epoch in which the owner begins to write each partition.
func (t *Term) First() Epoch { return t.first }

// Next returns a new epoch.
func (t *Term) Next() Epoch { return t.first + Epoch(t.issued.Add(1)) }

// Stamps reports whether the owner's messages carry their epoch.
func (t *Term) Stamps() bool { return t.stamps }

// Fence makes the messages of earlier epochs void from a position on.
type Fence struct {
	Epoch    Epoch
	Position message.Position
}

// List is the fences of a partition. Epochs and positions both rise along it. It is immutable.
type List []Fence

// Latest returns the last fence, or the zero value.
func (l List) Latest() Fence {
	if len(l) == 0 {
		return Fence{}
	}
	return l[len(l)-1]
}

// count returns the number of fences at or before a position.
func (l List) count(at message.Position) int {
	return sort.Search(len(l), func(i int) bool { return l[i].Position > at })
}

// Add returns the list with a fence of a later epoch. It drops the fences that this one
// covers, and those that apply only to positions below the log's start.
func (l List) Add(f Fence, logStart message.Position) List {
	l = append(slices.Clip(l[:l.count(f.Position-1)]), f)
	return l[max(l.count(logStart)-1, 0):]
}

// Truncate returns the list for a log that now ends at a position. Its latest fence is not
// beyond that position, so late writes stay void.
func (l List) Truncate(end message.Position) List {
	if latest := l.Latest(); latest.Position > end {
		return l.Add(Fence{latest.Epoch, end}, 0)
	}
	return l
}

// Filter applies a partition's fences to the messages of their journal.
type Filter struct {
	List
	journal uint64
}

// Filter returns the filter for a list of the term's journal. NoTerm has only empty lists.
func (t *Term) Filter(l List) Filter {
	if !t.Fences() {
		return Filter{}
	}
	return Filter{l, t.journal}
}

// LatestWriter returns what new messages carry: the epoch of the latest fence.
func (f Filter) LatestWriter() message.Writer { return f.writer(f.Latest()) }

func (f Filter) writer(of Fence) message.Writer {
	return message.Writer{Journal: f.journal, Epoch: uint64(of.Epoch)}
}

// IsLateWrite reports whether a polled message is a late write.
func (f Filter) IsLateWrite(m *message.Message) bool {
	n := f.count(message.PositionOf(m))
	return n > 0 && message.WrittenBefore(m, f.writer(f.List[n-1]))
}

// Drop removes late writes from polled messages, in place.
func (f Filter) Drop(messages []message.Message) []message.Message {
	if len(f.List) == 0 {
		return messages
	}
	kept := 0
	for i := range messages {
		if f.IsLateWrite(&messages[i]) {
			continue
		}
		if kept < i {
			messages[kept] = messages[i]
		}
		kept++
	}
	return messages[:kept]
}

// A stored list is a version byte, then two uvarints for each fence: its epoch and its position,
// each less that of the previous fence.
const version = 1

var errCorrupt = errors.New("stored writer fences are corrupt")

// Encode returns the stored form.
func (l List) Encode() []byte {
	b, last := []byte{version}, Fence{}
	for _, f := range l {
		b = binary.AppendUvarint(b, uint64(f.Epoch-last.Epoch))
		b = binary.AppendUvarint(b, uint64(f.Position-last.Position))
		last = f
	}
	return b
}

// Decode reverses Encode.
func Decode(b []byte) (List, error) {
	if len(b) == 0 || b[0] != version {
		return nil, errCorrupt
	}
	var l List
	for b = b[1:]; len(b) > 0; {
		epochs, n := binary.Uvarint(b)
		positions, m := binary.Uvarint(b[max(n, 0):])
		last := l.Latest()
		f := Fence{last.Epoch + Epoch(epochs), last.Position + message.Position(positions)}
		if n <= 0 || m <= 0 || f.Epoch <= last.Epoch || positions > uint64(math.MaxInt64-last.Position) || positions == 0 && len(l) > 0 {
			return nil, errCorrupt
		}
		l, b = append(l, f), b[n+m:]
	}
	return l, nil
}
