package protobuf

import (
	"cmp"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

// valueCost is charged for each value besides its text, because a value can take several hundred
// bytes as a dynamic message.
const valueCost = 64

// sizeLimit is the most that the scanner may charge for one record, and the error beyond that.
type sizeLimit struct {
	bytes int
	err   error
}

// Validation allows more, because it builds no JSON, and its callers reserve the record's cost.
var decodingLimit, validationLimit = newSizeLimit(codec.MaxOutput), newSizeLimit(2 * codec.MaxOutput)

func newSizeLimit(bytes int) sizeLimit {
	return sizeLimit{bytes, fmt.Errorf("the record has too many values: it exceeds %d MiB, counting %d bytes for each value besides its name and content", bytes>>20, valueCost)}
}

// protobufScanner checks the encoded messages of one record against the limits, before the library allocates them. The
// library has no limit on size, and none on the nesting of Any. The scanner "charges" an estimated size for each value,
// and fails when the total exceeds the limit. cost.go has examples.
type protobufScanner struct {
	types protobufTypes
	limit sizeLimit
	total int
	// estimating is set by Codec.Cost. The scanner then leaves the data unchanged, and charges the worst case for the
	// content of an Any.
	estimating bool
	// longest has the length of the longest name of each enum.
	longest map[protoreflect.FullName]int
	// replaced names the first string field that was not UTF-8. The scanner overwrites the invalid bytes with "?", so
	// that the library still reads the other fields.
	replaced protoreflect.FullName
}

func newScanner(types protobufTypes, limit sizeLimit) protobufScanner {
	return protobufScanner{types: types, limit: limit, longest: map[protoreflect.FullName]int{}}
}

func (r *protobufScanner) add(cost int) error {
	r.total += cost
	if r.total > r.limit.bytes {
		return r.limit.err
	}
	return nil
}

// message charges for an encoded message.
func (r *protobufScanner) message(m protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth > codec.MaxDepth {
		return codec.ErrTooDeep
	}
	for len(data) > 0 {
		number, kind, tagSize := protowire.ConsumeTag(data)
		if tagSize < 0 {
			return protowire.ParseError(tagSize)
		}
		size := protowire.ConsumeFieldValue(number, kind, data[tagSize:])
		if size < 0 {
			return protowire.ParseError(size)
		}
		value := data[tagSize : tagSize+size]
		data = data[tagSize+size:]
		switch kind {
		case protowire.BytesType:
			value, _ = protowire.ConsumeBytes(value)
		case protowire.StartGroupType:
			value, _ = protowire.ConsumeGroup(number, value)
		default:
			value = nil
		}
		if err := r.field(m, number, value, depth); err != nil {
			return err
		}
	}
	return nil
}

// field charges one occurrence of a field. value is nil for a number.
func (r *protobufScanner) field(m protoreflect.MessageDescriptor, number protowire.Number, value []byte, depth int) error {
	f := m.Fields().ByNumber(number)
	if f == nil {
		extension, err := r.types.FindExtensionByNumber(m.FullName(), number)
		if err != nil { // an unknown field is copied, and not shown
			return r.add(len(value))
		}
		f = extension.TypeDescriptor()
	}
	each := valueCost
	if f.Enum() != nil {
		each += r.longestName(f.Enum())
	}
	if err := r.add(each + len(f.TextName())); err != nil {
		return err
	}
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return r.message(f.Message(), value, depth+1)
	case protoreflect.StringKind, protoreflect.BytesKind:
		if r.estimating && f.FullName() == "google.protobuf.Any.value" {
			return r.add(len(value) * chargePerByte)
		}
		if !r.estimating && f.Kind() == protoreflect.StringKind && !utf8.Valid(value) {
			r.replace(f, value)
		}
		return r.add(len(value))
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return r.add(len(value) * valueCost / 16)
	case protoreflect.EnumKind:
		return r.add(each * min(len(value), r.limit.bytes/each+1))
	}
	return r.add(len(value) * valueCost / 4) // packed numbers, each of at least one byte
}

func (r *protobufScanner) replace(f protoreflect.FieldDescriptor, text []byte) {
	r.replaced = cmp.Or(r.replaced, f.FullName())
	for len(text) > 0 {
		char, size := utf8.DecodeRune(text)
		if char == utf8.RuneError && size == 1 {
			text[0] = '?'
		}
		text = text[size:]
	}
}

func (r *protobufScanner) longestName(e protoreflect.EnumDescriptor) int {
	longest, known := r.longest[e.FullName()]
	if !known {
		for i := range e.Values().Len() {
			longest = max(longest, len(e.Values().Get(i).Name()))
		}
		r.longest[e.FullName()] = longest
	}
	return longest
}
