package schemas

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protobufSchema is the codec of a .proto file.
type protobufSchema struct {
	file  protoreflect.FileDescriptor
	types *dynamicpb.Types // of the file and its imports, for extensions and Any
}

// rootFile names the schema itself, which has no name in the registry.
const rootFile = "(schema)"

func newProtobuf(ctx context.Context, text string, references []source) (codec, error) {
	sources := append([]source{{rootFile, text}}, references...)
	compiler := protocompile.Compiler{MaxParallelism: 1, Resolver: protocompile.ResolverFunc(func(name string) (protocompile.SearchResult, error) {
		if i := slices.IndexFunc(sources, func(s source) bool { return s.name == name }); i >= 0 {
			return protoSource(sources[i]), nil
		}
		return builtinProto(name)
	})}
	compiled, err := compiler.Compile(ctx, rootFile)
	if err != nil {
		return nil, err
	}
	files := new(protoregistry.Files)
	return protobufSchema{compiled[0], dynamicpb.NewTypes(files)}, register(files, compiled[0])
}

// protoSource accepts both forms of a schema: text, and a descriptor in base64, which is what
// some serializers register.
func protoSource(s source) protocompile.SearchResult {
	file := new(descriptorpb.FileDescriptorProto)
	if data, err := base64.StdEncoding.DecodeString(s.text); err == nil && proto.Unmarshal(data, file) == nil {
		file.Name = &s.name
		return protocompile.SearchResult{Proto: file}
	}
	return protocompile.SearchResult{Source: strings.NewReader(s.text)}
}

func register(files *protoregistry.Files, file protoreflect.FileDescriptor) error {
	if _, err := files.FindFileByPath(file.Path()); err == nil {
		return nil
	}
	for i := range file.Imports().Len() {
		if err := register(files, file.Imports().Get(i).FileDescriptor); err != nil {
			return err
		}
	}
	return files.RegisterFile(file)
}

func (s protobufSchema) decode(payload []byte) (text []byte, name string, err error) {
	indexes, payload, err := wire.DecodeIndex(payload, maxDepth)
	if err != nil {
		return nil, "", errors.New("the message indexes are not valid")
	}
	var descriptor protoreflect.MessageDescriptor
	messages := s.file.Messages()
	for _, i := range indexes {
		if i < 0 || i >= messages.Len() {
			return nil, "", fmt.Errorf("the schema has no message with the indexes %v", indexes)
		}
		descriptor = messages.Get(i)
		messages = descriptor.Messages()
	}
	text, err = s.toJSON(descriptor, payload)
	return text, string(descriptor.FullName()), err
}

// recoverConversion turns a panic of protojson into an error. That library recognizes well-known
// types by name and assumes their fields, but a schema can define such a name differently.
func recoverConversion(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("cannot convert this schema; does it redefine a type of google.protobuf? (%.100s)", fmt.Sprint(cause))
	}
}

func (s protobufSchema) toJSON(descriptor protoreflect.MessageDescriptor, payload []byte) (_ []byte, err error) {
	defer recoverConversion(&err)
	reader := protobufReader{types: s.types, longest: map[protoreflect.FullName]int{}}
	message, err := reader.unmarshal(descriptor, payload, 0)
	if err != nil {
		return nil, err
	}
	text, err := protojson.MarshalOptions{AllowPartial: true, UseProtoNames: true, Resolver: s.types}.Marshal(message)
	if err != nil {
		return nil, err
	}
	return compactJSON(text) // protojson adds spaces at random
}

func (s protobufSchema) encoder(name string) (encodeFunc, error) {
	descriptor, err := s.find(name)
	if err != nil {
		return nil, err
	}
	var indexes []int
	for d := protoreflect.Descriptor(descriptor); d.Parent() != nil; d = d.Parent() {
		indexes = slices.Insert(indexes, 0, d.Index())
	}
	prefix, err := wire.AppendEncode(nil, 0, indexes)
	prefix = bytes.TrimPrefix(prefix, make([]byte, 5)) // the caller writes the ID
	return func(dst, text []byte) (_ []byte, err error) {
		defer recoverConversion(&err)
		message := dynamicpb.NewMessage(descriptor)
		if err := (protojson.UnmarshalOptions{Resolver: s.types}).Unmarshal(text, message); err != nil {
			return nil, err
		}
		// Equal keys must have equal bytes, to go to the same partition.
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(dst, prefix...), message)
	}, err
}

// find returns a message of the file by its name, with or without the package.
func (s protobufSchema) find(name string) (protoreflect.MessageDescriptor, error) {
	messages := s.file.Messages()
	if messages.Len() == 0 {
		return nil, errors.New("the schema has no message")
	}
	if name == "" {
		return messages.Get(0), nil
	}
	for _, full := range []string{name, string(s.file.Package()) + "." + name} {
		if t, err := s.types.FindMessageByName(protoreflect.FullName(full)); err == nil && t.Descriptor().ParentFile().Path() == rootFile {
			return t.Descriptor(), nil
		}
	}
	var names []string
	for i := range messages.Len() {
		names = append(names, string(messages.Get(i).Name()))
	}
	return nil, fmt.Errorf("the schema has no message %q; it has %.300s", name, strings.Join(names, ", "))
}
