package avro

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/avro"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func avroRecord(field string) string {
	return `{"type":"record","name":"R","fields":[{"name":"v",` + field + `}]}`
}

func mustAvro(t testing.TB, schema string) (codec.Codec, codec.EncodeFunc) {
	c, err := NewCodec(schema, nil)
	require.NoError(t, err, schema)
	encode, err := c.Encoder("")
	require.NoError(t, err)
	return c, encode
}

// The stored value is the one that was written, or the text is refused.
func TestAvroEncoding(t *testing.T) {
	const (
		money = `"type":{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}`
		twins = `"type":[{"type":"record","name":"x.A","fields":[]},{"type":"record","name":"x.B","fields":[]}]`
	)
	for _, c := range []struct{ field, text, stored, refused string }{
		{money, `{"v":12.5}`, `12.50`, ""},
		{money, `{"v":-1.2800e0}`, `-1.28`, ""},
		{money, `{"v":"12.50"}`, "", "without quotes"},
		{money, `{"v":"12,50"}`, "", "without quotes"},
		{money, `{"v":1.005}`, "", "more than 2 digits after"},
		{money, `{"v":10000}`, "", "more than 4 digits before"},
		{money, `{"v":1e999999999}`, "", "not a decimal"},
		{money + `,"default":"\u0004\u00e2"`, `{}`, `12.50`, ""},
		{`"type":["null",{` + money + `}]`, `{"v":"5"}`, "", "without quotes"},
		{`"type":["null",{` + money + `}]`, `{"v":{"bytes":"5"}}`, "", "without quotes"},
		{`"type":["null",{` + money + `}]`, `{"v":{"bytes.decimal":5}}`, `5.00`, ""},
		{`"type":{"type":"fixed","name":"F","size":5,"logicalType":"decimal","precision":9,"scale":2}`, `{"v":"12.50"}`, "", "without quotes"},
		{`"type":{"type":"bytes","logicalType":"big-decimal"}`, `{"v":"12.50"}`, "", "without quotes"},
		{`"type":{"type":"bytes","logicalType":"big-decimal"}`, `{"v":12.50}`, `12.50`, ""},
		{`"type":{"type":"string","logicalType":"uuid"}`, `{"v":"x"}`, "", "not a valid string (uuid)"},
		{`"type":{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, `{"v":"61616161-6161-6161-6161-616161616162"}`, `"aaaaaaaaaaaaaaab"`, ""},
		{`"type":"int"`, `{"v":1.0e2}`, `100`, ""},
		{`"type":"int"`, `{"v":1.5}`, "", "not a valid int"},
		{`"type":"int"`, `{"v":2147483648}`, "", "not a valid int"},
		{`"type":"int"`, `{"v":1,"v":2}`, "", "twice"},
		{`"type":"int","aliases":["old"]`, `{"old":1}`, `1`, ""},
		{`"type":"float"`, `{"v":1e39}`, "", "not a valid float"},
		{`"type":"double"`, `{"v":null}`, "", "not a valid double"},
		{`"type":"double"`, `{"v":"NaN"}`, `"NaN"`, ""},
		{`"type":"string"`, `{"v":"\ud800"}`, "", "unpaired surrogate"},
		{`"type":"string"`, `{"v":null}`, "", "not a valid string"},
		{`"type":"string","default":null`, `{}`, "", "its default is invalid"},
		{`"type":"bytes"`, `{"v":"€"}`, "", "bytes are written as"},
		{`"type":{"type":"map","values":"int"}`, `{"v":{"b":1,"a":2}}`, `{"b":1,"a":2}`, ""},
		{`"type":{"type":"map","values":"int"}`, `{"v":{"a":1,"a":2}}`, "", "twice"},
		{`"type":["int","long"]`, `{"v":2147483648}`, `{"long":2147483648}`, ""},
		{`"type":["double","long"]`, `{"v":9007199254740993}`, `{"long":9007199254740993}`, ""},
		{`"type":["float","double"]`, `{"v":0.123456789012}`, `{"double":0.123456789012}`, ""},
		{`"type":["string","null"],"default":null`, `{}`, `null`, ""},
		{`"type":["null","string"]`, `{"v":{"string":"a"}}`, `"a"`, ""},
		{twins, `{"v":{}}`, "", "fits x.A and x.B"},
		{twins, `{"v":{"B":{}}}`, `{"x.B":{}}`, ""},
		{`"type":"R","default":{}`, `{}`, "", "nested deeper"},
	} {
		s, encode := mustAvro(t, avroRecord(c.field))
		payload, err := encode(nil, []byte(c.text))
		if c.refused != "" {
			require.ErrorContains(t, err, c.refused, c)
			continue
		}
		require.NoError(t, err, c)
		decoded, err := s.Decode(payload)
		require.NoError(t, err, c)
		require.Equal(t, `{"v":`+c.stored+`}`, string(decoded.JSON), c)
	}
}

func TestAvroSchemasThatRegistriesAccept(t *testing.T) {
	for _, c := range []struct{ field, payload, want string }{
		{`"type":"string","default":null`, "\x02a", `"a"`},
		{`"type":"long","default":"0"`, "\x02", `1`},
		{`"type":["null",{"type":"array","items":"int"}],"default":"null"`, "\x00", `null`},
		{`"type":{"type":"bytes","logicalType":"decimal","precision":2,"scale":5}`, "\x02a", `"a"`},
		{`"type":{"type":"bytes","logicalType":"decimal","precision":"x"}`, "\x02a", `"a"`},
		{`"type":{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":9}`, "a", `"a"`},
		{`"type":{"type":"string","logicalType":"decimal","precision":9}`, "\x02a", `"a"`},
		{`"type":{"type":"enum","name":"a-b","symbols":["1 x"],"default":"other"},"order":"x","doc":1`, "\x00", `"1 x"`},
		{`"type":{"type":{"type":"int"},"logicalType":7}`, "\x02", `1`},
		{`"type":["Later",{"type":"array","items":{"type":"fixed","name":"Later","size":1}}]`, "\x00a", `{"Later":"a"}`},
	} {
		s, encode := mustAvro(t, avroRecord(c.field))
		decoded, err := s.Decode([]byte(c.payload))
		require.NoError(t, err, c.field)
		require.Equal(t, `{"v":`+c.want+`}`, string(decoded.JSON))
		again, err := encode(nil, decoded.JSON)
		require.NoError(t, err, c.field)
		require.Equal(t, c.payload, string(again))
	}
}

func TestAvroPrintsWhatValidationRefuses(t *testing.T) {
	s, _ := mustAvro(t, `{"type":"record","name":"R","fields":[{"name":"s","type":"string"},{"name":"b","type":"boolean"},{"name":"i","type":"int"}]}`)
	for payload, want := range map[string][2]string{
		"\x04a\xff\x01\x02":            {`{"s":"a?","b":true,"i":1}`, "s has bytes that are not UTF-8"},
		"\x00\x02\x02":                 {`{"s":"","b":true,"i":1}`, "b is not a valid boolean"},
		"\x00\x00\x80\x80\x80\x80\x10": {`{"s":"","b":false,"i":2147483648}`, "i is not a valid int"},
	} {
		decoded, err := s.Decode([]byte(payload))
		require.NoError(t, err)
		require.Equal(t, want[0], string(decoded.JSON))
		require.Equal(t, strings.Contains(want[0], "?"), decoded.Incomplete != nil)
		require.EqualError(t, s.Validate(t.Context(), []byte(payload)), want[1])
	}
}

// Whatever is encoded is valid.
func FuzzAvro(f *testing.F) {
	f.Add(avroRecord(`"type":["null","R",{"type":"map","values":"double"}],"default":null`), `{"v":{"R":{"v":{"a":1}}}}`)
	f.Add(`{"type":"fixed","name":"F","size":4,"logicalType":"decimal","precision":9,"scale":2}`, `-1.5e2`)
	f.Fuzz(func(t *testing.T, schema, text string) {
		s, err := NewCodec(schema, nil)
		if err != nil {
			return
		}
		encode, err := s.Encoder("")
		require.NoError(t, err)
		if payload, err := encode(nil, []byte(text)); err == nil {
			require.Contains(t, []error{nil, codec.ErrTooDeep, codec.ErrTooLarge}, s.Validate(t.Context(), payload))
		}
	})
}

// Encoding what was decoded gives the same bytes, also where a value fits several types.
func TestAvroKeepsBranchesAndExtremes(t *testing.T) {
	long := func(n int64) []byte { return binary.AppendVarint(nil, n) }
	logical := func(kind, name string) string { return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name) }
	for schema, payload := range map[string][]byte{
		`["int","long"]`:     {2, 2},
		`["double","float"]`: {2, 0, 0, 0x80, 0x3f},
		`["string","bytes"]`: {2, 2, 'a'},
		`["string",{"type":"enum","name":"E","symbols":["a"]}]`:                               {2, 0},
		`[{"type":"record","name":"A","fields":[]},{"type":"record","name":"B","fields":[]}]`: {2},
		`["null",{"type":"map","values":"string"}]`:                                           append([]byte{2, 2, 6}, "map\x02a\x00"...),
		`["null",{"type":"record","name":"A","fields":[{"name":"A","type":"int"}]}]`:          {2, 2},
		`["string",` + logical("long", "timestamp-millis") + `]`:                              {2, 2},
		logical("long", "timestamp-millis"):                                                   long(math.MaxInt64),
		logical("long", "timestamp-micros"):                                                   long(math.MinInt64),
		logical("int", "date"):                                                                long(math.MaxInt32),
		logical("string", "uuid"):                                                             append(long(36), "6BA7B810-9DAD-11D1-80B4-00C04FD430C8"...),
	} {
		t.Run(schema, func(t *testing.T) {
			s, err := NewCodec(schema, nil)
			require.NoError(t, err)
			decoded, err := s.Decode(payload)
			text := decoded.JSON
			require.NoError(t, err)
			encode, err := s.Encoder("")
			require.NoError(t, err)
			again, err := encode(nil, text)
			require.NoError(t, err, string(text))
			require.Equal(t, payload, again, string(text))
		})
	}
}

// The JSON is encoded back to the bytes that an Avro library wrote.
func TestAvroAgreesWithTheLibrary(t *testing.T) {
	const schema = `{"type":"record","name":"T","namespace":"a.b","fields":[
		{"name":"f","type":"float"}, {"name":"d","type":["null","double"]}, {"name":"s","type":"string"},
		{"name":"id","type":{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}},
		{"name":"span","type":{"type":"fixed","name":"D","namespace":"","size":12,"logicalType":"duration"}},
		{"name":"price","type":["null",{"type":"fixed","name":"P","size":4,"logicalType":"decimal","precision":9,"scale":3}]},
		{"name":"day","type":["null",{"type":"int","logicalType":"date"}]},
		{"name":"any","type":{"type":"array","items":["null","int",{"type":"long","logicalType":"timestamp-micros"},"bytes","U",
			{"type":"record","name":"other.E","fields":[{"name":"t","type":["null","a.b.T"]}]}]}}]}`
	library := avro.MustParse(schema)
	c, err := NewCodec(schema, nil)
	require.NoError(t, err)
	encode, _ := c.Encoder("")
	rapid.Check(t, func(t *rapid.T) {
		some := func(n int) []byte { return rapid.SliceOfN(rapid.Byte(), n, n).Draw(t, "bytes") }
		number := rapid.Int32Range(-1e6, 1e6).Draw(t, "number")
		payload, err := library.Encode(map[string]any{
			"f": rapid.Float32().Draw(t, "f"), "s": rapid.String().Draw(t, "s"), "id": [16]byte(some(16)), "span": some(12),
			"d":     rapid.OneOf(rapid.Float64(), rapid.Just(math.Inf(-1))).Draw(t, "d"),
			"price": json.Number(fmt.Sprint(number, "e-3")), "day": number,
			"any": []any{
				nil, map[string]any{"int": number}, map[string]any{"long": int64(number)}, map[string]any{"bytes": some(5)},
				map[string]any{"a.b.U": [16]byte(some(16))}, map[string]any{"other.E": map[string]any{"t": nil}},
			},
		})
		require.NoError(t, err)
		decoded, err := c.Decode(payload)
		text := decoded.JSON
		require.NoError(t, err)
		again, err := encode(nil, text)
		require.NoError(t, err, string(text))
		require.Equal(t, payload, again, string(text))
	})
}

// Small records that describe huge values fail before they are built.
func TestAvroLimits(t *testing.T) {
	doubling := `{"type":"record","name":"R0","fields":[]}`
	for i := range 40 {
		doubling = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i+1, doubling, i)
	}
	for _, c := range []struct {
		schema  string
		payload []byte
		want    error
	}{
		{`{"type":"array","items":"null"}`, binary.AppendVarint(nil, math.MaxInt64), codec.ErrTooLarge},
		{`{"type":"array","items":"long"}`, append(binary.AppendVarint(nil, math.MinInt64), 0), errTruncated},
		{doubling, nil, codec.ErrTooLarge},
		{`{"type":"record","name":"L","fields":[{"name":"next","type":["null","L"]}]}`, bytes.Repeat([]byte{2}, 1000), codec.ErrTooDeep},
	} {
		s, err := NewCodec(c.schema, nil)
		require.NoError(t, err)
		_, err = s.Decode(c.payload)
		require.ErrorIs(t, err, c.want)
	}
}
