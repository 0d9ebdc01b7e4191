package cli

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/text/encoding/charmap"

	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// This file parses one JSON object from the input of "produce --format json" into a record. It
// accepts the output of "consume --json", and that of kcat -J.

// warningNoValue is the warning for an object without a value field.
const warningNoValue = `has no "value", so it is written as a tombstone; "value":null states that explicitly`

// kcatNames maps the field names of kcat -J to those of jsonRecord, where they differ.
var kcatNames = map[string]string{"payload": "value", "payload_error": "value_error", "ts": "timestamp"}

// kcatRecord matches the start of a record printed by kcat -J. kcat copies binary data into its
// strings unescaped, so such a record may not be valid UTF-8.
var kcatRecord = regexp.MustCompile(`^\{"topic":"[^"]*","partition":\d+,"offset":\d+,"(tstype|broker)":`)

// decodeRecord parses a JSON object with the fields of a jsonRecord into r. It reads token by
// token, because unmarshaling into the struct would hide a repeated field, and would allocate an
// unlimited number of headers.
func decodeRecord(text []byte, r *inputRecord) error {
	d := recordDecoder{binary: !utf8.Valid(text) && kcatRecord.Match(text)}
	// encoding/json would replace invalid UTF-8. To preserve kcat's binary data, map each byte to
	// one Latin-1 character here; recordDecoder.token maps the characters back.
	if d.binary {
		text, _ = charmap.ISO8859_1.NewDecoder().Bytes(text) // every byte is valid
	}
	if err := parse.CheckJSONEncoding(text); err != nil {
		return fmt.Errorf("the JSON %w", err)
	}
	d.Decoder = json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	r.warning = warningNoValue           // cleared below if the object has a value field
	if _, err := d.token(); err != nil { // the opening brace
		return err
	}
	return d.fields("a record", kcatNames, func(name string) error {
		switch name {
		case "topic":
			return d.text(name, &r.Topic)
		case "partition":
			return d.integer(name, 32, func(n int64) { r.Partition = int32(n) }) // #nosec G115 -- it has 32 bits
		case "offset":
			return d.integer(name, 64, func(n int64) { r.Offset = n })
		case "timestamp":
			return d.integer(name, 64, func(n int64) { r.Timestamp = time.UnixMilli(n) })
		case "key", "key_base64":
			return d.data(name, &r.Key)
		case "value", "value_base64":
			r.warning = ""
			return d.data(name, &r.Value)
		case "headers":
			return d.headers(&r.Headers)
		case "key_schema":
			return d.schema(name, &r.keyDecodeInfo.schema)
		case "value_schema":
			return d.schema(name, &r.valueDecodeInfo.schema)
		case "key_error":
			return d.text(name, &r.keyDecodeInfo.failure)
		case "value_error":
			return d.text(name, &r.valueDecodeInfo.failure)
		case "key_warning":
			return d.text(name, &r.keyDecodeInfo.warning)
		case "value_warning":
			return d.text(name, &r.valueDecodeInfo.warning)
		case "key_schema_id", "value_schema_id":
			return fmt.Errorf("kcat has decoded the record (%s); run it without -s", name)
		case "tstype": // kcat's fields tstype and broker are read and ignored
			return d.text(name, new(string))
		case "broker":
			return d.integer(name, 32, func(int64) {})
		}
		return fmt.Errorf("unknown field %.40q; a record has key, key_base64, value, value_base64, headers, timestamp and partition", name)
	})
}

// recordDecoder reads the values of a JSON object's fields. It treats a null as an absent value.
type recordDecoder struct {
	*json.Decoder
	binary bool // the input was converted from Latin-1: each character stands for one byte
}

func (d recordDecoder) token() (json.Token, error) {
	token, err := d.Token()
	if err != nil {
		return nil, fmt.Errorf("%v; %s", err, expectedJSON) // not %w: callers take io.EOF for the normal end of input
	}
	if text, ok := token.(string); ok && d.binary {
		return charmap.ISO8859_1.NewEncoder().String(text)
	}
	return token, nil
}

// fields reads the rest of an object whose opening brace has been read. It calls field with each
// field's name, in lower case and translated through renamed. The callback must read the field's
// value. what names the object in error messages.
func (d recordDecoder) fields(what string, renamed map[string]string, field func(name string) error) error {
	var seen []string
	for {
		token, err := d.token()
		name, isName := token.(string)
		if !isName {
			return err
		}
		name = cmp.Or(renamed[strings.ToLower(name)], strings.ToLower(name))
		if slices.Contains(seen, name) {
			return fmt.Errorf("%s has the field %q twice", what, name)
		}
		seen = append(seen, name)
		if err := field(name); err != nil {
			return err
		}
	}
}

func (d recordDecoder) optionalText(name string) (text string, present bool, err error) {
	token, err := d.token()
	if text, present = token.(string); !present && token != nil {
		err = fmt.Errorf("%q must be a string or null; to store other JSON, encode it as a string", name)
	}
	return text, present, err
}

func (d recordDecoder) schema(name string, dst **schemas.Schema) error {
	if err := d.Decode(dst); err != nil {
		return fmt.Errorf(`%q must be an object such as {"type":"Protobuf","name":"shop.Order"}`, name)
	}
	return nil
}

func (d recordDecoder) text(name string, dst *string) (err error) {
	*dst, _, err = d.optionalText(name)
	return err
}

// data reads a key or a value from its plain field or from its _base64 field.
func (d recordDecoder) data(name string, dst *[]byte) error {
	text, present, err := d.optionalText(name)
	switch plain, encoded := strings.CutSuffix(name, "_base64"); {
	case !present:
		return err
	case *dst != nil:
		return fmt.Errorf(`both %q and "%[1]s_base64" are set; remove one`, plain)
	case !encoded:
		*dst = []byte(text)
	default:
		if *dst, err = base64.StdEncoding.DecodeString(text); err != nil {
			return fmt.Errorf("%q: %w", name, err)
		}
	}
	return nil
}

// integer reads a number that fits in the given number of bits, and passes it to set.
func (d recordDecoder) integer(name string, bits int, set func(int64)) error {
	token, err := d.token()
	if token == nil {
		return err
	}
	number, _ := token.(json.Number)
	n, err := strconv.ParseInt(strings.TrimSuffix(number.String(), ".0"), 10, bits) // pandas writes 3 as 3.0 in a column with missing values
	if err != nil {
		return fmt.Errorf("%q must be an integer of at most %d bits, without quotes", name, bits)
	}
	set(n)
	return nil
}

// headers reads an array of objects, or kcat's array of alternating names and values.
func (d recordDecoder) headers(dst *[]kgo.RecordHeader) error {
	const expected = `"headers" must be an array such as [{"key":"name","value":"text"}] or ["name","text"]`
	if token, err := d.token(); token == nil {
		return err
	} else if token != json.Delim('[') {
		return errors.New(expected)
	}
	for d.More() {
		if len(*dst) == maxInputHeaders {
			return errTooManyHeaders
		}
		var h kgo.RecordHeader
		token, err := d.token()
		switch key, isString := token.(string); {
		case err != nil:
		case isString && d.More():
			h.Key, err = key, d.data("value", &h.Value)
		case token == json.Delim('{'):
			err = d.fields("a header", nil, func(name string) error { return d.headerField(name, &h) })
		default:
			err = errors.New("a header must be an object with a key and a value; " + expected)
		}
		if err != nil {
			return err
		}
		*dst = append(*dst, h)
	}
	_, err := d.token()
	return err
}

func (d recordDecoder) headerField(name string, h *kgo.RecordHeader) error {
	switch name {
	case "key":
		return d.text(name, &h.Key)
	case "value", "value_base64":
		return d.data(name, &h.Value)
	}
	return fmt.Errorf("unknown field %.40q; a header has key, value and value_base64", name)
}
