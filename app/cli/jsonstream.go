package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
)

const expectedJSON = `--format json expects objects such as {"key":"k","value":"text"}, or an array of them`

// jsonReader returns the function that reads the input of "produce --format json". Each JSON object is
// one record. Objects may span lines, and may be in arrays.
func jsonReader(in io.Reader) readRecord {
	stream := sync.OnceValue(func() *objectStream { // created on first use: textOf blocks to look for a byte order mark
		return &objectStream{in: bufio.NewReader(textOf(in)), line: 1}
	})
	return func(r *inputRecord) error {
		objects := stream()
		err := objects.skipToObject()
		r.line = objects.line
		if err != nil {
			return err
		}
		text, err := objects.object()
		if err != nil {
			return err
		}
		return decodeRecord(text, r)
	}
}

// objectStream finds the boundaries of JSON objects. Unlike json.Decoder, it counts lines and
// limits the size of an object. It never waits for input beyond an object's end.
type objectStream struct {
	in      *bufio.Reader
	line    int
	afterCR bool
	inArray bool
	text    []byte
}

// next reads a byte, and counts lines. A line ends in LF, CRLF or CR.
func (s *objectStream) next() (byte, error) {
	c, err := s.in.ReadByte()
	if c == '\r' || c == '\n' && !s.afterCR {
		s.line++
	}
	s.afterCR = c == '\r'
	return c, err
}

// skipToObject reads up to and including the brace that opens the next object.
func (s *objectStream) skipToObject() error {
	const blank = " \t\r\n\ufeff" // includes the byte order mark, which concatenated files repeat
	for {
		switch c, err := s.next(); {
		case errors.Is(err, io.EOF) && s.inArray:
			return errors.New("the input ends before the array's closing ]")
		case err != nil || c == '{':
			return err
		case c == '[' && !s.inArray, c == ']' && s.inArray:
			s.inArray = !s.inArray
		case c == ',' && s.inArray, strings.IndexByte(blank, c) >= 0:
		case c == 0:
			return errors.New("the input contains a NUL byte, so it is binary or UTF-16; convert it to UTF-8")
		default:
			return fmt.Errorf("unexpected %+q; %s", []byte{c}, expectedJSON)
		}
	}
}

// object returns the text of the object that skipToObject found. It is valid until the next call.
func (s *objectStream) object() ([]byte, error) {
	s.text = append(s.text[:0], '{')
	var quoted, escaped bool
	for depth := 1; depth > 0; {
		c, err := s.next()
		switch {
		case errors.Is(err, io.EOF):
			return nil, errors.New("the input ends before the object's closing }")
		case err != nil:
			return nil, err
		case len(s.text) == maxInputRecord:
			return nil, errInputTooLong
		case quoted && (c == '\n' || c == '\r'):
			return nil, errors.New(`a string has no closing quote on its line; write a line break in a string as \n`)
		case escaped:
			escaped = false
		case quoted:
			quoted, escaped = c != '"', c == '\\'
		case c == '"':
			quoted = true
		case c == '{':
			depth++
		case c == '}':
			depth--
		}
		s.text = append(s.text, c)
	}
	return s.text, nil
}
