package bounds

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

const (
	// SafePollBytes is the size of a response that does no harm, whatever its caller has expected.
	SafePollBytes = driver.MaxPollBytes
	// A span grows until it has spanBytes. Then the two neighbours with the least joinError are joined, if that error
	// is below half of spanBytes, or if there are more than maxSpans.
	spanBytes = 2 << 20
	maxSpans  = 32
	// A span does not grow across wideGap or more positions without a known message, because most of its bytes would
	// then seem to lie in that gap. Iggy 0.9.0 skips up to twice as many positions after a crash.
	wideGap = 1 << 15
	// profileVersion is the first byte of a stored profile. Each span follows as three varints.
	profileVersion = 1
)

// Span is a range of positions, and the bytes that its messages take in a response.
type Span struct {
	First, Next message.Position
	Bytes       int64
}

func (s Span) meanSize() float64 { return float64(s.Bytes) / float64(s.Next-s.First) }

// overlap returns how many of the count positions from at on lie within the span.
func (s Span) overlap(at message.Position, count int64) int64 {
	return int64(max(0, min(s.Next, at+message.Position(count))-max(s.First, at)))
}

// Fit shortens a poll of count positions from at on, so that the span's messages in it take at most room bytes. It
// returns the new count, which is at least 1, and the room that is left for later spans.
func (s Span) Fit(at message.Position, count, room int64) (fit, left int64) {
	n := s.overlap(at, count)
	if n == 0 {
		return count, room
	}
	if size := int64(float64(n) * s.meanSize()); size <= room {
		return count, room - size
	}
	return max(1, int64(max(s.First-at, 0))+int64(float64(room)/s.meanSize())), 0
}

func (s Span) join(later Span) Span { return Span{s.First, later.Next, s.Bytes + later.Bytes} }

// joinError returns how many bytes would be attributed to the wrong span if the two were joined, and had one mean
// size.
func (s Span) joinError(later Span) float64 {
	mean := s.join(later).meanSize()
	misplaced := func(s Span) float64 { return math.Abs(float64(s.Bytes) - mean*float64(s.Next-s.First)) }
	return max(misplaced(s), misplaced(later))
}

// Profile records how a log's bytes are distributed over its positions, as a short list of spans. It covers what
// gateways have written, and what the cleaner has measured. A mean size could not warn a reader of small messages that
// large ones follow, nor tell the cleaner how many bytes a range has. The total of each span is exact, and only the
// distribution within it is unknown. A Profile is safe for concurrent use.
type Profile struct {
	mu    sync.Mutex
	spans []Span // ascending
}

// Add records a send, and forgets what lies before the log start offset.
func (p *Profile) Add(sent Span, start message.Position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// A span that reaches into the send is from before a truncation.
	p.spans = slices.DeleteFunc(p.spans, func(s Span) bool { return s.Next <= start || s.Next > sent.First })
	p.insert(len(p.spans), sent)
}

// Fill records messages that have been read, unless the profile covers any of them by now.
func (p *Profile) Fill(read Span) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i, _ := slices.BinarySearchFunc(p.spans, read.First+1, func(s Span, at message.Position) int { return cmp.Compare(s.Next, at) })
	if i == len(p.spans) || p.spans[i].First >= read.Next {
		p.insert(i, read)
	}
}

// insert adds s before the span at index i, or extends the previous span if that is still small. It then joins two
// spans if that is due; see spanBytes. The caller holds mu.
func (p *Profile) insert(i int, s Span) {
	if i > 0 && p.spans[i-1].Bytes < spanBytes && s.First-p.spans[i-1].Next < wideGap {
		i--
		p.spans[i] = p.spans[i].join(s)
	} else {
		p.spans = slices.Insert(p.spans, i, s)
	}
	// While this span can still grow, one span more than maxSpans is allowed.
	if p.spans[i].Bytes < spanBytes && len(p.spans) <= maxSpans+1 {
		return
	}
	best, least := 0, math.Inf(1)
	for i := range len(p.spans) - 1 {
		if e := p.spans[i].joinError(p.spans[i+1]); e < least {
			best, least = i, e
		}
	}
	if least < spanBytes/2 || len(p.spans) > maxSpans {
		p.spans = slices.Replace(p.spans, best, best+2, p.spans[best].join(p.spans[best+1]))
	}
}

// latestMean returns the mean size of the last messages, or 0.
func (p *Profile) latestMean() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.spans) == 0 {
		return 0
	}
	return max(1, p.spans[len(p.spans)-1].meanSize())
}

// Fit is like Span.Fit, for all spans together. known is true if the profile covers every position of the shortened
// poll.
func (p *Profile) Fit(at message.Position, count, room int64) (fit int64, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var covered int64
	for _, s := range p.spans {
		count, room = s.Fit(at, count, room)
		covered += s.overlap(at, count)
	}
	return count, covered >= count
}

// Bytes adds up the sizes of the messages from position from up to until. It stops at the first range that the profile
// does not cover, and returns that range as gap. gap is empty if the profile covers everything.
func (p *Profile) Bytes(from, until message.Position) (size int64, gap Extent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.spans {
		if s.First > from {
			return size, Extent{Start: from, End: min(s.First, until)}
		}
		size += int64(math.Round(float64(s.overlap(from, int64(until-from))) * s.meanSize()))
		from = min(max(from, s.Next), until)
	}
	return size, Extent{Start: from, End: until}
}

// Encode returns the stored form of the spans that have reached spanBytes, or nil if there are none.
func (p *Profile) Encode() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	var b []byte
	for _, s := range p.spans {
		if s.Bytes >= spanBytes {
			b = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(b, int64(s.First)), int64(s.Next)), s.Bytes)
		}
	}
	if b == nil {
		return nil
	}
	return slices.Insert(b, 0, profileVersion)
}

// Load restores a profile that is not in use yet. It ignores another version, and stops at the first
// invalid span.
func (p *Profile) Load(b []byte) {
	if len(b) == 0 || b[0] != profileVersion {
		return
	}
	b = b[1:]
	number := func() int64 {
		v, n := binary.Varint(b)
		b = b[max(n, 0):]
		return v // 0 after an error
	}
	for end := message.Position(0); len(p.spans) <= maxSpans; {
		s := Span{message.Position(number()), message.Position(number()), number()}
		if s.First < end || s.Next <= s.First || s.Bytes <= 0 || s.Bytes > math.MaxInt64/2 {
			return
		}
		p.spans, end = append(p.spans, s), s.Next
	}
}
