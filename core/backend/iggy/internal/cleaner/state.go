package cleaner

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"sort"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// State is the result of compacting one partition: the offsets that Kafka clients no
// longer see. It is immutable, so readers need no lock. A nil State hides nothing.
//
// It is stored as one value, so a pass takes effect all at once or not at all. The
// value is a version byte followed by unsigned varints:
//
//	start, clean, kept
//	the number of horizons, then an offset and a time for each
//	for each hidden range: its distance from the previous range, and its length
//
// A horizon says that the tombstones before its offset expire at its time.
//
// If the partition has a base, the state no longer lists the offsets that the base has left out. So a
// state fits only its own base, and the two are replaced together, although they are stored as two values.
type State struct {
	header
	base    rewrite.Base
	encoded []byte
	index   []checkpoint
	end     int64 // after the last hidden offset
	hidden  int64 // number of hidden offsets
}

// header is the part of a State that says how far compaction has come.
type header struct {
	start    int64 // log start offset when the state was built
	clean    int64 // the log is compacted before this offset
	kept     int64 // number of visible records before clean
	horizons horizons
}

// checkpoint lets a Cursor begin in the middle of the encoded ranges. That needs the sums of the earlier
// ranges, because each range is stored relative to the previous one.
type checkpoint struct {
	position int   // where a range begins in State.encoded
	previous int64 // the end of the previous range
	hidden   int64 // the number of offsets in all earlier ranges
}

const (
	stateVersion        = 1
	rangesPerCheckpoint = 128
)

// ErrCorrupt is returned for a stored state that cannot be decoded.
var ErrCorrupt = errors.New("stored compaction state is corrupt")

// Decode reads a stored state. The state retains b, which must not change.
func Decode(b []byte) (*State, error) {
	if err := format.CompactionState.Check(b); err != nil {
		return nil, err
	}
	if len(b) == 0 || b[0] != stateVersion {
		return nil, ErrCorrupt
	}
	d := decoder{b: b, position: 1}
	s := &State{encoded: b, header: header{start: d.uvarint(), clean: d.uvarint(), kept: d.uvarint()}}
	n := d.uvarint()
	if n > maxHorizons {
		return nil, ErrCorrupt
	}
	for range n {
		s.horizons = append(s.horizons, horizon{before: d.uvarint(), at: d.uvarint()})
	}
	for i := 0; !d.failed && d.more(); i++ {
		if i%rangesPerCheckpoint == 0 {
			s.index = append(s.index, checkpoint{d.position, s.end, s.hidden})
		}
		distance, length := d.uvarint(), d.uvarint()
		touchesPrevious := distance == 0 && i > 0
		overflows := distance > math.MaxInt64-s.end || length > math.MaxInt64-s.end-distance
		if length == 0 || touchesPrevious || overflows {
			return nil, ErrCorrupt
		}
		s.end += distance + length
		s.hidden += length
	}
	if d.failed {
		return nil, ErrCorrupt
	}
	return s, nil
}

type decoder struct {
	b        []byte
	position int
	failed   bool
}

func (d *decoder) more() bool { return d.position < len(d.b) }

func (d *decoder) uvarint() int64 {
	v, n := binary.Uvarint(d.b[d.position:])
	if n <= 0 || v > math.MaxInt64 {
		d.failed = true
		return 0
	}
	d.position += n
	return int64(v)
}

// Bytes returns the stored form, or nil for a nil State. It must not be changed.
func (s *State) Bytes() []byte {
	if s == nil {
		return nil
	}
	return s.encoded
}

// End returns an offset from which nothing is hidden or rewritten.
func (s *State) End() int64 {
	if s == nil {
		return 0
	}
	return max(s.end, s.base.Cut)
}

// Base returns the base that the state applies to, or the zero value.
func (s *State) Base() rewrite.Base {
	if s == nil {
		return rewrite.Base{}
	}
	return s.base
}

// WithBase returns the state with another base.
func (s *State) WithBase(base rewrite.Base) *State {
	if base == s.Base() {
		return s
	}
	next := *cmp.Or(s, new(State))
	next.base = base
	return &next
}

// Start returns the log start offset as of the last pass.
func (s *State) Start() int64 { return max(s.progress().start, s.Base().Start) }

// Clean returns the offset at which the last pass ended.
func (s *State) Clean() int64 { return s.progress().clean }

// Kept returns the number of visible records from Start up to Clean.
func (s *State) Kept() int64 { return s.progress().kept }

// HiddenEnd returns the offset after the last hidden one, or 0.
func (s *State) HiddenEnd() int64 {
	if s == nil {
		return 0
	}
	return s.end
}

// WithHidden returns the state with one more hidden range. The count of the kept records before Clean could be wrong
// afterwards, so the result has 0 for both, and the next pass begins at the start of the log.
func (s *State) WithHidden(first, next int64) (*State, error) {
	b := newBuilder(s, s.Start())
	b.hide(first, next)
	return b.finish(header{horizons: s.progress().horizons})
}

// rewritten returns the state that goes with a new base, which was copied while s was current. It drops
// the hidden ranges below the cut, because the base lacks those records.
func (s *State) rewritten(base rewrite.Base) (*State, error) {
	b := newBuilder(s, base.Cut)
	b.copyBefore(math.MaxInt64)
	b.start, b.base = base.Start, base
	return b.finish(s.progress())
}

// ReachedOffset returns a log end offset that the log has reached. The state is wrong for a
// log that ends before it.
func (s *State) ReachedOffset() int64 { return max(s.End(), s.progress().clean) }

// progress returns the state's header, or the zero value for a nil State.
func (s *State) progress() header {
	if s == nil {
		return header{}
	}
	return s.header
}

// Cursor looks up ascending offsets in a State.
type Cursor struct {
	decoder
	first, next int64 // the current range; both math.MaxInt64 after the last
	hidden      int64 // offsets in the ranges before it
}

// Cursor returns a cursor for offsets at or after from.
func (s *State) Cursor(from int64) Cursor {
	if s == nil {
		return Cursor{first: math.MaxInt64, next: math.MaxInt64}
	}
	if from >= s.end || len(s.index) == 0 {
		return Cursor{first: math.MaxInt64, next: math.MaxInt64, hidden: s.hidden}
	}
	firstBeyond := sort.Search(len(s.index), func(i int) bool { return s.index[i].previous > from })
	at := s.index[max(0, firstBeyond-1)]
	c := Cursor{decoder: decoder{b: s.encoded, position: at.position}, first: at.previous, next: at.previous, hidden: at.hidden}
	c.advance()
	c.seek(from)
	return c
}

func (c *Cursor) advance() {
	c.hidden += c.next - c.first
	if !c.more() {
		c.first, c.next = math.MaxInt64, math.MaxInt64
		return
	}
	c.first = c.next + c.decoder.uvarint()
	c.next = c.first + c.decoder.uvarint()
}

func (c *Cursor) done() bool { return c.first == math.MaxInt64 }

// seek moves to the first range that ends after the offset.
func (c *Cursor) seek(offset int64) {
	for c.next <= offset && !c.done() {
		c.advance()
	}
}

// Hides reports whether an offset is hidden. Offsets must not decrease between calls.
func (c *Cursor) Hides(offset int64) bool {
	c.seek(offset)
	return c.first <= offset && offset < c.next
}

// NextVisible returns the first offset at or after from that is not hidden.
func (s *State) NextVisible(from int64) int64 {
	if c := s.Cursor(from); c.Hides(from) {
		return c.next
	}
	return from
}

// Count returns the number of hidden offsets at or after from.
func (s *State) Count(from int64) int64 {
	if from >= s.End() {
		return 0
	}
	c := s.Cursor(from)
	return s.hidden - c.hidden - max(0, from-c.first)
}

// Span returns the offsets between from and until that are worth reading in one
// request. The span begins with a visible offset and ends before the first hidden
// range that is longer than maxHidden. It is empty if everything is hidden.
func (s *State) Span(from, until, maxHidden int64) (first, next int64) {
	first = min(s.NextVisible(from), until)
	for c := s.Cursor(first); c.first < until; c.advance() {
		if c.next-c.first > maxHidden || c.next >= until {
			return first, max(first, c.first)
		}
	}
	return first, until
}

// LogStart returns the log start offset that clients see. deleted is the start that
// DeleteRecords or retention has set, and stored is the first offset in Iggy.
//
// Deleting segments that hold only hidden records does not move the log start, just
// as compaction in Kafka does not. Otherwise a consumer positioned in them would get
// OFFSET_OUT_OF_RANGE, and its reset could skip live records. While there is a base, no
// deletion of segments moves the log start, because the base has their visible records.
func (s *State) LogStart(deleted, stored int64) int64 {
	start := max(deleted, s.Start())
	if start >= stored || s.Base().Exists() || s.NextVisible(start) >= stored {
		return start
	}
	return stored
}

// Hidden returns the number of stored offsets that clients do not see. Its arguments
// are those of LogStart.
func (s *State) Hidden(deleted, stored int64) int64 {
	start := max(s.LogStart(deleted, stored), stored)
	return start - stored + s.Count(start)
}

// builder makes a State from an older one and further hidden offsets.
type builder struct {
	start       int64  // ranges before it are dropped
	old         Cursor // the ranges of the older state that are not copied yet
	base        rewrite.Base
	encoded     []byte
	previous    int64 // end of the last encoded range
	first, next int64 // the range that may still grow
}

func newBuilder(old *State, start int64) *builder {
	return &builder{start: start, old: old.Cursor(start), base: old.Base()}
}

// hide adds a range. Ranges must be added in ascending order.
func (b *builder) hide(first, next int64) {
	b.copyBefore(first)
	b.add(first, next)
}

// copyBefore takes over the older state's ranges that begin before an offset.
func (b *builder) copyBefore(offset int64) {
	for ; b.old.first < offset; b.old.advance() {
		b.add(b.old.first, b.old.next)
	}
}

// add extends the current range if the new one touches it, and otherwise begins another.
func (b *builder) add(first, next int64) {
	first = max(first, b.start)
	if first >= next {
		return
	}
	if first > b.next {
		b.flush()
		b.first = first
	}
	b.next = max(b.next, next)
}

func (b *builder) flush() {
	if b.first < b.next {
		b.encoded = appendInts(b.encoded, b.first-b.previous, b.next-b.first)
		b.previous = b.next
	}
}

// size returns about how many bytes the ranges so far take.
func (b *builder) size() int64 { return int64(len(b.encoded)) }

func (b *builder) finish(h header) (*State, error) {
	b.copyBefore(math.MaxInt64)
	b.flush()
	head := appendInts([]byte{stateVersion}, b.start, h.clean, h.kept, int64(len(h.horizons)))
	for _, z := range h.horizons {
		head = appendInts(head, z.before, z.at)
	}
	encoded := make([]byte, 0, len(head)+len(b.encoded))
	encoded = append(encoded, head...)
	encoded = append(encoded, b.encoded...)
	s, err := Decode(encoded)
	return s.WithBase(b.base), err
}

func appendInts(b []byte, values ...int64) []byte {
	for _, v := range values {
		b = binary.AppendUvarint(b, uint64(max(v, 0)))
	}
	return b
}
