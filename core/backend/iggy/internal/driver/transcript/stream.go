package transcript

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// rest is a body size that covers the remainder of the stream. It follows a header that cannot be parsed: the
// boundaries of later messages are then unknown, and any byte could belong to a secret body.
const rest = 1 << 62

// stream splits the bytes of one direction of a connection into requests or responses, and describes each in a line.
type stream struct {
	// describe gets the bytes of a message that have been collected so far, and returns how many it needs. Once head
	// has that many, it also returns the line, and the number of the message's remaining bytes.
	describe func(head []byte) (need int, line string, skip int64)
	// quote returns the bytes of an unexpected message as text, or "" if they may be secret. It may be nil.
	quote func(head []byte) string
	head  []byte // the collected beginning of the current message
	skip  int64  // the bytes that remain of the previous message
}

// incomplete describes the message within whose header the stream has ended.
func (s *stream) incomplete() string {
	line := fmt.Sprintf("< only %d bytes of a response", len(s.head))
	if s.quote != nil {
		line += s.quote(s.head)
	}
	return line
}

// feed consumes the next bytes of the stream, and calls note for each message whose beginning they complete.
func (s *stream) feed(p []byte, note func(line string)) {
	for {
		skipped := min(s.skip, int64(len(p)))
		s.skip -= skipped
		p = p[skipped:]
		if s.skip > 0 {
			return
		}
		need, line, skip := s.describe(s.head)
		if len(s.head) >= need {
			note(line)
			s.head, s.skip = s.head[:0], skip
			continue
		}
		if len(p) == 0 {
			return
		}
		taken := min(need-len(s.head), len(p))
		s.head = append(s.head, p[:taken]...)
		p = p[taken:]
	}
}

// streamsFor returns the two streams of a connection. first, its first request, shows the protocol.
func streamsFor(first []byte) (requests, responses *stream) {
	if len(first) >= frame.HeaderSize {
		if _, _, size, ok := frame.ParseRequest(first); ok && size == int64(len(first)-frame.HeaderSize) {
			f := new(frames)
			return &stream{describe: f.request}, &stream{describe: f.response, quote: f.quote}
		}
	}
	return &stream{describe: request08}, &stream{describe: response08}
}

func request08(head []byte) (need int, line string, skip int64) {
	if len(head) < transport.ShortHeaderSize {
		return transport.ShortHeaderSize, "", 0
	}
	size := max(0, int64(binary.LittleEndian.Uint32(head))-4) // the length includes the code
	code := binary.LittleEndian.Uint32(head[4:])
	login := code == login08 || code == tokenLogin08
	return len(head), fmt.Sprintf("> code=%d body=%s", code, shownSize(size, login)), size
}

// The codes of Iggy 0.8's logins.
const login08, tokenLogin08 = 38, 44

// shownSize hides the size of a login, which gives the length of the password.
func shownSize(size int64, login bool) string {
	if login {
		return "hidden"
	}
	return strconv.FormatInt(size, 10)
}

func response08(head []byte) (need int, line string, skip int64) {
	if len(head) < transport.ShortHeaderSize {
		return transport.ShortHeaderSize, "", 0
	}
	size := int64(binary.LittleEndian.Uint32(head[4:]))
	return len(head), fmt.Sprintf("< status=%d body=%d", binary.LittleEndian.Uint32(head), size), size
}

// frames describes a connection with the protocol of Iggy 0.9 and later.
type frames struct {
	// last is the latest request. A connection has only one in flight, apart from pings.
	last frame.Command
	// private is true once a request may have had a secret, or a response may have had a body.
	private bool
}

// probeSize is the body size of the login that asks for the version. Credentials make a login longer.
var probeSize = int64(len(codec.ProbeVersion().Frame) - frame.HeaderSize)

// quote shows what a server with another protocol sends. Such a server may repeat a request in its error, so
// only its responses to the detection of the protocol are safe to show.
func (f *frames) quote(head []byte) string {
	if f.private {
		return ""
	}
	return fmt.Sprintf(": %x", head)
}

func (f *frames) request(head []byte) (need int, line string, skip int64) {
	if len(head) < frame.HeaderSize {
		return frame.HeaderSize, "", 0
	}
	c, number, size, ok := frame.ParseRequest(head)
	if !ok {
		return len(head), "> not a request", rest
	}
	f.last = c
	// The login that only asks for the version is the one request whose body holds nothing private.
	probe := c.Operation == frame.Register && size == probeSize
	f.private = f.private || size > 0 && !probe
	return len(head), fmt.Sprintf("> operation=%d code=%d number=%d incarnation=%d metadata_op=%d body=%s",
		c.Operation, c.Code, number, c.Context.Incarnation, c.Context.MetadataOp, shownSize(size, c.Operation == frame.Register)), size
}

func (f *frames) response(head []byte) (need int, line string, skip int64) {
	if len(head) < frame.HeaderSize {
		return frame.HeaderSize, "", 0
	}
	reply, err := frame.ParseReply(head)
	if e, ok := errors.AsType[*frame.Eviction](err); ok {
		return len(head), fmt.Sprintf("< eviction reason=%d (%v) protocols=%s..%s", e.Reason, e, e.Min, e.Max), rest
	}
	if err != nil {
		return len(head), "< " + err.Error() + f.quote(head), rest
	}
	f.private = true
	line = fmt.Sprintf("< number=%d status=%d committed=%t incarnation=%d body=%d", reply.Number, reply.Status, reply.Committed, reply.Incarnation, reply.BodySize)
	need = frame.HeaderSize
	if codec.HasResult(f.last) {
		need += int(min(reply.BodySize, codec.MaxResultSize))
	}
	if len(head) < need {
		return need, "", 0
	}
	if status, _, err := codec.Result(head[frame.HeaderSize:]); err == nil {
		line += fmt.Sprintf(" result=%d", status)
	}
	return need, line, reply.BodySize - int64(len(head)-frame.HeaderSize)
}
