package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// formatHelp describes the --format of produce and consume.
const formatHelp = `--format takes json, or a layout as in rpk: %k key, %v value, %t topic, %p partition,
%o offset, %d timestamp, %h{%k=%v } headers, \n and \t. %v{base64} and %v{hex} encode.`

// jsonRecord is a record as consume prints it and produce reads it. Bytes that are not UTF-8
// are in the field with the suffix _base64, and the plain field is then null.
type jsonRecord struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Offset    int64   `json:"offset"`
	Timestamp *int64  `json:"timestamp"` // ms since the epoch
	Key       *string `json:"key"`
	KeyBase64 []byte  `json:"key_base64,omitempty"`
	jsonValue
	Headers []jsonHeader `json:"headers"`
}

type jsonHeader struct {
	Key string `json:"key"`
	jsonValue
}

type jsonValue struct {
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
}

func toJSON(data []byte) (text *string, binary []byte) {
	if data == nil || !utf8.Valid(data) {
		return nil, data
	}
	return new(string(data)), nil
}

func fromJSON(text *string, binary []byte) []byte {
	if text == nil {
		return binary
	}
	return []byte(*text)
}

func newJSONRecord(r *kgo.Record) jsonRecord {
	j := jsonRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: new(r.Timestamp.UnixMilli()), Headers: []jsonHeader{}}
	j.Key, j.KeyBase64 = toJSON(r.Key)
	j.Value, j.ValueBase64 = toJSON(r.Value)
	for _, h := range r.Headers {
		header := jsonHeader{Key: h.Key}
		header.Value, header.ValueBase64 = toJSON(h.Value)
		j.Headers = append(j.Headers, header)
	}
	return j
}

// decodeRecord reads a jsonRecord. It ignores the topic, the partition and the offset.
func decodeRecord(line []byte) (*kgo.Record, error) {
	const expected = `--format json expects one object such as {"key":"k","value":"text"} on each line`
	var j jsonRecord
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&j); err != nil {
		var wrongType *json.UnmarshalTypeError
		if errors.As(err, &wrongType) {
			err = fmt.Errorf("unexpected %s at byte %d", wrongType.Value, wrongType.Offset)
		}
		return nil, fmt.Errorf("%v; %s", err, expected)
	}
	r := &kgo.Record{Key: fromJSON(j.Key, j.KeyBase64), Value: fromJSON(j.Value, j.ValueBase64)}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) || line[0] != '{' {
		return nil, errors.New(expected)
	}
	if j.Timestamp != nil {
		r.Timestamp = time.UnixMilli(*j.Timestamp)
	}
	for _, h := range j.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: fromJSON(h.Value, h.ValueBase64)})
	}
	return r, nil
}

// maxInputRecord limits the input for one record, so that a wrong file cannot fill memory.
const maxInputRecord = 128 << 20

var errInputTooLong = fmt.Errorf("the input for one record exceeds %d MiB", maxInputRecord>>20)

// recordReader returns a function that reads the next record, or returns io.EOF.
func recordReader(in io.Reader, format string) (func() (*kgo.Record, error), error) {
	if format != "" && format != "json" {
		limited := &cappedReader{in: in}
		reader, err := kgo.NewRecordReader(limited, format)
		return func() (*kgo.Record, error) {
			limited.read = 0
			return reader.ReadRecord()
		}, err
	}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxInputRecord)
	return func() (*kgo.Record, error) {
		for lines.Scan() {
			if format == "" {
				return &kgo.Record{Value: bytes.Clone(lines.Bytes())}, nil
			}
			if line := bytes.Trim(lines.Bytes(), " \t\ufeff"); len(line) > 0 {
				return decodeRecord(line)
			}
		}
		switch err := lines.Err(); {
		case errors.Is(err, bufio.ErrTooLong):
			return nil, errInputTooLong
		case err != nil:
			return nil, err
		}
		return nil, io.EOF
	}, nil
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

// recordWriter returns a function that prints a record. For a terminal, it escapes control
// characters in keys, values and headers.
func recordWriter(out io.Writer, format string, toTerminal bool) (func(*kgo.Record) error, error) {
	if format == "json" {
		return func(r *kgo.Record) error { return writeJSON(out, newJSONRecord(r), "") }, nil
	}
	formatter, err := kgo.NewRecordFormatter(format)
	var text []byte
	return func(r *kgo.Record) error {
		text = formatter.AppendRecord(text[:0], r)
		if toTerminal {
			text = printableLines(text)
		}
		_, err := out.Write(text)
		return err
	}, err
}

// printableLines escapes control characters other than line feeds and tabs.
func printableLines(text []byte) (safe []byte) {
	for {
		end := bytes.IndexAny(text, "\n\t")
		if end < 0 {
			return append(safe, Printable(string(text))...)
		}
		safe = append(append(safe, Printable(string(text[:end]))...), text[end])
		text = text[end+1:]
	}
}
