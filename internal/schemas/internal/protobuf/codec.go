// Package protobuf converts Protobuf records to and from JSON, and identifies and compares Protobuf schemas.
//
// A schema is either source code or a descriptor, which is a compiled file in base64. A record names its message by a
// list of indexes: [1, 0] is the first message that is nested in the second. For each map field, the compiler adds a
// nested message, the map's "entry". Serializers disagree on whether those entries count in the indexes: see
// Codec.read.
package protobuf

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// Codec is the codec of a .proto file.
type Codec struct {
	file  protoreflect.FileDescriptor
	types protobufTypes
	// hidesEntries is set if the registry's text has map fields whose entries are not written out as messages. The
	// numbering without entries is then tried first.
	hidesEntries bool
	// mayRequire is set unless all files are proto3, which has no required fields.
	mayRequire bool
	size       int
}

// protobufTypes has the types of a file and its imports, for extensions and Any.
type protobufTypes struct{ *dynamicpb.Types }

// FindMessageByURL also finds the well-known types, which a schema need not import for an Any.
func (t protobufTypes) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	name := url[strings.LastIndexByte(url, '/')+1:]
	found, err := t.FindMessageByName(protoreflect.FullName(escape(name)))
	if err != nil && strings.HasPrefix(name, "google.") {
		return protoregistry.GlobalTypes.FindMessageByURL(url)
	}
	return found, err
}

// FindExtensionByName takes the name as a record's JSON has it.
func (t protobufTypes) FindExtensionByName(name protoreflect.FullName) (protoreflect.ExtensionType, error) {
	return t.Types.FindExtensionByName(protoreflect.FullName(escape(string(name))))
}

// numbered returns the messages in the order that indexes refer to.
func numbered(messages protoreflect.MessageDescriptors, skipEntries bool) (all []protoreflect.MessageDescriptor) {
	for i := range messages.Len() {
		if m := messages.Get(i); !skipEntries || !m.IsMapEntry() {
			all = append(all, m)
		}
	}
	return all
}

// at returns the message that the indexes select. It returns nil if there is none, or if that is a map's entry.
func (s Codec) at(indexes []int, skipEntries bool) (m protoreflect.MessageDescriptor) {
	messages := s.file.Messages()
	for _, i := range indexes {
		all := numbered(messages, skipEntries)
		if i < 0 || i >= len(all) || all[i].IsMapEntry() {
			return nil
		}
		m, messages = all[i], all[i].Messages()
	}
	return m
}

// read unmarshals a payload, which begins with its message indexes.
//
// Java's serializer numbers only the messages that the schema's text shows, while those for Go and Python also count
// the entries of maps. So the indexes can select two different messages. read takes the numbering that hidesEntries
// suggests, unless the record fits only the message of the other numbering.
func (s Codec) read(payload []byte, limit sizeLimit) (*protobufRecord, error) {
	indexes, payload, err := codec.Wire.DecodeIndex(payload, codec.MaxDepth)
	if err != nil {
		return nil, errors.New("the message indexes are not valid")
	}
	usual, other := s.at(indexes, s.hidesEntries), s.at(indexes, !s.hidesEntries)
	usual = cmp.Or(usual, other)
	if usual == nil {
		return nil, fmt.Errorf("the schema has no message with the indexes %v", indexes)
	}
	r := readProtobuf(newScanner(s.types, limit), usual, payload)
	if other != nil && other != usual && !r.fits() {
		if second := readProtobuf(newScanner(s.types, limit), other, payload); second.fits() {
			return second, nil
		}
	}
	return r, nil
}

// Names returns the name of the payload's message, or two names if the two numberings (see read) select different ones.
func (s Codec) Names(payload []byte) (names []string) {
	indexes, _, _ := codec.Wire.DecodeIndex(payload, codec.MaxDepth) // invalid ones select nothing
	for _, skipEntries := range []bool{s.hidesEntries, !s.hidesEntries} {
		if m := s.at(indexes, skipEntries); m != nil {
			names = append(names, restore(m.FullName()))
		}
	}
	return slices.Compact(names)
}

// Decode implements codec.Codec.
func (s Codec) Decode(payload []byte) (d codec.Decoded, err error) {
	defer restoreError(&err)
	defer recoverConversion(&err)
	r, err := s.read(payload, decodingLimit)
	if err != nil {
		return d, err
	}
	d.Name = restore(r.message.Descriptor().FullName())
	if r.err != nil {
		return d, r.err
	}
	text, err := protojson.MarshalOptions{AllowPartial: true, UseProtoNames: true, Resolver: opaqueTypes{s.types}}.Marshal(r.message)
	if err != nil {
		return d, err
	}
	d.Incomplete = cmp.Or(r.invalid, r.unprintable, r.unknown)
	restoreError(&d.Incomplete)
	text, err = syntax.CompactJSON(text) // protojson adds spaces at random
	d.JSON = restoreJSON(text)
	return d, err
}

// Validate accepts unknown fields, which a correct producer passes on.
func (s Codec) Validate(_ context.Context, payload []byte) (err error) {
	defer restoreError(&err)
	defer recoverConversion(&err)
	r, err := s.read(payload, validationLimit)
	if err != nil {
		return err
	}
	if err := cmp.Or(r.err, r.invalid); err != nil || !s.mayRequire {
		return err
	}
	return proto.CheckInitialized(r.message)
}

// recoverConversion turns a panic of protojson into an error. That library recognizes well-known
// types by name and assumes their fields, but a schema can define such a name differently.
func recoverConversion(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("cannot convert this schema; does it redefine a type of google.protobuf? (%.100s)", fmt.Sprint(cause))
	}
}

// Encoder implements codec.Codec.
func (s Codec) Encoder(name string) (codec.EncodeFunc, error) {
	descriptor, err := s.find(name)
	if err != nil {
		return nil, err
	}
	// Walk up from the message to the file, and collect the index at each level.
	var indexes []int
	for m := descriptor; m != nil; {
		siblings := s.file.Messages()
		parent, nested := m.Parent().(protoreflect.MessageDescriptor)
		if nested {
			siblings = parent.Messages()
		}
		indexes = slices.Insert(indexes, 0, slices.Index(numbered(siblings, s.hidesEntries), m))
		m = parent
	}
	prefix, err := codec.Wire.AppendEncode(nil, 0, indexes)
	prefix = bytes.TrimPrefix(prefix, make([]byte, 5)) // the caller writes the ID
	return func(dst, text []byte) (_ []byte, err error) {
		defer restoreError(&err)
		defer recoverConversion(&err)
		message := dynamicpb.NewMessage(descriptor)
		if err := (protojson.UnmarshalOptions{Resolver: s.types}).Unmarshal(text, message); err != nil {
			return nil, err
		}
		// Equal keys must have equal bytes, to go to the same partition.
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(dst, prefix...), message)
	}, err
}

// FullName returns the full name of the message that Encoder selects for a name.
func (s Codec) FullName(name string) (string, error) {
	m, err := s.find(name)
	if err != nil {
		return "", err
	}
	return restore(m.FullName()), nil
}

// find returns a message of the file by its name, with or without the package.
func (s Codec) find(name string) (protoreflect.MessageDescriptor, error) {
	messages := s.file.Messages()
	if messages.Len() == 0 {
		return nil, errors.New("the schema has no message")
	}
	if name == "" {
		return messages.Get(0), nil
	}
	for _, full := range []string{escape(name), string(s.file.Package()) + "." + name} {
		t, err := s.types.FindMessageByName(protoreflect.FullName(full))
		if err == nil && t.Descriptor().ParentFile() == s.file && !t.Descriptor().IsMapEntry() {
			return t.Descriptor(), nil
		}
	}
	var names []string
	for i := range messages.Len() {
		names = append(names, string(messages.Get(i).Name()))
	}
	return nil, fmt.Errorf("the schema has no message %q; it has %.300s", name, strings.Join(names, ", "))
}
