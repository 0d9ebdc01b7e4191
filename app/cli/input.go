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

	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// This file parses the standard input of the "produce" command into records. By default, each line
// is one value. The --format flag selects JSON instead, or a "layout": a pattern such as '%k %v\n',
// in the syntax of franz-go's kgo.RecordReader.

// These limits apply to the input for a single record, so that piping in the wrong file cannot
// exhaust memory.
const (
	maxInputRecord  = 128 << 20
	maxInputHeaders = 100_000
)

var (
	errInputTooLong   = fmt.Errorf("the input for one record exceeds %d MiB", maxInputRecord>>20)
	errTooManyHeaders = fmt.Errorf("too many headers; the limit is %d", maxInputHeaders)
	// errOnlyCR rejects input that has carriage returns (CR) but no line feeds (LF). The CRs may
	// end lines, or they may be part of one value, as in HL7 messages, so the user must say which.
	errOnlyCR = errors.New(`the lines end in CR alone; convert them with tr '\r' '\n', or write the whole input as one record with -f '%v'`)
)

// unspecified marks a numeric field of a record, such as its partition, that the input did not
// specify.
const unspecified = -1

// inputRecord is a record that was read from the input, with its position for error messages.
type inputRecord struct {
	kgo.Record
	location
	// warning is set if the input is valid but may not be what the user meant.
	warning string
	// blank is set if the record was read from a line that has only white space, or nothing.
	blank bool
	// keyDecodeInfo and valueDecodeInfo are set if the input was written by "consume --json" with a
	// schema registry, and tell how that command decoded the key and the value.
	keyDecodeInfo, valueDecodeInfo decodeInfo
}

// decodeInfo tells how "consume --json" decoded a key or a value. It is read back from JSON fields
// such as value_schema, value_error and value_warning; see [decoding]. The "produce" command uses
// it to avoid writing decoded or incomplete text in place of the original bytes.
type decodeInfo struct {
	schema           *schemas.Schema // nil unless the field was decoded
	failure, warning string          // why decoding failed, and why it was incomplete
}

func newInputRecord(number int) *inputRecord {
	return &inputRecord{
		Record:   kgo.Record{Partition: unspecified, Offset: unspecified, LeaderEpoch: unspecified, ProducerID: unspecified, ProducerEpoch: unspecified},
		location: location{number: number},
	}
}

// location is the position of a record in the input. Both fields count from 1.
type location struct {
	number int // the record's ordinal number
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

// readRecord reads the next record of the input into its argument, or returns io.EOF. It sets the
// record's line number even on failure, so that the error can be located.
type readRecord func(*inputRecord) error

// recordReader returns the function that reads records from in. format is the value of --format:
// empty for one value per line, "json", or a layout.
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
	if lacksLineEnd(format) {
		in = &oneRecordReader{in: in, layout: format, lines: 1 + len(lineEnd.FindAllString(format, -1))}
	}
	// The layout's records may span lines, so let franz-go read the stream directly.
	limited := &cappedReader{in: in}
	reader, err := kgo.NewRecordReader(limited, format)
	return func(r *inputRecord) error {
		limited.read, limited.record = 0, &r.Record
		return reader.ReadRecordInto(&r.Record)
	}, err
}

var (
	// newline matches a line feed in a layout, written as \n or literally.
	newline = regexp.MustCompile(`\\n|\n`)
	// multiline matches the layout directives whose data may contain a line ending: fields with a
	// size prefix, JSON values, regular expressions, binary numbers and escaped bytes.
	multiline = regexp.MustCompile(`%[TKVH]|\{(json|re|big|little|byte|\d)|\\[rx\\]|\r`)
	// lineEnd matches an LF, a CRLF or a CR in a layout, however it is written.
	lineEnd = regexp.MustCompile(`(\\r|\r|\\x0[dD])?(\\n|\n|\\x0[aA])|\\r|\r|\\x0[dD]`)
	// openEnd matches a field at the end of a layout that takes the rest of the input, unless its size is given.
	openEnd = regexp.MustCompile(`%[a-z](\{(hex|base64)\})?$`)
	// sized matches the directives of binary input, in which a line feed is only a byte: sizes and binary numbers.
	sized = regexp.MustCompile(`%[TKV]|%[podxye]\{(big|little|byte)`)
	// onlyValue matches a layout that has nothing but the value.
	onlyValue = regexp.MustCompile(`^%v(\{[^}]*\})?$`)
)

// isLineLayout reports whether a layout describes exactly one line per record: its only line feed
// is at its end, and none of its fields can contain another.
func isLineLayout(layout string) bool {
	end := newline.FindStringIndex(layout)
	return end != nil && end[1] == len(layout) && !multiline.MatchString(layout)
}

// lacksLineEnd reports whether nothing in a layout ends a record, so that a field would take in the following lines.
// For the value alone, that is the way to store a file.
func lacksLineEnd(layout string) bool {
	return openEnd.MatchString(layout) && !onlyValue.MatchString(layout) && !sized.MatchString(layout)
}

// oneRecordReader fails if its input has more lines than one record of the layout. A line ends in LF, CRLF or CR.
type oneRecordReader struct {
	in     io.Reader
	layout string
	lines  int  // how many more may end
	last   byte // the byte that was read last
}

func (o *oneRecordReader) Read(p []byte) (int, error) {
	n, err := o.in.Read(p)
	for _, b := range p[:n] {
		switch {
		case b == '\n' && o.last == '\r':
		case o.lines == 0:
			return 0, fmt.Errorf(`there are several lines, but --format does not end a record at the end of a line; write '%s\n'`, o.layout)
		case b == '\n', b == '\r':
			o.lines--
		}
		o.last = b
	}
	return n, err
}

// lineLayoutReader splits the input into lines, and parses each line with the layout separately.
// That makes a malformed line an error. If franz-go read the whole stream with '%k %v\n', a line
// without a space would silently become part of the next record's key.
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

// errSkipLine tells eachLine to ignore a line. It is returned for an empty line that does not match
// the layout.
var errSkipLine = errors.New("skip the line")

// eachLine returns a readRecord that reads one line per call, removes its LF or CRLF, and passes it
// to decode.
func eachLine(in io.Reader, decode func(line []byte, r *kgo.Record) error) readRecord {
	scanner := sync.OnceValue(func() *bufio.Scanner { // created on first use, because textOf waits for input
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
			r.blank = len(bytes.TrimSpace(lines.Bytes())) == 0
			if bytes.ContainsRune(lines.Bytes(), '\r') {
				r.warning = "has a CR, which does not end a line and is kept in the record"
			}
			if err := decode(lines.Bytes(), &r.Record); !errors.Is(err, errSkipLine) {
				return err
			}
		}
		r.line = line
		if errors.Is(lines.Err(), bufio.ErrTooLong) {
			return errInputTooLong
		}
		return cmp.Or(lines.Err(), io.EOF)
	}
}

// withoutBlankLines returns a readRecord that leaves out the records of blank lines.
func withoutBlankLines(read readRecord) readRecord {
	return func(r *inputRecord) error {
		for {
			if err := read(r); err != nil || !r.blank {
				return err
			}
			*r = *newInputRecord(r.number)
		}
	}
}

// splitAtLF returns a split function for one scanner. It behaves like bufio.ScanLines, except that
// it returns errOnlyCR if the input has no LF, but has a CR before its last byte.
func splitAtLF() bufio.SplitFunc {
	onFirstLine := true
	return func(data []byte, atEOF bool) (int, []byte, error) {
		if onFirstLine && (atEOF || len(data) >= maxInputRecord) &&
			!bytes.ContainsRune(data, '\n') && bytes.ContainsRune(bytes.TrimSuffix(data, []byte("\r")), '\r') {
			return 0, nil, errOnlyCR
		}
		advance, line, err := bufio.ScanLines(data, atEOF)
		onFirstLine = onFirstLine && advance == 0
		return advance, line, err
	}
}

// textOf returns a reader that removes a leading byte order mark, and converts UTF-16 to UTF-8 if
// the mark says so. It blocks until the first byte arrives. The converter waits for three bytes,
// which would delay a short line typed at a terminal, so it is used only if the first byte can
// begin a mark.
func textOf(in io.Reader) io.Reader {
	buffered := bufio.NewReader(in)
	first, err := buffered.Peek(1)
	switch {
	case errors.Is(err, io.EOF): // do not read again: a terminal reports EOF only once
		return bytes.NewReader(nil)
	case err == nil && first[0] >= 0xef: // a byte order mark begins with 0xef, 0xfe or 0xff
		return smallfile.TextReader(buffered)
	}
	return buffered
}

// cappedReader returns an error once the current record exceeds maxInputRecord bytes or
// maxInputHeaders headers. The caller sets record and resets read before each record.
type cappedReader struct {
	in     io.Reader
	record *kgo.Record
	read   int // bytes read for the current record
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
