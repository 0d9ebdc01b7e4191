package cli

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// formatHelp describes the --format of produce and consume.
const formatHelp = `--format takes json, or a layout as in rpk: %k key, %v value, %t topic, %p partition,
%o offset, %d timestamp, %h{%k=%v } headers, \n and \t. %v{base64} and %v{hex} encode.`

const formatJSON = "json"

// parseFormat parses the value of --format, which is "json" or a layout such as '%k %v\n'. A value
// without any % directive is rejected, because it is probably a mistyped format name.
func parseFormat(text string) (string, error) {
	switch {
	case strings.EqualFold(text, formatJSON):
		return formatJSON, nil
	case !strings.Contains(text, "%"):
		return "", fmt.Errorf(`%q is not json or a layout such as '%%k %%v\n'`, text)
	}
	return text, nil
}

// jsonRecord is a record as "consume" prints it and "produce" reads it. A key or value that is not
// UTF-8 is in the field with the suffix _base64, and the plain field is then null.
type jsonRecord struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Offset    int64   `json:"offset"`
	Timestamp *int64  `json:"timestamp"` // ms since the epoch
	Key       *string `json:"key"`
	KeyBase64 []byte  `json:"key_base64,omitempty"`
	jsonValue
	Headers []jsonHeader `json:"headers"`
	// The embedded fields give the schemas of the key and the value, and any decoding problems.
	decoding
}

type jsonHeader struct {
	Key string `json:"key"`
	jsonValue
}

type jsonValue struct {
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
}

// toJSON returns data as text if it is valid UTF-8, and otherwise as bytes, which JSON encodes in
// base64. Both results are nil for null data.
func toJSON(data []byte) (text *string, binary []byte) {
	if data == nil || !utf8.Valid(data) {
		return nil, data
	}
	return new(string(data)), nil
}

func newJSONRecord(r *kgo.Record, d decoding) jsonRecord {
	j := jsonRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: new(r.Timestamp.UnixMilli()), Headers: []jsonHeader{}, decoding: d}
	j.Key, j.KeyBase64 = toJSON(r.Key)
	j.Value, j.ValueBase64 = toJSON(r.Value)
	for _, h := range r.Headers {
		header := jsonHeader{Key: h.Key}
		header.Value, header.ValueBase64 = toJSON(h.Value)
		j.Headers = append(j.Headers, header)
	}
	return j
}

// recordWriter returns a function that prints a record. For a terminal, it escapes control
// characters in keys, values and headers.
func recordWriter(out io.Writer, format string, toTerminal bool) (func(*kgo.Record, decoding) error, error) {
	if format == formatJSON {
		return func(r *kgo.Record, d decoding) error { return writeJSON(out, newJSONRecord(r, d), "") }, nil
	}
	formatter, err := kgo.NewRecordFormatter(format)
	var text []byte
	return func(r *kgo.Record, _ decoding) error {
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
