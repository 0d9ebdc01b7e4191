package protobuf

import (
	"bytes"
	"cmp"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

// protobufRecord is an unmarshaled record that is ready to be printed as JSON. protojson refuses a whole record if one
// part has no JSON form, such as a Timestamp out of range. So such parts are removed, and described in unprintable.
type protobufRecord struct {
	scanner protobufScanner
	message *dynamicpb.Message
	err     error // the message is unusable
	// These describe the first field that contradicts the schema, the first that has no JSON
	// form, and the first that the schema does not have.
	invalid, unprintable, unknown error
}

func readProtobuf(scanner protobufScanner, descriptor protoreflect.MessageDescriptor, data []byte) *protobufRecord {
	r := &protobufRecord{scanner: scanner, message: dynamicpb.NewMessage(descriptor)}
	r.err = r.unmarshal(r.message, data, 0)
	if r.err == nil && !r.keep(r.message, descriptor, 0) {
		r.err = cmp.Or(r.err, r.unprintable)
	}
	if r.scanner.replaced != "" {
		r.invalid = codec.NotUTF8(string(r.scanner.replaced))
	}
	return r
}

// fits reports whether the record matches its message exactly, without invalid or unknown fields.
func (r *protobufRecord) fits() bool { return cmp.Or(r.err, r.invalid, r.unknown) == nil }

func (r *protobufRecord) unmarshal(m *dynamicpb.Message, data []byte, depth int) error {
	data = bytes.Clone(data) // the scanner may change it
	if err := r.scanner.message(m.Descriptor(), data, depth); err != nil {
		return err
	}
	return proto.UnmarshalOptions{AllowPartial: true, Resolver: r.scanner.types}.Unmarshal(data, m)
}

// keep removes from m the parts that cannot be printed. It returns false if m as a whole cannot be, and the caller must
// then remove m. field names m in errors.
func (r *protobufRecord) keep(m protoreflect.Message, field protoreflect.Descriptor, depth int) bool {
	r.noteUnknown(m)
	switch m.Descriptor().FullName() {
	case "google.protobuf.Any":
		return r.keepAny(m, field, depth)
	// A Value that holds a struct or a list is searched like any message. Any other is checked as a whole.
	case "google.protobuf.Value":
		if kind := m.WhichOneof(m.Descriptor().Oneofs().Get(0)); kind != nil && kind.Message() != nil {
			break
		}
		fallthrough
	case "google.protobuf.Timestamp", "google.protobuf.Duration", "google.protobuf.FieldMask":
		_, err := protojson.Marshal(m.Interface())
		if err != nil && r.unprintable == nil {
			r.unprintable = fmt.Errorf("%s is left out: it is a %s that has no JSON form", field.FullName(), m.Descriptor().Name())
		}
		return err == nil
	}
	for f, value := range m.Range {
		switch {
		case r.err != nil:
		case f.IsMap() && f.MapValue().Message() != nil:
			for key, element := range value.Map().Range {
				if !r.keep(element.Message(), f, depth+1) {
					value.Map().Clear(key)
				}
			}
		case f.IsMap(), f.Message() == nil:
		case f.IsList():
			list, kept := value.List(), 0
			for i := range list.Len() {
				if r.keep(list.Get(i).Message(), f, depth+1) {
					list.Set(kept, list.Get(i))
					kept++
				}
			}
			list.Truncate(kept)
		case !r.keep(value.Message(), f, depth+1):
			m.Clear(f)
		}
	}
	return true
}

// noteUnknown examines the fields that the library could not read. If the schema has a field with that number, the
// value has the wrong wire type, and the record is invalid. Otherwise the field is merely unknown.
func (r *protobufRecord) noteUnknown(m protoreflect.Message) {
	for data := m.GetUnknown(); len(data) > 0 && r.invalid == nil; {
		number, _, size := protowire.ConsumeField(data) // it has been parsed before
		if f := m.Descriptor().Fields().ByNumber(number); f != nil {
			r.invalid = fmt.Errorf("%s is not encoded as %v", f.FullName(), f.Kind())
		} else if r.unknown == nil {
			r.unknown = fmt.Errorf("field %d is left out: %s does not define it", number, m.Descriptor().FullName())
		}
		data = data[size:]
	}
}

// keepAny is keep for an Any. It unpacks the content, applies keep to it, and packs it again. Content of an unknown
// type is wrapped in a BytesValue, which is how opaqueTypes has it printed.
func (r *protobufRecord) keepAny(m protoreflect.Message, field protoreflect.Descriptor, depth int) bool {
	fields := m.Descriptor().Fields()
	url, data := m.Get(fields.ByNumber(1)).String(), m.Get(fields.ByNumber(2)).Bytes()
	var content proto.Message = wrapperspb.Bytes(data)
	switch packed, err := r.scanner.types.FindMessageByURL(url); {
	case r.err != nil, url == "" && len(data) == 0:
		return true
	case err != nil:
		r.unprintable = cmp.Or(r.unprintable, fmt.Errorf("%s is not decoded: the schema does not define %.100q", field.FullName(), url))
	default:
		known := dynamicpb.NewMessage(packed.Descriptor())
		if err := r.unmarshal(known, data, depth+1); err == codec.ErrTooDeep || err == r.scanner.limit.err {
			r.err = err
			return false
		} else if err != nil {
			r.invalid = cmp.Or(r.invalid, fmt.Errorf("%s does not hold a valid %s", field.FullName(), packed.Descriptor().FullName()))
			return false
		}
		content = known
		if !r.keep(known, field, depth+1) {
			return false
		}
	}
	data, err := proto.MarshalOptions{AllowPartial: true}.Marshal(content)
	m.Set(fields.ByNumber(2), protoreflect.ValueOfBytes(data))
	return err == nil && url != ""
}

// opaqueTypes makes protojson print an Any of an unknown type as {"@type":URL,"value":BASE64}.
type opaqueTypes struct{ protobufTypes }

func (t opaqueTypes) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	if found, err := t.protobufTypes.FindMessageByURL(url); err == nil {
		return found, nil
	}
	return new(wrapperspb.BytesValue).ProtoReflect().Type(), nil
}
