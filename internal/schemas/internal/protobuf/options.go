package protobuf

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

const confluentRules = "repeated Rule rules = 4;"

// confluentOptions defines the options with which Confluent's serializers tag and validate fields.
// Without it, a descriptor would lose them when it is printed.
var confluentOptions = syntax.Reference{Name: "confluent/meta.proto", Text: `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
	message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; ` + confluentRules + ` }
	message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
	extend google.protobuf.FileOptions { Meta file_meta = 1088; }
	extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
	extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
	extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
	extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`}

// FingerprintWithoutRules returns the fingerprint of the text that releases up to 0.8.0 stored for a
// descriptor with Confluent's options. They dropped its rules, and a look-up must keep finding that text.
func FingerprintWithoutRules(text string, references []syntax.Reference) syntax.Digest {
	if !slices.Contains(DecodeDescriptor(text).GetDependency(), confluentOptions.Name) {
		return syntax.Digest{}
	}
	old := syntax.Reference{Name: confluentOptions.Name, Text: strings.Replace(confluentOptions.Text, confluentRules, "", 1)}
	d, err := Define(text, append(slices.Clip(references), old))
	if err != nil {
		return syntax.Digest{}
	}
	return d.Fingerprint
}

// checkOptionsDefined fails if a descriptor has a custom option, or a field within one, that no import defines. The
// descriptor is stored as source code, which could not express that option. Unknown fields of the built-in files pass:
// they come from a newer library, and the application could do nothing about them.
func checkOptionsDefined(text string, references []syntax.Reference) error {
	file, err := Describe(text, references)
	if err != nil {
		return err
	}
	return protorange.Range(file.Descriptor.ProtoReflect(), func(path protopath.Values) error {
		m, ok := path.Index(-1).Value.Interface().(protoreflect.Message)
		if !ok {
			return nil
		}
		kind := m.Descriptor()
		for unknown := m.GetUnknown(); len(unknown) > 0; {
			number, _, size := protowire.ConsumeField(unknown)
			if size < 0 || kind.ExtensionRanges().Has(number) || !isBuiltIn(kind.ParentFile()) {
				return fmt.Errorf("an option sets field %d of %.200s, which no referenced schema defines", number, kind.FullName())
			}
			unknown = unknown[size:]
		}
		return nil
	})
}

func isBuiltIn(file protoreflect.FileDescriptor) bool {
	return strings.HasPrefix(file.Path(), "google/") || file.Path() == confluentOptions.Name
}
