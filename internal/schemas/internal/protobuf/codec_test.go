package protobuf

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func field(number protowire.Number, parts ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), strings.Join(parts, "")))
}

func TestProtobufSchemasThatRegistriesAccept(t *testing.T) {
	for _, c := range []struct{ schema, payload, want string }{
		{`syntax = "proto3"; import "validate/validate.proto"; option (a) = 1; message M { string s = 1 [(validate.rules).string.min_len = 1]; }`, field(1, "a"), `{"s":"a"}`},
		{`syntax = "proto3"; package p; message M { Status Status = 1; } enum Status { A = 0; B = 1; }`, "\x08\x01", `{"Status":"B"}`},
		{`syntax = "proto3"; message M { string a_b = 1; string aB = 2; }`, field(1, "x") + field(2, "y"), `{"a_b":"x","aB":"y"}`},
		{`syntax = "proto3"; message M { string a = 1 [json_name = "b"]; string b = 2 [json_name = "a"]; }`, field(1, "x"), `{"a":"x"}`},
		{`syntax = "proto3"; import "confluent/types/decimal.proto"; message M { confluent.type.Decimal d = 1; }`, field(1, "\x18\x02"), `{"d":{"scale":2}}`},
		{`syntax = "proto3"; message M { E e = 1; } enum E { option allow_alias = true; A = 0; B = 1; C = 1; } service S { rpc F(X) returns (Y); }`, "\x08\x01", `{"e":"B"}`},
		{`message M { repeated int32 n = 1 [packed = true]; optional E e = 2 [default = B]; optional int32 d = 3 [default = 5]; } enum E { A = 1; B = 2; }`,
			field(1, "\x01\x02") + "\x10\x01", `{"n":[1,2],"e":"A"}`},
		{`syntax = "proto3"; import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }`,
			field(1, field(1, "/google.protobuf.Duration"), field(2, "\x08\x01")), `{"a":{"@type":"/google.protobuf.Duration","value":"1s"}}`},
		{`edition = "2023"; message M { N child = 1 [features.message_encoding = DELIMITED]; } message N { int32 n = 1; }`, "\x0b\x08\x00\x0c", `{"child":{"n":0}}`},
	} {
		s, err := NewCodec(c.schema, nil)
		require.NoError(t, err, c.schema)
		decoded, err := s.Decode([]byte("\x00" + c.payload))
		require.NoError(t, err, c.schema)
		require.Equal(t, c.want, string(decoded.JSON))
		encode, err := s.Encoder("")
		require.NoError(t, err)
		again, err := encode(nil, decoded.JSON)
		require.NoError(t, err, c.schema)
		require.Equal(t, "\x00"+c.payload, string(again), c.schema)
	}
}

func TestOneProtobufFieldDoesNotHideTheOthers(t *testing.T) {
	s, err := NewCodec(`syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto";
		message M { string id = 1; google.protobuf.Any any = 2; repeated google.protobuf.Timestamp at = 3; google.protobuf.Struct s = 4; string text = 5; }`, nil)
	require.NoError(t, err)
	const millis = "\x08\x80\x80\x80\x80\x80\x40" // as seconds, beyond the year 9999
	for _, c := range []struct {
		payload, json, note string
		valid               bool
	}{
		{field(2, field(1, "/x.Other"), field(2, "abc")), `,"any":{"@type":"/x.Other","value":"YWJj"}`, `M.any is not decoded: the schema does not define "/x.Other"`, true},
		{field(2, field(1, "/M"), field(2, field(3, millis), field(1, "b"))), `,"any":{"@type":"/M","id":"b"}`, "M.at is left out", true},
		{field(3, millis) + field(3), `,"at":["1970-01-01T00:00:00Z"]`, "M.at is left out", true},
		{field(4, field(1, field(1, "nan"), field(2, "\x11\x01\x00\x00\x00\x00\x00\xf8\x7f")), field(1, field(1, "ok"), field(2, "\x20\x01"))), `,"s":{"ok":true}`, "is left out", true},
		{field(9, "new"), ``, "field 9 is left out", true},
		{field(2, field(1, "/M"), field(2, "\xff")), ``, "M.any does not hold a valid M", false},
		{field(5, "a\xffb"), `,"text":"a?b"`, "M.text has bytes that are not UTF-8", false},
		{"\x28\x01", ``, "M.text is not encoded as string", false},
	} {
		payload := []byte("\x00" + field(1, "a") + c.payload)
		decoded, err := s.Decode(payload)
		require.NoError(t, err, c.note)
		require.Equal(t, `{"id":"a"`+c.json+`}`, string(decoded.JSON))
		require.ErrorContains(t, decoded.Incomplete, c.note)
		require.Equal(t, c.valid, s.Validate(t.Context(), payload) == nil, c.note)
		require.True(t, strings.HasSuffix(string(payload), c.payload), "the record is unchanged")
	}
}

func FuzzProtobufSchema(f *testing.F) {
	f.Add(`syntax = "proto3"; import "google/protobuf/any.proto"; message M { map<string, M> m = 1; google.protobuf.Any a = 2; }`, []byte("\x00"+field(1, field(1, "a"))))
	f.Fuzz(func(t *testing.T, schema string, payload []byte) {
		if s, err := NewCodec(schema, nil); err == nil {
			decoded, err := s.Decode(payload)
			require.Equal(t, err == nil, decoded.JSON != nil)
		}
	})
}

// The library panics if a message has the name of a well-known type, but other fields.
func TestRedefinedWellKnownTypes(t *testing.T) {
	for name, text := range map[string]string{"Timestamp": `"2026-01-31T12:00:00Z"`, "Any": `{"@type":"/google.protobuf.Any","value":{}}`, "StringValue": `"a"`} {
		s, err := NewCodec(`syntax = "proto3"; package google.protobuf; message `+name+` { int32 other = 3; }`, nil)
		require.NoError(t, err)
		_, err = s.Decode([]byte{0})
		require.ErrorContains(t, err, "cannot convert this schema", name)
		encode, err := s.Encoder("")
		require.NoError(t, err)
		_, err = encode(nil, []byte(text))
		require.ErrorContains(t, err, "cannot convert this schema", name)
	}
}

// Small records that describe huge values fail before they are built.
func TestProtobufLimits(t *testing.T) {
	s, err := NewCodec(`syntax = "proto3"; import "google/protobuf/any.proto";
		message M { repeated M list = 1; google.protobuf.Any any = 2; repeated int64 numbers = 3; }`, nil)
	require.NoError(t, err)
	field := func(number protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
	}
	many, typeURL := bytes.Repeat(field(1, nil), 200_000), field(1, []byte("/M"))
	var nested, nestedAny []byte
	for range codec.MaxDepth + 1 {
		nested, nestedAny = field(1, nested), field(2, append(field(2, nestedAny), typeURL...))
	}
	for i, c := range []struct {
		payload []byte
		want    error
	}{
		{many, decodingLimit.err}, {field(3, make([]byte, 1<<20)), decodingLimit.err}, {nested, codec.ErrTooDeep}, {nestedAny, codec.ErrTooDeep},
		{append(field(2, field(2, many)), field(2, typeURL)...), decodingLimit.err}, // the two parts are merged into one Any
	} {
		_, err := s.Decode(append([]byte{0}, c.payload...))
		require.ErrorIs(t, err, c.want, i)
	}
	require.NoError(t, s.Validate(t.Context(), append([]byte{0}, many...)), "validation has twice the limit")
	require.ErrorContains(t, s.Validate(t.Context(), append([]byte{0}, bytes.Repeat(many, 2)...)), "exceeds 16 MiB, counting 64 bytes for each value")
}

func TestCostCoversTheMessage(t *testing.T) {
	s, err := NewCodec(`syntax = "proto3"; message M { repeated M list = 1; M inner = 2; string text = 3; }`, nil)
	require.NoError(t, err)
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	for _, element := range []string{"\x0a\x00", "\x0a\x05\x12\x03\x1a\x01\xff"} {
		payload := append([]byte{0}, bytes.Repeat([]byte(element), 20_000)...)
		cost := s.Cost(payload)
		before := heap()
		r, err := s.(Codec).read(payload, validationLimit)
		require.NoError(t, err)
		require.Less(t, heap()-before, cost)
		require.NoError(t, r.err)
		require.True(t, bytes.HasSuffix(payload, []byte(element)), "the payload has not changed")
	}
	require.Less(t, s.Cost(protowire.AppendBytes([]byte{0, 0x1a}, make([]byte, 1<<20))), 8<<20, "one long string is light work")
}
