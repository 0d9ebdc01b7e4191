package protobuf

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// protobufMeaning identifies a file by its descriptor, as generated code has it. The order of declarations does not
// count, with three exceptions:
//
//   - The order of messages, because records name their message by its position.
//   - An enum's first value, because it is the default.
//   - The order of an enum's names for one number, because the first is printed.
func protobufMeaning(file *descriptorpb.FileDescriptorProto) syntax.Digest {
	file = withoutCompilerDetails(file)
	interpretOptimizeFor(file.Options)
	sortImports(file)
	sortByName(file.EnumType)
	sortByName(file.Extension)
	sortByName(file.Service)
	for _, service := range file.Service {
		sortByName(service.Method)
	}
	eachElement(file, normalizeMessage)
	eachElement(file, normalizeEnum)
	eachElement(file, func(_ protoreflect.FullName, f *descriptorpb.FieldDescriptorProto) {
		// Drop the option packed if it only repeats the default, which is false in proto2 and true otherwise.
		if f.Options != nil && f.Options.GetPacked() == (file.GetSyntax() != "") {
			f.Options.Packed = nil
		}
	})
	normalizeOptions(file.ProtoReflect())
	return descriptorDigest(file)
}

// descriptorContent identifies a file by all that its descriptor keeps of the source code.
func descriptorContent(file *descriptorpb.FileDescriptorProto) syntax.Digest {
	return descriptorDigest(withoutCompilerDetails(file))
}

// withoutCompilerDetails returns a copy without the differences between compilers of one source file.
func withoutCompilerDetails(file *descriptorpb.FileDescriptorProto) *descriptorpb.FileDescriptorProto {
	file = proto.CloneOf(file)
	if file.GetSyntax() == "proto2" {
		file.Syntax = nil
	}
	file.Package = new(file.GetPackage())
	eachElement(file, func(_ protoreflect.FullName, m *descriptorpb.MethodDescriptorProto) {
		m.ClientStreaming, m.ServerStreaming = new(m.GetClientStreaming()), new(m.GetServerStreaming())
		if proto.Size(m.Options) == 0 {
			m.Options = nil
		}
	})
	eachElement(file, dropFieldDetails)
	return file
}

func descriptorDigest(file *descriptorpb.FileDescriptorProto) syntax.Digest {
	data, err := proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(file)
	if err != nil {
		return syntax.Digest{}
	}
	return sha256.Sum256(data)
}

func sortByName[T interface{ GetName() string }](elements []T) {
	slices.SortStableFunc(elements, func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) })
}

// sortImports sorts the imports. Public imports are recorded by their index, so it first moves that fact into each
// name.
func sortImports(file *descriptorpb.FileDescriptorProto) {
	public := map[int]bool{}
	for _, i := range file.PublicDependency {
		public[int(i)] = true
	}
	for i := range file.Dependency {
		file.Dependency[i] += " " + strconv.FormatBool(public[i])
	}
	slices.Sort(file.Dependency)
	file.PublicDependency, file.WeakDependency = nil, nil
}

func normalizeMessage(_ protoreflect.FullName, m *descriptorpb.DescriptorProto) {
	sortByName(m.Field)
	sortByName(m.EnumType)
	sortByName(m.Extension)
	sortOneofs(m)
	sortMapEntries(m.NestedType)
	slices.Sort(m.ReservedName)
	slices.SortFunc(m.ExtensionRange, byStart)
	m.ReservedRange = joinRanges(m.ReservedRange, func(a, b *descriptorpb.DescriptorProto_ReservedRange) bool {
		adjacent := a.GetEnd() == b.GetStart()
		if adjacent {
			a.End = b.End
		}
		return adjacent
	})
}

// sortOneofs orders the oneofs by their first fields. It drops the oneofs that compilers add for optional fields.
func sortOneofs(m *descriptorpb.DescriptorProto) {
	declared, moved := m.OneofDecl, map[int32]*int32{}
	m.OneofDecl = nil
	var next int32
	for _, f := range m.Field {
		i := f.GetOneofIndex()
		if f.OneofIndex == nil || i < 0 || int(i) >= len(declared) {
			continue
		}
		if moved[i] == nil && !f.GetProto3Optional() {
			m.OneofDecl = append(m.OneofDecl, declared[i])
			moved[i] = new(next)
			next++
		}
		f.OneofIndex = moved[i]
	}
}

func isMapEntry(m *descriptorpb.DescriptorProto) bool { return m.GetOptions().GetMapEntry() }

// sortMapEntries sorts the entries of maps by name, and leaves the other messages at their positions.
func sortMapEntries(nested []*descriptorpb.DescriptorProto) {
	entries := mapEntries(nested)
	sortByName(entries)
	for i, m := range nested {
		if isMapEntry(m) {
			nested[i], entries = entries[0], entries[1:]
		}
	}
}

func mapEntries(nested []*descriptorpb.DescriptorProto) []*descriptorpb.DescriptorProto {
	return slices.DeleteFunc(slices.Clone(nested), func(m *descriptorpb.DescriptorProto) bool { return !isMapEntry(m) })
}

func normalizeEnum(_ protoreflect.FullName, e *descriptorpb.EnumDescriptorProto) {
	if len(e.Value) > 0 {
		slices.SortStableFunc(e.Value[1:], func(a, b *descriptorpb.EnumValueDescriptorProto) int {
			return cmp.Compare(a.GetNumber(), b.GetNumber())
		})
	}
	slices.Sort(e.ReservedName)
	e.ReservedRange = joinRanges(e.ReservedRange, func(a, b *descriptorpb.EnumDescriptorProto_EnumReservedRange) bool {
		adjacent := a.GetEnd()+1 == b.GetStart() // an enum's range includes its end
		if adjacent {
			a.End = b.End
		}
		return adjacent
	})
}

type numberRange interface{ GetStart() int32 }

func byStart[T numberRange](a, b T) int { return cmp.Compare(a.GetStart(), b.GetStart()) }

// joinRanges sorts ranges, and merges adjacent ones. extend(a, b) adds b to a if they are adjacent, and reports that.
func joinRanges[T numberRange](ranges []T, extend func(a, b T) bool) (joined []T) {
	slices.SortFunc(ranges, byStart)
	for _, r := range ranges {
		if joined == nil || !extend(joined[len(joined)-1], r) {
			joined = append(joined, r)
		}
	}
	return joined
}

// floatBits has the types whose defaults compilers print differently.
var floatBits = map[descriptorpb.FieldDescriptorProto_Type]int{descriptorpb.FieldDescriptorProto_TYPE_FLOAT: 32, descriptorpb.FieldDescriptorProto_TYPE_DOUBLE: 64}

// dropFieldDetails normalizes the parts of a field's descriptor in which compilers differ.
func dropFieldDetails(_ protoreflect.FullName, f *descriptorpb.FieldDescriptorProto) {
	f.Label = new(f.GetLabel())
	f.Proto3Optional = new(f.GetProto3Optional() && f.Extendee == nil)
	if f.GetJsonName() == camelCase(f.GetName()) {
		f.JsonName = nil
	}
	if proto.Size(f.Options) == 0 {
		f.Options = nil
	}
	if bits := floatBits[f.GetType()]; bits != 0 {
		if value, err := strconv.ParseFloat(f.GetDefaultValue(), bits); err == nil {
			f.DefaultValue = new(strconv.FormatFloat(value, 'g', -1, bits))
		}
	}
}

// normalizeOptions visits all of a descriptor. It removes empty sets of options, and the options
// that protoc leaves out of generated code.
func normalizeOptions(m protoreflect.Message) {
	if options, ok := m.Interface().(interface {
		GetUninterpretedOption() []*descriptorpb.UninterpretedOption
	}); ok {
		normalizeUndefined(options.GetUninterpretedOption())
	}
	m.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		declared, _ := f.Options().(*descriptorpb.FieldOptions)
		switch {
		case declared.GetRetention() == descriptorpb.FieldOptions_RETENTION_SOURCE:
			m.Clear(f)
		case f.Message() == nil || f.IsMap():
		case f.IsList():
			for i := range value.List().Len() {
				normalizeOptions(value.List().Get(i).Message())
			}
		default:
			normalizeOptions(value.Message())
			if f.Name() == "options" && f.ParentFile().Package() == "google.protobuf" && proto.Size(value.Message().Interface()) == 0 {
				m.Clear(f)
			}
		}
		return true
	})
}

// normalizeUndefined sorts options that have no definition, and drops their optional punctuation.
func normalizeUndefined(options []*descriptorpb.UninterpretedOption) {
	slices.SortStableFunc(options, func(a, b *descriptorpb.UninterpretedOption) int {
		return slices.CompareFunc(a.Name, b.Name, func(a, b *descriptorpb.UninterpretedOption_NamePart) int {
			return strings.Compare(a.GetNamePart(), b.GetNamePart())
		})
	})
	for _, option := range options {
		var tokens []string
		l := syntax.Lexer{Rest: option.GetAggregateValue()}
		for token := l.Next(); token != ""; token = l.Next() {
			if token != "," && token != ";" && token != ":" {
				tokens = append(tokens, token)
			}
		}
		option.AggregateValue = new(strings.Join(tokens, " "))
	}
}
