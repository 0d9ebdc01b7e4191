package cli

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/util/parse"
)

const doubtNoValue = `has no "value", so it is written as a tombstone; "value":null states that explicitly`

// decodeRecord reads the fields of a jsonRecord. It works on tokens, because decoding into the
// struct would drop a repeated field and would allocate any number of headers.
func decodeRecord(text []byte, r *inputRecord) error {
	if err := parse.CheckJSONEncoding(text); err != nil {
		return fmt.Errorf("the JSON %w", err)
	}
	d := recordDecoder{json.NewDecoder(bytes.NewReader(text))}
	d.UseNumber()
	r.doubt = doubtNoValue
	return d.object("a record", func(name string) error {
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
			r.doubt = ""
			return d.data(name, &r.Value)
		case "headers":
			return d.headers(&r.Headers)
		case "key_schema":
			return d.present(&r.decodedKey)
		case "value_schema":
			return d.present(&r.decodedValue)
		case "key_error", "value_error":
			return d.text(name, new(string))
		}
		return fmt.Errorf("unknown field %.40q; a record has key, key_base64, value, value_base64, headers, timestamp and partition", name)
	})
}

// recordDecoder reads the values of fields. A null leaves the destination unchanged.
type recordDecoder struct{ *json.Decoder }

func (d recordDecoder) token() (json.Token, error) {
	token, err := d.Token()
	if err != nil {
		return nil, fmt.Errorf("%v; %s", err, expectedJSON) // not %w: io.EOF would end the input
	}
	return token, nil
}

// object calls field with the name of each field, in lower case. That has to read the value.
func (d recordDecoder) object(what string, field func(name string) error) error {
	if token, err := d.token(); err != nil {
		return err
	} else if token != json.Delim('{') {
		return fmt.Errorf("%s must be an object with a key and a value", what)
	}
	var seen []string
	for {
		token, err := d.token()
		name, more := token.(string)
		if !more {
			return err
		}
		if name = strings.ToLower(name); slices.Contains(seen, name) {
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

// present skips a value, and reports whether it is not null.
func (d recordDecoder) present(dst *bool) error {
	var value json.RawMessage
	if err := d.Decode(&value); err != nil {
		return fmt.Errorf("%v; %s", err, expectedJSON) // not %w, as in token
	}
	*dst = string(value) != "null"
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

func (d recordDecoder) integer(name string, bits int, set func(int64)) error {
	token, err := d.token()
	if token == nil {
		return err
	}
	number, _ := token.(json.Number)
	n, err := strconv.ParseInt(strings.TrimSuffix(number.String(), ".0"), 10, bits) // as pandas writes a column with gaps
	if err != nil {
		return fmt.Errorf("%q must be an integer of at most %d bits, without quotes", name, bits)
	}
	set(n)
	return nil
}

func (d recordDecoder) headers(dst *[]kgo.RecordHeader) error {
	if token, err := d.token(); token == nil {
		return err
	} else if token != json.Delim('[') {
		return errors.New(`"headers" must be an array such as [{"key":"name","value":"text"}]`)
	}
	for d.More() {
		if len(*dst) == maxInputHeaders {
			return errTooManyHeaders
		}
		var h kgo.RecordHeader
		if err := d.object("a header", func(name string) error {
			switch name {
			case "key":
				return d.text(name, &h.Key)
			case "value", "value_base64":
				return d.data(name, &h.Value)
			}
			return fmt.Errorf("unknown field %.40q; a header has key, value and value_base64", name)
		}); err != nil {
			return err
		}
		*dst = append(*dst, h)
	}
	_, err := d.token()
	return err
}
