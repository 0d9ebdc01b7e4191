package cli

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/smallfile"
)

// maxInputRecord limits the input for one record, so that a wrong file cannot fill memory.
const maxInputRecord = 128 << 20

var errInputTooLong = fmt.Errorf("the input for one record exceeds %d MiB", maxInputRecord>>20)

// readRecord returns the next record, or io.EOF.
type readRecord func() (*kgo.Record, error)

// recordReader returns a reader of the input of produce.
func recordReader(in io.Reader, format string) (readRecord, error) {
	switch {
	case format == "":
		return eachLine(in, func(line []byte) (*kgo.Record, error) { return &kgo.Record{Value: bytes.Clone(line)}, nil }), nil
	case format == formatJSON:
		return eachLine(in, func(line []byte) (*kgo.Record, error) {
			if line = bytes.Trim(line, " \t\ufeff"); len(line) == 0 {
				return nil, nil
			}
			return decodeRecord(line)
		}), nil
	case isLineLayout(format):
		return lineLayoutReader(in, format)
	}
	limited := &cappedReader{in: in}
	reader, err := kgo.NewRecordReader(limited, format)
	return func() (*kgo.Record, error) {
		limited.read = 0
		return reader.ReadRecord()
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
	return eachLine(in, func(line []byte) (*kgo.Record, error) {
		text.Write(line)
		text.WriteByte('\n')
		r, err := reader.ReadRecord()
		if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("the line does not match --format '%s'", layout)
		}
		return r, err
	}), err
}

// eachLine decodes each line, without its LF or CRLF. It skips those for which decode returns nil.
func eachLine(in io.Reader, decode func(line []byte) (*kgo.Record, error)) readRecord {
	var lines *bufio.Scanner
	return func() (*kgo.Record, error) {
		if lines == nil { // textOf waits for input
			lines = bufio.NewScanner(textOf(in))
			lines.Buffer(nil, maxInputRecord)
		}
		for lines.Scan() {
			if r, err := decode(lines.Bytes()); r != nil || err != nil {
				return r, err
			}
		}
		switch err := lines.Err(); {
		case errors.Is(err, bufio.ErrTooLong):
			return nil, errInputTooLong
		case err != nil:
			return nil, err
		}
		return nil, io.EOF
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

// cappedReader fails once read exceeds maxInputRecord.
type cappedReader struct {
	in   io.Reader
	read int
}

func (c *cappedReader) Read(p []byte) (int, error) {
	if c.read > maxInputRecord {
		return 0, errInputTooLong
	}
	n, err := c.in.Read(p)
	c.read += n
	return n, err
}
