package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// formatHelp describes the --format of produce and consume.
const formatHelp = `--format takes json, or a layout as in rpk: %k key, %v value, %t topic, %p partition,
%o offset, %d timestamp, %h{%k=%v } headers, \n and \t. %v{base64} and %v{hex} encode.`

const formatJSON = "json"

// parseFormat reads the flag --format. A layout without a field is a mistyped name.
func parseFormat(text string) (string, error) {
	switch {
	case strings.EqualFold(text, formatJSON):
		return formatJSON, nil
	case !strings.Contains(text, "%"):
		return "", fmt.Errorf(`%q is not json or a layout such as '%%k %%v\n'`, text)
	}
	return text, nil
}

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
	if !bytes.HasPrefix(line, []byte("{")) {
		return nil, errors.New(expected)
	}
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
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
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

// recordWriter returns a function that prints a record. For a terminal, it escapes control
// characters in keys, values and headers.
func recordWriter(out io.Writer, format string, toTerminal bool) (func(*kgo.Record) error, error) {
	if format == formatJSON {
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
