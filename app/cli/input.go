package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/feature/schemas"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// Limits of the input for one record, so that a wrong file cannot fill memory.
const (
	maxInputRecord  = 128 << 20
	maxInputHeaders = 100_000
)

var (
	errInputTooLong   = fmt.Errorf("the input for one record exceeds %d MiB", maxInputRecord>>20)
	errTooManyHeaders = fmt.Errorf("too many headers; the limit is %d", maxInputHeaders)
	// A CR can also be a part of a value, as in HL7, so produce does not guess.
	errOnlyCR = errors.New(`the lines end in CR alone; convert them with tr '\r' '\n', or write the whole input as one record with -f '%v'`)
)

// unset is the value of a record's numbers that the input does not give.
const unset = -1

// inputRecord is a record as the input of produce describes it.
type inputRecord struct {
	kgo.Record
	location
	// doubt is a warning about input that is valid but may not be what the user meant.
	doubt string
	// keyOrigin and valueOrigin are what the input says about decoding the field with a schema.
	keyOrigin, valueOrigin origin
}

// origin is the inverse of [decoding] for one field.
type origin struct {
	schema           *schemas.Schema // nil unless the field was decoded
	failure, warning string
}

func newInputRecord(number int) *inputRecord {
	return &inputRecord{
		Record:   kgo.Record{Partition: unset, Offset: unset, LeaderEpoch: unset, ProducerID: unset, ProducerEpoch: unset},
		location: location{number: number},
	}
}

// location is the position of a record in the input. Both fields count from 1.
type location struct {
	number int
	line   int // where the record begins; 0 in a format without lines
}

func (l location) String() string {
	switch l.line {
	case 0:
		return fmt.Sprintf("record %d", l.number)
	case l.number:
		return fmt.Sprintf("line %d", l.line)
	}
	return fmt.Sprintf("record %d (line %d)", l.number, l.line)
}

// readRecord fills in the next record, or returns io.EOF. It sets the line even if it fails.
type readRecord func(*inputRecord) error

// recordReader returns a reader of the input of produce.
func recordReader(in io.Reader, format string) (readRecord, error) {
	switch {
	case format == "":
		return eachLine(in, func(line []byte, r *kgo.Record) error {
			r.Value = bytes.Clone(line)
			return nil
		}), nil
	case format == formatJSON:
		return jsonReader(in), nil
	case isLineLayout(format):
		return lineLayoutReader(in, format)
	}
	limited := &cappedReader{in: in}
	reader, err := kgo.NewRecordReader(limited, format)
	return func(r *inputRecord) error {
		limited.read, limited.record = 0, &r.Record
		return reader.ReadRecordInto(&r.Record)
	}, err
}

var (
	newline = regexp.MustCompile(`\\n|\n`)
	// multiline matches the parts of a layout that can read a line ending: sizes, JSON values,
	// regular expressions, binary numbers and escaped bytes.
	multiline = regexp.MustCompile(`%[TKVH]|\{(json|re|big|little|byte|\d)|\\[rx\\]|\r`)
)

// isLineLayout reports whether each record of a layout is exactly one line.
func isLineLayout(layout string) bool {
	end := newline.FindStringIndex(layout)
	return end != nil && end[1] == len(layout) && !multiline.MatchString(layout)
}

// lineLayoutReader applies a layout to each line. If it read the whole stream, a line without
// the delimiter would become a part of the next record's key.
func lineLayoutReader(in io.Reader, layout string) (readRecord, error) {
	var text bytes.Buffer
	reader, err := kgo.NewRecordReader(&text, layout)
	return eachLine(in, func(line []byte, r *kgo.Record) error {
		text.Write(line)
		text.WriteByte('\n')
		err := reader.ReadRecordInto(r)
		switch {
		case err != nil && len(line) == 0:
			text.Reset()
			reader.SetReader(&text)
			return errSkipLine
		case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
			return fmt.Errorf("the line does not match --format '%s'", layout)
		}
		return err
	}), err
}

// errSkipLine is for an empty line that the format cannot read as a record.
var errSkipLine = errors.New("skip the line")

// eachLine decodes each line, without its LF or CRLF.
func eachLine(in io.Reader, decode func(line []byte, r *kgo.Record) error) readRecord {
	scanner := sync.OnceValue(func() *bufio.Scanner { // textOf waits for input
		lines := bufio.NewScanner(textOf(in))
		lines.Buffer(nil, maxInputRecord)
		lines.Split(splitAtLF())
		return lines
	})
	line := 0
	return func(r *inputRecord) error {
		lines := scanner()
		for line++; lines.Scan(); line++ {
			r.line = line
			if bytes.ContainsRune(lines.Bytes(), '\r') {
				r.doubt = "has a CR, which does not end a line and is kept in the record"
			}
			if err := decode(lines.Bytes(), &r.Record); !errors.Is(err, errSkipLine) {
				return err
			}
		}
		if r.line = line; errors.Is(lines.Err(), bufio.ErrTooLong) {
			return errInputTooLong
		}
		return cmp.Or(lines.Err(), io.EOF)
	}
}

// splitAtLF returns bufio.ScanLines for one input. It fails if that has CRs between text, and no LF.
func splitAtLF() bufio.SplitFunc {
	first := true
	return func(data []byte, atEOF bool) (int, []byte, error) {
		if first && (atEOF || len(data) >= maxInputRecord) &&
			!bytes.ContainsRune(data, '\n') && bytes.ContainsRune(bytes.TrimSuffix(data, []byte("\r")), '\r') {
			return 0, nil, errOnlyCR
		}
		advance, line, err := bufio.ScanLines(data, atEOF)
		first = first && advance == 0
		return advance, line, err
	}
}

// textOf applies a byte order mark. The decoder waits for three bytes, so it is used only if
// the first byte can begin a mark.
func textOf(in io.Reader) io.Reader {
	buffered := bufio.NewReader(in)
	first, err := buffered.Peek(1)
	switch {
	case errors.Is(err, io.EOF): // a terminal reports the end only once
		return bytes.NewReader(nil)
	case err == nil && first[0] >= 0xef:
		return smallfile.TextReader(buffered)
	}
	return buffered
}

// cappedReader fails once the record that is being read exceeds a limit.
type cappedReader struct {
	in     io.Reader
	record *kgo.Record
	read   int // bytes
}

func (c *cappedReader) Read(p []byte) (int, error) {
	switch {
	case c.read > maxInputRecord:
		return 0, errInputTooLong
	case len(c.record.Headers) > maxInputHeaders:
		return 0, errTooManyHeaders
	}
	n, err := c.in.Read(p)
	c.read += n
	return n, err
}
