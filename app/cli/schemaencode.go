package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/schemas"
)

// schemaEncoder serializes the JSON keys and values that the "produce" command reads, with schemas
// from a schema registry.
type schemaEncoder struct {
	registry   registryFlags
	key, value fieldEncoder
}

// fieldEncoder is the part of a schemaEncoder for keys, or for values.
type fieldEncoder struct {
	name, header     string // "key" or "value", and the record header that can identify its schema
	subject, message string // the registry subject, and the name of the Protobuf message type
	version          int
	encoder          *schemas.Encoder // nil: the field is not converted
}

func (e *schemaEncoder) addFlags(f *pflag.FlagSet) {
	e.registry.addFlags(f, "`URL` of a schema registry, or builtin; values are read as JSON and encoded with --value-subject")
	e.key = fieldEncoder{name: "key", header: schemas.KeyHeader}
	e.value = fieldEncoder{name: "value", header: schemas.ValueHeader}
	f.StringVar(&e.key.subject, "key-subject", "", "registry `subject` with the schema of keys (default: keys are not encoded)")
	f.StringVar(&e.value.subject, "value-subject", "", "registry `subject` with the schema of values, or '' for none (default: TOPIC-value)")
	for _, field := range []*fieldEncoder{&e.key, &e.value} {
		f.IntVar(&field.version, field.name+"-version", 0, "version of --"+field.name+"-subject (default: the latest)")
		f.StringVar(&field.message, field.name+"-message", "", "Protobuf `message` of "+field.name+"s (default: the one that the input names, or the schema's first)")
	}
}

// load fetches the schemas. The registry is not needed afterwards.
func (e *schemaEncoder) load(ctx context.Context, flags *pflag.FlagSet, topic string, o *options) error {
	named := flags.Changed("registry")
	if e.registry == (registryFlags{}) && !named && e.key.subject+e.value.subject != "" {
		e.registry.URL = builtinRegistry
	}
	registry, closeRegistry, err := e.registry.open(ctx, o)
	if err != nil {
		return err
	}
	defer closeRegistry()
	if registry != nil && !flags.Changed("value-subject") {
		e.value.subject = topic + "-value"
		if !named { // a profile's registry is for all topics, also those without a schema
			if _, err := registry.Version(ctx, e.value.subject, schemas.Latest, false); errors.Is(err, schemas.ErrNotFound) {
				e.value.subject = ""
			}
		}
	}
	if err := e.key.load(ctx, registry); err != nil {
		return err
	}
	return e.value.load(ctx, registry)
}

func (f *fieldEncoder) load(ctx context.Context, registry *schemas.Registry) (err error) {
	switch {
	case f.subject == "" && f.version == 0 && f.message == "":
		return nil
	case registry == nil:
		return UsageError{errors.New("a subject, version or message needs --registry")}
	case f.subject == "":
		return UsageError{fmt.Errorf("--%s-version and --%[1]s-message need --%[1]s-subject", f.name)}
	case f.version < 0:
		return UsageError{fmt.Errorf("--%s-version must be at least 1", f.name)}
	case f.version == 0:
		f.version = schemas.Latest
	}
	if f.encoder, err = registry.Encoder(ctx, f.subject, f.version, f.message); err != nil {
		return fmt.Errorf("--%s-subject %s: %w", f.name, f.subject, err)
	}
	return nil
}

// warnOfAmbiguity warns of each schema that libraries encode differently.
func (e *schemaEncoder) warnOfAmbiguity(notes io.Writer) {
	for _, f := range []*fieldEncoder{&e.key, &e.value} {
		if f.encoder != nil {
			warnOfSubject(notes, f.subject, f.encoder.Warning())
		}
	}
}

func (e *schemaEncoder) encode(r *inputRecord, input *inputCheck) error {
	if err := e.key.encode(&r.Record, &r.Key, r.keyDecodeInfo); err != nil {
		return err
	}
	if err := e.value.encode(&r.Record, &r.Value, r.valueDecodeInfo); err != nil {
		return err
	}
	e.key.warnOfOtherSchema(r, r.keyDecodeInfo.schema, input)
	e.value.warnOfOtherSchema(r, r.valueDecodeInfo.schema, input)
	return nil
}

// warnOfOtherSchema warns if the field was decoded with another schema than it has been encoded with.
// The same JSON can then mean something else, as when a timestamp has changed its unit. That is no
// error, because a copy may be meant to convert the records, or go to a registry with other IDs.
func (f *fieldEncoder) warnOfOtherSchema(r *inputRecord, source *schemas.Schema, input *inputCheck) {
	if f.encoder == nil || source == nil || !f.encoder.Replaces(*source) {
		return
	}
	input.warn(r, f.name+" schema", fmt.Sprintf("has a %s that was decoded with %v, and is encoded with schema %d, which can change its meaning; "+
		"choose a version with --%[1]s-version, or %[4]s", f.name, source, f.encoder.ID(), copyRaw))
}

// copyRaw is the advice for copying records without decoding them. It names an empty --registry, because a profile's
// registry would apply if the flag were left out.
const copyRaw = "copy the bytes by giving consume and produce --registry ''"

// encode replaces the JSON in data, which is the record's key or value, with its serialized form. A
// null stays null. If the input came from "consume --json", info tells how that command
// decoded the field. encode returns an error if the result would not be a faithful copy of the
// original record. That is so if decoding was incomplete or failed, or if the field was decoded and
// no schema is given to encode it again.
func (f *fieldEncoder) encode(r *kgo.Record, data *[]byte, info decodeInfo) (err error) {
	switch {
	case info.warning != "":
		return fmt.Errorf("the %s was decoded with a warning (%s); %s, or remove %[1]s_warning to accept that", f.name, info.warning, copyRaw)
	// The input may come from kcat, which prints null for a field that it cannot decode.
	case info.failure != "" && (f.encoder != nil || *data == nil):
		return fmt.Errorf("the %s could not be decoded (%s); %s", f.name, info.failure, copyRaw)
	case f.encoder == nil && info.schema != nil:
		return fmt.Errorf("the %s was decoded from a schema; encode it with --registry and --%[1]s-subject, or %s", f.name, copyRaw)
	case f.encoder == nil || *data == nil:
		return nil
	}
	if *data, err = f.encoder.EncodeAs(*data, *cmp.Or(info.schema, &schemas.Schema{})); errors.Is(err, schemas.ErrOtherType) {
		return fmt.Errorf("the %s does not match subject %s: %w; remove %[1]s_schema to convert it", f.name, f.subject, err)
	} else if err != nil {
		return fmt.Errorf("the %s does not match subject %s: %w", f.name, f.subject, err)
	}
	// A copied record may have a header that identifies its old schema. Remove it, because
	// consumers would prefer it to the schema ID that now prefixes the data.
	r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == f.header })
	return nil
}
