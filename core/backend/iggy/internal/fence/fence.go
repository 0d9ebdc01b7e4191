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

// Epoch orders the writers of a partition. Its high 32 bits are the number of the writer's Term. Its low 32 bits count
// the new epochs that were taken within that term, after sends without a response.
type Epoch uint64

// Term issues the epochs of one writer: of a gateway while it holds the journal or, with several active gateways, while
// it leads a partition. It is safe for concurrent use.
type Term struct {
	journal uint64        // identifies the journal in messages; a hash of the cluster ID
	first   Epoch         // see First
	issued  atomic.Uint32 // how often Next has been called
	fences  bool          // see Fences
	stamps  bool          // see NewTerm
}

// NewTerm returns a term of the journal that has the given cluster ID. number must be above those of all earlier terms.
//
// stamps says whether the writer puts its epoch in its messages. It must be false for a writer without a timed lease.
// Such a writer may still acknowledge messages after a successor has taken over, and the successor's fence would hide
// them. It still stores fences against its own predecessors.
func NewTerm(clusterID string, number uint32, stamps bool) *Term {
	sum := sha256.Sum256([]byte(clusterID))
	return &Term{journal: binary.LittleEndian.Uint64(sum[:]), first: Epoch(number) << 32, fences: true, stamps: stamps}
}

// NoTerm returns the term for a journal that has never had fences, and whose owner adds none.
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

// Add returns the list with f added, whose epoch must be later than all in the list. It drops the fences that are no
// longer needed: those at or after f's position, and those that apply only to positions below logStart.
func (l List) Add(f Fence, logStart message.Position) List {
	l = append(slices.Clip(l[:l.count(f.Position-1)]), f)
	return l[max(l.count(logStart)-1, 0):]
}

// Truncate returns the list for a log that has lost its tail, and now ends at end. If the latest fence is beyond end,
// it moves back to end. Otherwise late writes could land before the fence, and count.
func (l List) Truncate(end message.Position) List {
	if latest := l.Latest(); latest.Position > end {
		return l.Add(Fence{latest.Epoch, end}, 0)
	}
	return l
}

// Filter recognizes the late writes in one partition. It applies the fences only to the messages that a gateway of its
// journal has sent to that partition.
type Filter struct {
	List
	journal   uint64
	partition message.Partition
}

// Filter returns the filter for a partition's list in the term's journal. NoTerm has only empty lists.
func (t *Term) Filter(l List, p message.Partition) Filter {
	if !t.Fences() {
		return Filter{}
	}
	return Filter{l, t.journal, p}
}

// LatestWriter returns the writer that new messages must name. Its epoch is that of the latest fence.
func (f Filter) LatestWriter() message.Writer { return f.writer(f.Latest()) }

func (f Filter) writer(of Fence) message.Writer {
	return message.Writer{Journal: f.journal, Epoch: uint64(of.Epoch), Partition: f.partition}
}

// IsLateWrite reports whether a polled message is a late write.
func (f Filter) IsLateWrite(m *message.Message) bool {
	// Of the fences at or before the message, the last has the highest epoch, and so decides.
	n := f.count(message.PositionOf(m))
	return n > 0 && message.WrittenBefore(m, f.writer(f.List[n-1]))
}

// IsCopy reports whether a polled message is a native client's copy; see message.IsCopy.
func (f Filter) IsCopy(m *message.Message) bool { return message.IsCopy(m, f.LatestWriter()) }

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

// A stored list is a version byte, and then two uvarints for each fence: the differences of its epoch and its position
// from those of the previous fence.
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
		decoded := n > 0 && m > 0
		overflows := positions > uint64(math.MaxInt64-last.Position)
		rises := f.Epoch > last.Epoch && (positions > 0 || len(l) == 0) // the first fence may be at position 0
		if !decoded || overflows || !rises {
			return nil, errCorrupt
		}
		l, b = append(l, f), b[n+m:]
	}
	return l, nil
}
