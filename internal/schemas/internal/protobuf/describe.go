package protobuf

import (
	"errors"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// File is a file as protoc describes it, with full names and the values of custom options.
type File struct {
	Descriptor *descriptorpb.FileDescriptorProto
	// relativeNames is set if the text names a field's type without a leading dot.
	relativeNames bool
}

// Describe fails only for a syntax error, or at a limit. What cannot be resolved stays as it is written.
func Describe(text string, references []syntax.Reference) (d File, err error) {
	defer restoreError(&err)
	if err := syntax.CheckNesting(text); err != nil {
		return d, err
	}
	l := newProtobufLoader(text, references, confluentOptions)
	l.lenient = true
	file, err := l.parse(l.sources[0])
	if err == nil {
		err = checkNameLengths(file)
	}
	if err != nil {
		return d, err
	}
	if err := l.load(rootFile); errors.Is(err, syntax.ErrLongNames) { // the types of an invalid file are known too
		return d, err
	}
	eachElement(file, func(name protoreflect.FullName, f *descriptorpb.FieldDescriptorProto) {
		d.relativeNames = d.relativeNames || f.TypeName != nil && !strings.HasPrefix(f.GetTypeName(), ".")
		l.resolve(name, f)
		f.Extendee = l.absolute(name, f.Extendee)
	})
	eachElement(file, func(name protoreflect.FullName, m *descriptorpb.MethodDescriptorProto) {
		m.InputType, m.OutputType = l.absolute(name, m.InputType), l.absolute(name, m.OutputType)
	})
	if compiled, err := l.compile(l.sources[0]); err == nil {
		file = compiled
	}
	file.Name, file.SourceCodeInfo = new("default"), nil
	rename(file.ProtoReflect(), restore)

	// A descriptor has custom options as unknown fields, which compilers order and split differently.
	data, err := proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(file)
	if err != nil {
		return d, err
	}
	d.Descriptor = new(descriptorpb.FileDescriptorProto)
	return d, proto.UnmarshalOptions{AllowPartial: true, Resolver: dynamicpb.NewTypes(l.files)}.Unmarshal(data, d.Descriptor)
}

// Meaning identifies the file regardless of how it is written.
func (file File) Meaning() syntax.Digest { return protobufMeaning(file.Descriptor) }

// Content identifies what the file's source code and its descriptor have in common.
func (file File) Content() syntax.Digest { return descriptorContent(file.Descriptor) }

// absolute returns the full name of a type that an element uses, if it is known.
func (l *protobufLoader) absolute(element protoreflect.FullName, typeName *string) *string {
	use := &descriptorpb.FieldDescriptorProto{TypeName: typeName}
	l.resolve(element, use)
	return use.TypeName
}

// compile links source code with the loaded files, which is the only way to evaluate custom options.
func (l *protobufLoader) compile(s syntax.Reference) (*descriptorpb.FileDescriptorProto, error) {
	parsed, err := parseProtobufSource(s)
	if err != nil {
		return nil, err
	}
	var imports linker.Files
	for _, name := range parsed.FileDescriptorProto().GetDependency() {
		loaded, err := l.files.FindFileByPath(name)
		if err != nil {
			return nil, err
		}
		imported, err := linker.NewFileRecursive(loaded)
		if err != nil {
			return nil, err
		}
		imports = append(imports, imported)
	}
	linked, err := linker.Link(parsed, imports, nil, reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	_, err = options.InterpretOptionsLenient(linked)
	return linked.FileDescriptorProto(), err
}
