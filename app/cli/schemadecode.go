package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/feature/schemas"
)

// decoding is what consume --json reports about the schemas of a record.
type decoding struct {
	KeySchema   *schemas.Schema `json:"key_schema,omitempty"`
	KeyError    string          `json:"key_error,omitempty"`
	ValueSchema *schemas.Schema `json:"value_schema,omitempty"`
	ValueError  string          `json:"value_error,omitempty"`
}

// maxDecodeWarnings bounds the warnings about a topic whose binary data only looks framed.
const maxDecodeWarnings = 20

// schemaDecoder replaces the keys and values that have a schema with JSON.
type schemaDecoder struct {
	registry *schemas.Registry // nil: nothing is decoded
	keys     bool
	notes    io.Writer
	warned   map[string]bool
}

func newSchemaDecoder(registry *schemas.Registry, format string, notes io.Writer) *schemaDecoder {
	printsKeys := format == formatJSON || strings.Contains(strings.ToLower(format), "%k")
	return &schemaDecoder{registry: registry, keys: printsKeys, notes: notes, warned: map[string]bool{}}
}

// decode returns a copy, so that the decoded text of a whole poll is not kept in memory.
func (d *schemaDecoder) decode(ctx context.Context, r *kgo.Record) (*kgo.Record, decoding) {
	var result decoding
	if d.registry == nil {
		return r, result
	}
	ctx, r = context.WithoutCancel(ctx), new(*r) // after Ctrl-C, the rest of the poll is still printed
	if d.keys {
		result.KeySchema, result.KeyError = d.field(ctx, r, "key", &r.Key, schemas.KeyHeader)
	}
	result.ValueSchema, result.ValueError = d.field(ctx, r, "value", &r.Value, schemas.ValueHeader)
	return r, result
}

func (d *schemaDecoder) field(ctx context.Context, r *kgo.Record, name string, data *[]byte, headerName string) (_ *schemas.Schema, reason string) {
	var header []byte
	for _, h := range r.Headers {
		if h.Key == headerName {
			header = h.Value
		}
	}
	switch decoded, err := d.registry.Decode(ctx, *data, header); {
	case err != nil:
		d.warn(r, name, err.Error())
		return nil, err.Error()
	case decoded != nil:
		*data = decoded.JSON
		return &decoded.Schema, ""
	}
	return nil, ""
}

func (d *schemaDecoder) warn(r *kgo.Record, name, reason string) {
	if d.warned[reason] || len(d.warned) == maxDecodeWarnings {
		return
	}
	d.warned[reason] = true
	fmt.Fprintf(d.notes, "kafka-gateway: warning: %s/%d offset %d: the %s is printed undecoded: %s (reported once)\n",
		Printable(r.Topic), r.Partition, r.Offset, name, Printable(reason))
	if len(d.warned) == maxDecodeWarnings {
		fmt.Fprintln(d.notes, "kafka-gateway: warning: further reasons are not reported; --json has the reason for each record")
	}
}
