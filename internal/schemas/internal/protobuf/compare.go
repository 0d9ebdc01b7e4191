package protobuf

import (
	"cmp"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/iggykafka/gateway/internal/schemas/internal/compat"
)

// protobufEncodings groups the types that can read each other's values, by mapping each to one representative of its
// group. A type that is missing represents itself.
var protobufEncodings = map[protoreflect.Kind]protoreflect.Kind{
	protoreflect.Uint32Kind: protoreflect.Int32Kind, protoreflect.Int64Kind: protoreflect.Int32Kind, protoreflect.Uint64Kind: protoreflect.Int32Kind,
	protoreflect.BoolKind: protoreflect.Int32Kind, protoreflect.EnumKind: protoreflect.Int32Kind,
	protoreflect.Sint64Kind: protoreflect.Sint32Kind, protoreflect.BytesKind: protoreflect.StringKind,
	protoreflect.Sfixed32Kind: protoreflect.Fixed32Kind, protoreflect.Sfixed64Kind: protoreflect.Fixed64Kind,
}

// protobufComparison applies the section "Updating A Message Type" of Protobuf's language guide.
// Fields match by number. Messages match by name, because any of them can be a record's type, and
// consumers find their class by that name. Services and options do not affect records.
type protobufComparison struct {
	*compat.Budget
	messages compat.Verdicts[[2]protoreflect.FullName]
}

// Reads returns why a consumer with this schema cannot read all data of a producer with writer, or nil.
func (d *Definition) Reads(writer *Definition, work *compat.Budget) (found *compat.Conflict) {
	r, w := d.file, writer.file
	if r.Package() != w.Package() {
		return compat.Conflictf("the package is %.100q for the reader and %.100q for the writer", restore(r.Package()), restore(w.Package()))
	}
	c, known := protobufComparison{Budget: work}, map[protoreflect.FullName]protoreflect.MessageDescriptor{}
	eachMessage(r.Messages(), func(m protoreflect.MessageDescriptor) { known[m.FullName()] = m })
	eachMessage(w.Messages(), func(m protoreflect.MessageDescriptor) {
		switch reader := known[m.FullName()]; {
		case found != nil:
		case reader == nil:
			found = compat.Conflictf("the reader lacks the message %.200s", restore(m.FullName()))
		default:
			found = c.reads(reader, m).In(restore(m.FullName()))
		}
	})
	return found
}

func (c *protobufComparison) reads(r, w protoreflect.MessageDescriptor) *compat.Conflict {
	defer c.Leave()
	if !c.Enter() {
		return compat.ErrTooComplex
	}
	return c.messages.Of([2]protoreflect.FullName{r.FullName(), w.FullName()}, func() *compat.Conflict {
		c.Spend(r.Fields().Len() + w.Fields().Len())
		for i := range r.Fields().Len() {
			f := r.Fields().Get(i)
			if found := c.readsField(f, w.Fields().ByNumber(f.Number())); found != nil {
				return found.In(string(f.Name()))
			}
		}
		for i := range w.Fields().Len() {
			f := w.Fields().Get(i)
			if found := checkKept(r, f); found != nil {
				return found.In(string(f.Name()))
			}
		}
		return checkOneofs(r, w)
	})
}

// readsField compares two fields with one number. w is nil if the writer has none.
func (c *protobufComparison) readsField(r, w protoreflect.FieldDescriptor) *compat.Conflict {
	encoding := func(f protoreflect.FieldDescriptor) protoreflect.Kind {
		return cmp.Or(protobufEncodings[f.Kind()], f.Kind())
	}
	switch {
	case r.Cardinality() == protoreflect.Required && (w == nil || w.Cardinality() != protoreflect.Required):
		return compat.Conflictf("the reader requires it, and the writer does not")
	case w == nil:
		return nil
	case encoding(r) != encoding(w):
		return compat.Conflictf("number %d is %s for the reader and %s for the writer", r.Number(), r.Kind(), w.Kind())
	case r.Message() == nil && r.IsList() != w.IsList() && encoding(r) != protoreflect.StringKind:
		return compat.Conflictf("it is repeated in only one of the schemas, and repeated numbers may be packed")
	case r.Message() == nil:
		return nil
	case r.Message().FullName() != w.Message().FullName() && !r.IsMap() && !w.IsMap():
		return compat.Conflictf("its type is %.200s for the reader and %.200s for the writer", restore(r.Message().FullName()), restore(w.Message().FullName()))
	}
	return c.reads(r.Message(), w.Message())
}

// checkKept fails if the reader's message r must have the writer's field w, and lacks it. That is so for a required
// field, and for a member of a oneof that the reader has too.
func checkKept(r protoreflect.MessageDescriptor, w protoreflect.FieldDescriptor) *compat.Conflict {
	kept := r.Fields().ByNumber(w.Number())
	if kept == nil && w.Cardinality() == protoreflect.Required {
		return compat.Conflictf("the writer requires it, and the reader lacks it")
	}
	if from := oneofOf(w); from != nil && r.Oneofs().ByName(from.Name()) != nil && (kept == nil || oneofOf(kept) == nil) {
		return compat.Conflictf("the reader's oneof %.100s lacks it, and would seem to be unset", from.Name())
	}
	return nil
}

// checkOneofs fails if the reader has two fields in one oneof that the writer can set together. The reader would keep
// only one of their values.
func checkOneofs(r, w protoreflect.MessageDescriptor) *compat.Conflict {
	for i := range r.Oneofs().Len() {
		oneof := r.Oneofs().Get(i)
		var first protoreflect.FieldDescriptor
		for j := range oneof.Fields().Len() {
			switch written := w.Fields().ByNumber(oneof.Fields().Get(j).Number()); {
			case written == nil:
			case first == nil:
				first = written
			case oneofOf(first) == nil || oneofOf(first) != oneofOf(written):
				return compat.Conflictf("the writer can set it together with %.100s, and the reader has both in the oneof %.100s", first.Name(), oneof.Name()).In(string(written.Name()))
			}
		}
	}
	return nil
}

// oneofOf returns the oneof of a field, or nil. It ignores the oneofs that compilers add for optional fields.
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if oneof := f.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		return oneof
	}
	return nil
}
