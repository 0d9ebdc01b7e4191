package protobuf

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// rootFile names the schema itself, which has no name in the registry.
const rootFile = "(schema)"

// maxTokens limits the tokens of a file. 2 MiB of ordinary source code have fewer.
const maxTokens = 500_000

// NewCodec returns the codec of a schema. It parses and links the files without a compiler's full checks. Registries
// accept and return what protoc refuses, such as undefined options and explicit map entries, and none of that changes
// the encoding.
func NewCodec(text string, references []syntax.Reference) (_ codec.Codec, err error) {
	defer restoreError(&err)
	l := newProtobufLoader(text, references)
	if err := l.load(rootFile); err != nil && len(l.missing) > 0 {
		return nil, fmt.Errorf("the schema has no reference for the import %s: %w", strings.Join(l.missing, ", "), err)
	} else if err != nil {
		return nil, err
	}
	file, err := l.files.FindFileByPath(rootFile)
	return Codec{file, protobufTypes{dynamicpb.NewTypes(l.files)}, l.hidesEntries, l.mayRequire, l.size + 2*l.names}, err
}

// protobufLoader parses a schema and the files that it imports, and links them into files.
type protobufLoader struct {
	sources []syntax.Reference
	files   *protoregistry.Files
	// started has the files whose loading has begun, so that each is loaded once, even in a cycle of imports.
	started map[string]bool
	// kinds has the messages and enums by their absolute names.
	kinds map[string]descriptorpb.FieldDescriptorProto_Type
	// missing are imports without a source. They matter only if a type comes from them.
	missing      []string
	hidesEntries bool // see Codec
	mayRequire   bool // see Codec
	// lenient goes on after an invalid import.
	lenient bool
	// names is the sum of the full names in the files, and size estimates the rest of their memory.
	names, size int
}

// newProtobufLoader returns a loader whose first source is the schema itself. Of sources with one name, the first
// counts, so a reference overrides a built-in file.
func newProtobufLoader(text string, references []syntax.Reference, builtIn ...syntax.Reference) *protobufLoader {
	return &protobufLoader{
		sources: slices.Concat([]syntax.Reference{{Name: rootFile, Text: text}}, references, confluentProtos, builtIn),
		files:   new(protoregistry.Files), started: map[string]bool{}, kinds: map[string]descriptorpb.FieldDescriptorProto_Type{},
	}
}

// load parses and links a file, after the files that it imports. An import without a source becomes an empty file.
func (l *protobufLoader) load(name string) (err error) {
	if l.started[name] {
		return nil
	}
	l.started[name] = true
	file := googleProto(name)
	if i := slices.IndexFunc(l.sources, func(s syntax.Reference) bool { return s.Name == name }); i >= 0 {
		if file, err = l.parse(l.sources[i]); err != nil {
			return err
		}
	} else if file == nil {
		file = new(descriptorpb.FileDescriptorProto)
		l.missing = append(l.missing, name)
	}
	if err := l.count(file); err != nil {
		return err
	}
	l.mayRequire = l.mayRequire || file.GetSyntax() != "proto3"
	file.Name = &name
	file.Service, file.SourceCodeInfo = nil, nil
	for _, imported := range file.GetDependency() {
		if err := l.load(imported); err != nil && !l.lenient {
			return err
		}
	}
	eachElement(file, func(name protoreflect.FullName, _ *descriptorpb.EnumDescriptorProto) {
		l.kinds["."+string(name)] = descriptorpb.FieldDescriptorProto_TYPE_ENUM
	})
	eachElement(file, func(name protoreflect.FullName, m *descriptorpb.DescriptorProto) {
		l.kinds["."+string(name)] = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE
		preferFieldNames(m)
	})
	eachElement(file, l.resolve)
	linked, err := protodesc.NewFile(file, l.files)
	if err != nil {
		return err
	}
	return l.files.RegisterFile(linked)
}

// count adds a file to the estimates of memory. It fails if the full names would take too much, and must be called
// before the file is linked.
func (l *protobufLoader) count(file *descriptorpb.FileDescriptorProto) error {
	l.size += 4 * proto.Size(file)
	return walk.DescriptorProtos(file, func(name protoreflect.FullName, _ proto.Message) error {
		l.size += elementBytes
		l.names += len(name)
		if l.names > syntax.MaxFullNamesBytes {
			return syntax.ErrLongNames
		}
		return nil
	})
}

// parse accepts both forms of a schema: text, and a descriptor in base64, which is what some
// serializers register.
func (l *protobufLoader) parse(s syntax.Reference) (*descriptorpb.FileDescriptorProto, error) {
	if file := DecodeDescriptor(s.Text); file != nil {
		rename(file.ProtoReflect(), escape)
		return file, nil
	}
	parsed, err := parseProtobufSource(s)
	if err != nil {
		return nil, err
	}
	// Find out whether the text has map<K, V> fields. The parser marks the entries that it generates for those as map
	// entries. An entry that the text writes out as a message gets that mark only when the options are interpreted, so
	// this has to come first.
	eachElement(parsed.FileDescriptorProto(), func(_ protoreflect.FullName, m *descriptorpb.DescriptorProto) {
		l.hidesEntries = l.hidesEntries || s.Name == rootFile && m.GetOptions().GetMapEntry()
	})
	_, err = options.InterpretUnlinkedOptions(parsed)
	return parsed.FileDescriptorProto(), err
}

// DecodeDescriptor returns nil unless the text is a descriptor in base64.
func DecodeDescriptor(text string) *descriptorpb.FileDescriptorProto {
	file := new(descriptorpb.FileDescriptorProto)
	if data, err := base64.StdEncoding.DecodeString(text); err != nil || proto.Unmarshal(data, file) != nil {
		return nil
	}
	return file
}

// parseProtobufSource parses source code. If that fails, it tries again with the package names escaped (see
// packages.go).
func parseProtobufSource(s syntax.Reference) (parser.Result, error) {
	if err := syntax.CheckTokens(s.Text, maxTokens); err != nil {
		return nil, err
	}
	tree, err := parser.Parse(s.Name, strings.NewReader(s.Text), reporter.NewHandler(nil))
	if err != nil {
		if escaped := escapeSource(s.Text); escaped != s.Text {
			tree, err = parser.Parse(s.Name, strings.NewReader(escaped), reporter.NewHandler(nil))
		}
	}
	if err != nil {
		return nil, err
	}
	return parser.ResultFromAST(tree, false, reporter.NewHandler(nil))
}

// resolve replaces a field's type name with the absolute name, searching from the innermost scope outwards. name is the
// field's full name. The library's own search would stop at a field that has the same name as the type.
func (l *protobufLoader) resolve(name protoreflect.FullName, f *descriptorpb.FieldDescriptorProto) {
	for scope := name; f.TypeName != nil && scope != ""; {
		scope = scope.Parent()
		absolute := "." + strings.TrimPrefix(string(scope)+"."+f.GetTypeName(), ".")
		if strings.HasPrefix(f.GetTypeName(), ".") {
			absolute = f.GetTypeName()
		}
		if kind, ok := l.kinds[absolute]; ok {
			f.TypeName = &absolute
			if f.Type == nil {
				f.Type = &kind
			}
			return
		}
	}
}

// preferFieldNames removes a field's JSON name if that is the name of another field. Records are printed with field
// names. When such JSON is read back, a JSON name takes precedence, so the value would go to the wrong field.
func preferFieldNames(m *descriptorpb.DescriptorProto) {
	taken := map[string]bool{}
	for _, f := range m.GetField() {
		taken[f.GetName()] = true
	}
	for _, f := range m.GetField() {
		name := f.GetJsonName()
		if f.JsonName == nil { // as in Python's descriptors
			name = camelCase(f.GetName())
		}
		if taken[name] {
			f.JsonName = f.Name
		}
	}
}

func camelCase(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words[1:] {
		if word != "" {
			words[i+1] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// eachElement visits the elements of one type in a file.
func eachElement[T proto.Message](file *descriptorpb.FileDescriptorProto, visit func(protoreflect.FullName, T)) {
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, element proto.Message) error { // the callback returns no error
		if typed, ok := element.(T); ok {
			visit(name, typed)
		}
		return nil
	})
}
