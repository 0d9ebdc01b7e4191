package schemas

import (
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/walk"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/internal/schemas/internal/protobuf"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

// compileProto is a real compiler, which has nothing in common with protobuf.NewCodec but the parser.
func compileProto(t *testing.T, text string) protoreflect.FileDescriptor {
	sources := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"a.proto": text})}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(sources)}).Compile(t.Context(), "a.proto")
	require.NoError(t, err)
	return files[0]
}

// asPython returns the descriptor as generated Python code has it, without JSON names.
func asPython(t *testing.T, file protoreflect.FileDescriptor) string {
	descriptor := protodesc.ToFileDescriptorProto(file)
	require.NoError(t, walk.DescriptorProtos(descriptor, func(_ protoreflect.FullName, element proto.Message) error {
		if f, ok := element.(*descriptorpb.FieldDescriptorProto); ok {
			f.JsonName = nil
		}
		return nil
	}))
	data, err := proto.Marshal(descriptor)
	require.NoError(t, err)
	return base64.StdEncoding.EncodeToString(data)
}

func everyProtobufType() string {
	var fields strings.Builder
	scalars := strings.Fields("int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string")
	others := strings.Fields("float double bytes E Inner")
	for name := range strings.FieldsSeq("Any Duration Empty FieldMask Timestamp Struct Value ListValue NullValue " +
		"BoolValue BytesValue DoubleValue FloatValue Int32Value Int64Value StringValue UInt32Value UInt64Value") {
		others = append(others, "google.protobuf."+name)
	}
	for i, name := range slices.Concat(scalars, others) {
		key := scalars[i%len(scalars)]
		fmt.Fprintf(&fields, "%s one_%d = %d; repeated %[1]s many_%[2]d = %[4]d; map<%[5]s, %[1]s> map_%[2]d = %[6]d;\n", name, i, 1+i, 101+i, key, 201+i)
	}
	text := `syntax = "proto3"; package p;`
	for name := range strings.FieldsSeq("any duration empty field_mask struct timestamp wrappers") {
		text += `import "google/protobuf/` + name + `.proto";`
	}
	return text + `message First { string one_11 = 12; } enum E { ZERO = 0; ONE = 1; }
		message All { message Inner { optional int32 n = 1; oneof o { string s = 2; double d = 3; } }` + fields.String() + `}`
}

func drawMessage(t *rapid.T, m protoreflect.Message) {
	var known proto.Message
	text := rapid.String().Draw(t, "text")
	switch m.Descriptor().Name() {
	case "Timestamp":
		known = timestamppb.New(time.Unix(rapid.Int64Range(-62135596800, 253402300799).Draw(t, "s"), rapid.Int64Range(0, 1e9-1).Draw(t, "ns")))
	case "Duration":
		known = durationpb.New(time.Duration(rapid.Int64().Draw(t, "ns")))
	case "FieldMask":
		known = &fieldmaskpb.FieldMask{Paths: rapid.SliceOfN(rapid.SampledFrom([]string{"a", "a_b.c"}), 0, 2).Draw(t, "paths")}
	case "Any":
		known, _ = anypb.New(durationpb.New(time.Duration(rapid.Int64().Draw(t, "ns"))))
	case "Value":
		known, _ = structpb.NewValue(rapid.SampledFrom([]any{nil, true, text, rapid.Float64().Draw(t, "f"), []any{nil}, map[string]any{text: 1}}).Draw(t, "value"))
	}
	if known != nil {
		data, err := proto.Marshal(known)
		require.NoError(t, err)
		require.NoError(t, proto.Unmarshal(data, m.Interface()))
		return
	}
	fields := m.Descriptor().Fields()
	for range min(fields.Len(), 12) {
		// Hashing spreads the choices, which rapid biases toward small numbers.
		switch f := fields.Get(int(rapid.Uint32().Draw(t, "field") * 2654435761 % uint32(fields.Len()))); {
		case f.IsMap():
			entries := m.Mutable(f).Map()
			entries.Set(drawValue(t, f.MapKey(), f.MapKey().Default()).MapKey(), drawValue(t, f.MapValue(), entries.NewValue()))
		case f.IsList():
			list := m.Mutable(f).List()
			list.Append(drawValue(t, f, list.NewElement()))
		default:
			m.Set(f, drawValue(t, f, m.NewField(f)))
		}
	}
}

func drawValue(t *rapid.T, f protoreflect.FieldDescriptor, zero protoreflect.Value) protoreflect.Value {
	float := rapid.OneOf(rapid.Float64(), rapid.SampledFrom([]float64{math.Inf(1), math.Inf(-1), math.NaN(), math.Copysign(0, -1)}))
	var value any
	switch v := zero.Interface().(type) {
	case protoreflect.Message:
		drawMessage(t, v)
		return zero
	case protoreflect.EnumNumber:
		if value = v; f.Enum().Name() != "NullValue" {
			value = protoreflect.EnumNumber(rapid.Int32().Draw(t, "enum"))
		}
	case bool:
		value = rapid.Bool().Draw(t, "bool")
	case int32:
		value = rapid.Int32().Draw(t, "int32")
	case int64:
		value = rapid.Int64().Draw(t, "int64")
	case uint32:
		value = rapid.Uint32().Draw(t, "uint32")
	case uint64:
		value = rapid.Uint64().Draw(t, "uint64")
	case float32:
		value = float32(float.Draw(t, "float"))
	case float64:
		value = float.Draw(t, "double")
	case string:
		value = rapid.String().Draw(t, "string")
	case []byte:
		value = rapid.SliceOf(rapid.Byte()).Draw(t, "bytes")
	}
	return protoreflect.ValueOf(value)
}

func TestProtobufCopyKeepsValueAndType(t *testing.T) {
	server, text := schemastest.Connect(t), everyProtobufType()
	r, file := open(t, Settings{URL: server.URL}), compileProto(t, text)
	for subject, schema := range map[string]string{"text": text, "descriptor": asPython(t, file)} {
		prefix := append(server.Register(t, subject+"-value", sr.Schema{Type: sr.TypeProtobuf, Schema: schema}), 2, 2) // the second message
		copyRecord := roundTrip(t, r, server.Prefix+subject+"-value")
		t.Run(subject, rapid.MakeCheck(func(t *rapid.T) {
			written, copied := dynamicpb.NewMessage(file.Messages().Get(1)), dynamicpb.NewMessage(file.Messages().Get(1))
			drawMessage(t, written)
			data, err := proto.Marshal(written)
			require.NoError(t, err)
			text, again := copyRecord(t, slices.Concat(prefix, data))
			require.Equal(t, prefix, again[:len(prefix)])
			require.NoError(t, proto.Unmarshal(again[len(prefix):], copied))
			require.True(t, proto.Equal(written, copied), text)
		}))
	}
}

func field(number protowire.Number, parts ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), strings.Join(parts, "")))
}

func TestProtobufIndexesNeverSelectAMapEntry(t *testing.T) {
	const (
		rest     = `message Line { string sku = 1; } message Note { int32 n = 1; } }`
		text     = `syntax = "proto3"; message Order { map<string, int32> tags = 1; ` + rest
		explicit = `syntax = "proto3"; message Order { repeated .Order.TagsEntry tags = 1;
			message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } ` + rest
	)
	// The value is the index that produce writes for Line.
	for schema, index := range map[string]byte{text: 0, explicit: 1, asPython(t, compileProto(t, text)): 1} {
		s, err := protobuf.NewCodec(schema, nil)
		require.NoError(t, err)
		for payload, want := range map[string]string{
			"\x04\x00\x00" + field(1, "a"): "Order.Line", "\x04\x00\x02\x08\x01": "Order.Note", // as Java numbers them
			"\x04\x00\x02" + field(1, "a"): "Order.Line", "\x04\x00\x04\x08\x01": "Order.Note", // as Python and Go do
		} {
			decoded, err := s.Decode([]byte(payload))
			require.NoError(t, err)
			require.Equal(t, want, decoded.Name, "%q", payload)
		}
		encode, err := s.Encoder("Order.Line")
		require.NoError(t, err)
		data, err := encode(nil, []byte(`{}`))
		require.NoError(t, err)
		require.Equal(t, []byte{4, 0, 2 * index}, data)
		_, err = s.Encoder("Order.TagsEntry")
		require.ErrorContains(t, err, "no message")
	}
}
