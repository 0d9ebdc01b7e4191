package protobuf

import (
	"math"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// KarapaceReprint relates a Protobuf schema to its "reprint": the text that Karapace stores for it. Karapace drops and
// moves parts of a schema, so the reprint can have another meaning. But an application that has moved from Karapace has
// always written its records with the ID of the reprint, and its look-ups must keep finding that ID. A stored text
// counts as a reprint only if it has Karapace's layout.
type KarapaceReprint struct {
	// OfSource and OfDescriptor are the meanings of this schema's reprints, if it is sent as source code or as a
	// descriptor.
	OfSource, OfDescriptor syntax.Digest
	// FromSource and FromDescriptor say whether this text may itself be a reprint of source code, or of a descriptor.
	FromSource, FromDescriptor bool
}

// karapaceHeader matches the start of a text in Karapace's layout: the syntax, the package, and only then an empty
// line. No comment precedes them.
var karapaceHeader = regexp.MustCompile(`^(?:syntax = "(proto[23])";\n)?(?:package [\w.-]+;\n)?\n(?:import |option |message |enum |extend |service |//)`)

// Reprint relates the file, which was described from a text, to what Karapace stores.
func (file File) Reprint(text string) KarapaceReprint {
	r := KarapaceReprint{OfSource: reprintedMeaning(file, rearrange), OfDescriptor: reprintedMeaning(file, keepOnlyTypes)}
	if header := karapaceHeader.FindStringSubmatch(text); header != nil {
		r.FromSource = true
		// A descriptor does not name the syntax proto2.
		r.FromDescriptor = header[1] != "proto2" && !file.relativeNames && syntax.WithoutComments(text) == text
	}
	return r
}

func reprintedMeaning(file File, alter func(*descriptorpb.FileDescriptorProto)) syntax.Digest {
	printed := proto.CloneOf(file.Descriptor)
	alter(printed)
	eachElement(printed, func(_ protoreflect.FullName, e *descriptorpb.EnumDescriptorProto) {
		e.ReservedName, e.ReservedRange = nil, nil
	})
	return protobufMeaning(printed)
}

// rearrange moves declarations as Karapace does in source code: fields, and thus the entries of maps,
// before nested messages, and extensions to the top level.
func rearrange(file *descriptorpb.FileDescriptorProto) {
	eachElement(file, func(_ protoreflect.FullName, m *descriptorpb.DescriptorProto) {
		entries := mapEntries(m.NestedType)
		m.NestedType = append(entries, slices.DeleteFunc(m.NestedType, isMapEntry)...)
		file.Extension = append(file.Extension, m.Extension...)
		m.Extension = nil
	})
}

// keepOnlyTypes drops what Karapace does not read of a descriptor. A map becomes a repeated message.
func keepOnlyTypes(file *descriptorpb.FileDescriptorProto) {
	file.Service, file.Extension = nil, nil
	if file.Options != nil {
		proto.RangeExtensions(file.Options, func(custom protoreflect.ExtensionType, _ any) bool {
			proto.ClearExtension(file.Options, custom)
			return true
		})
		file.Options.ProtoReflect().SetUnknown(nil)
	}
	eachElement(file, func(_ protoreflect.FullName, element proto.Message) {
		switch e := element.(type) {
		case *descriptorpb.DescriptorProto:
			e.Options = nil
			e.Extension, e.ExtensionRange = nil, nil
		case *descriptorpb.FieldDescriptorProto:
			e.Options = nil
			e.JsonName, e.DefaultValue = nil, nil
		case *descriptorpb.OneofDescriptorProto:
			e.Options = nil
		case *descriptorpb.EnumDescriptorProto:
			e.Options = nil
		case *descriptorpb.EnumValueDescriptorProto:
			if e.GetOptions().GetDeprecated() {
				e.Options = &descriptorpb.EnumValueOptions{Deprecated: new(true)}
			} else {
				e.Options = nil
			}
		}
	})
}

// interpretOptimizeFor reads the number that Karapace prints for this option, where compilers need a name.
func interpretOptimizeFor(options *descriptorpb.FileOptions) {
	for i, option := range options.GetUninterpretedOption() {
		number := option.GetPositiveIntValue()
		if len(option.Name) == 1 && option.Name[0].GetNamePart() == "optimize_for" && number > 0 && number <= math.MaxInt32 {
			options.OptimizeFor = new(descriptorpb.FileOptions_OptimizeMode(number)) // #nosec G115 -- checked above
			options.UninterpretedOption = slices.Delete(options.UninterpretedOption, i, i+1)
			return
		}
	}
}
