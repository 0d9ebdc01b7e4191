package schemas

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// valueCost is charged for each value besides its text. It limits a record to about 130,000
// values, each of which can take several hundred bytes as a dynamic message.
const valueCost = 64

// protobufReader unmarshals one record within the limits. The library has no limit on size, and
// none on the nesting of Any.
type protobufReader struct {
	types *dynamicpb.Types
	total int
	// longest has the length of the longest name of each enum.
	longest map[protoreflect.FullName]int
}

// unmarshal charges for a message before it allocates it.
func (r *protobufReader) unmarshal(descriptor protoreflect.MessageDescriptor, data []byte, depth int) (proto.Message, error) {
	if err := r.message(descriptor, data, depth); err != nil {
		return nil, err
	}
	m := dynamicpb.NewMessage(descriptor)
	if err := (proto.UnmarshalOptions{AllowPartial: true, Resolver: r.types}).Unmarshal(data, m); err != nil {
		return nil, err
	}
	return m, r.contents(m, depth)
}

// contents charges for what is packed in each Any, which the conversion to JSON unmarshals.
func (r *protobufReader) contents(m protoreflect.Message, depth int) (err error) {
	if fields := m.Descriptor().Fields(); m.Descriptor().FullName() == "google.protobuf.Any" && fields.ByNumber(1) != nil && fields.ByNumber(2) != nil {
		data, _ := m.Get(fields.ByNumber(2)).Interface().([]byte)
		if packed, unknown := r.types.FindMessageByURL(m.Get(fields.ByNumber(1)).String()); unknown == nil { // else the conversion fails
			_, err = r.unmarshal(packed.Descriptor(), data, depth+1)
		}
		return err
	}
	var visit func(protoreflect.Value) bool
	visit = func(value protoreflect.Value) bool {
		switch v := value.Interface().(type) {
		case protoreflect.Message:
			err = r.contents(v, depth+1)
		case protoreflect.Map:
			v.Range(func(_ protoreflect.MapKey, value protoreflect.Value) bool { return visit(value) })
		case protoreflect.List:
			for i := 0; i < v.Len() && err == nil; i++ {
				visit(v.Get(i))
			}
		}
		return err == nil
	}
	m.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		return f.Message() == nil || visit(value)
	})
	return err
}

func (r *protobufReader) add(cost int) error {
	if r.total += cost; r.total > maxOutput {
		return errTooLarge
	}
	return nil
}

// message charges for an encoded message.
func (r *protobufReader) message(m protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth > maxDepth {
		return errTooDeep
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
func (r *protobufReader) field(m protoreflect.MessageDescriptor, number protowire.Number, value []byte, depth int) error {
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
		return r.add(len(value))
	case protoreflect.EnumKind:
		return r.add(each * min(len(value), maxOutput/each+1))
	}
	return r.add(len(value) * valueCost / 4) // packed numbers, each of at least one byte
}

func (r *protobufReader) longestName(e protoreflect.EnumDescriptor) int {
	longest, known := r.longest[e.FullName()]
	if !known {
		for i := range e.Values().Len() {
			longest = max(longest, len(e.Values().Get(i).Name()))
		}
		r.longest[e.FullName()] = longest
	}
	return longest
}
