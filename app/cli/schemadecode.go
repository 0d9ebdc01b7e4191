package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/schemas"
)

// decoding is what "consume --json" reports about decoding a record's key and value: the schema, an
// error if decoding failed, and a warning if the decoded text is incomplete.
type decoding struct {
	KeySchema    *schemas.Schema `json:"key_schema,omitempty"`
	KeyError     string          `json:"key_error,omitempty"`
	KeyWarning   string          `json:"key_warning,omitempty"`
	ValueSchema  *schemas.Schema `json:"value_schema,omitempty"`
	ValueError   string          `json:"value_error,omitempty"`
	ValueWarning string          `json:"value_warning,omitempty"`
}

// maxDecodeWarnings limits the number of distinct warnings. Binary data that happens to start like
// a schema ID could otherwise cause a different warning for every record.
const maxDecodeWarnings = 20

// schemaDecoder converts keys and values that were serialized with a schema registry to JSON, for
// the "consume" command.
type schemaDecoder struct {
	fields *schemas.TopicDecoder // nil: nothing is decoded
	keys   bool                  // the output format prints keys, so they are decoded too
	notes  io.Writer
	warned map[string]bool
	// undecoded counts the records with a key or a value that was printed raw.
	undecoded int64
}

func newSchemaDecoder(registry *schemas.Registry, format string, notes io.Writer) *schemaDecoder {
	printsKeys := format == formatJSON || strings.Contains(strings.ToLower(format), "%k")
	d := &schemaDecoder{keys: printsKeys, notes: notes, warned: map[string]bool{}}
	if registry != nil {
		d.fields = registry.TopicDecoder(registry.Decode)
	}
	return d
}

// decode returns r with its key and value converted to JSON, and a report of the schemas and
// errors. It changes a copy of r, so that the decoded text of a whole poll is not kept in memory.
func (d *schemaDecoder) decode(ctx context.Context, r *kgo.Record) (*kgo.Record, decoding) {
	var result decoding
	if d.fields == nil {
		return r, result
	}
	ctx, r = context.WithoutCancel(ctx), new(*r) // after Ctrl-C, the rest of the poll is still printed
	if d.keys {
		result.KeySchema, result.KeyError, result.KeyWarning = d.decodeField(ctx, r, schemas.Key, &r.Key)
	}
	result.ValueSchema, result.ValueError, result.ValueWarning = d.decodeField(ctx, r, schemas.Value, &r.Value)
	if result.KeyError != "" || result.ValueError != "" {
		d.undecoded++
	}
	return r, result
}

// err returns an error with the number of records that could not be decoded, or nil if there are none.
func (d *schemaDecoder) err() error {
	if d.undecoded == 0 {
		return nil
	}
	return fmt.Errorf("%s could not be decoded", counted(d.undecoded, "record"))
}

// decodeField decodes a key or a value in place. It returns the schema, the reason if decoding failed, and a
// warning if the result is incomplete.
func (d *schemaDecoder) decodeField(ctx context.Context, r *kgo.Record, part schemas.Part, data *[]byte) (_ *schemas.Schema, reason, warning string) {
	header := func(name string) (value []byte) {
		for _, h := range r.Headers {
			if h.Key == name {
				value = h.Value
			}
		}
		return value
	}
	switch decoded, err := d.fields.Decode(ctx, r.Topic, part, *data, header); {
	case err != nil:
		d.warn(r, string(part)+" is printed undecoded", err.Error())
		return nil, err.Error(), ""
	case decoded != nil:
		*data = decoded.JSON
		if decoded.Incomplete != nil {
			warning = decoded.Incomplete.Error()
			what := " is not printed in full"
			if errors.Is(decoded.Incomplete, schemas.ErrAmbiguous) {
				what = " may be misread"
			}
			d.warn(r, string(part)+what, warning)
		}
		return &decoded.Schema, "", warning
	}
	return nil, "", ""
}

func (d *schemaDecoder) warn(r *kgo.Record, what, reason string) {
	if d.warned[reason] || len(d.warned) == maxDecodeWarnings {
		return
	}
	d.warned[reason] = true
	fmt.Fprintf(d.notes, "kafka-gateway: warning: %s/%d offset %d: the %s: %s (reported once)\n",
		Printable(r.Topic), r.Partition, r.Offset, what, Printable(reason))
	if len(d.warned) == maxDecodeWarnings {
		fmt.Fprintln(d.notes, "kafka-gateway: warning: further reasons are not reported; --json has the reason for each record")
	}
}
