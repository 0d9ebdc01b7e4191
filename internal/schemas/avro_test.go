package schemas

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

func avroRecord(field string) string {
	return `{"type":"record","name":"R","fields":[{"name":"v",` + field + `}]}`
}

func mustAvro(t testing.TB, schema string) (codec, encodeFunc) {
	c, err := newAvro(schema, nil)
	require.NoError(t, err, schema)
	encode, err := c.encoder("")
	require.NoError(t, err)
	return c, encode
}

// Every type is copied to the same bytes: alone, in a union with null, and in a union with a tag.
func TestAvroCopyKeepsValueAndType(t *testing.T) {
	type encoded = *rapid.Generator[[]byte]
	varint := func(n int64) []byte { return binary.AppendVarint(nil, n) }
	raw := func(n int) encoded { return rapid.SliceOfN(rapid.Byte(), n, n) }
	sized := func(g encoded) encoded {
		return rapid.Map(g, func(data []byte) []byte { return appendSized(nil, data) })
	}
	ints, longs := rapid.Map(rapid.Int64Range(math.MinInt32, math.MaxInt32), varint), rapid.Map(rapid.Int64(), varint)
	// The library writes the decimals, so that a mistake on both sides cannot cancel out.
	decimals := func(schema string) encoded {
		library := avro.MustParse(schema)
		return rapid.Custom(func(t *rapid.T) []byte {
			unscaled := new(big.Int).Mul(big.NewInt(rapid.Int64().Draw(t, "a")), big.NewInt(rapid.Int64().Draw(t, "b")))
			data, err := library.Encode(new(big.Rat).SetFrac(unscaled, big.NewInt(10_000)))
			require.NoError(t, err)
			return data
		})
	}
	logical := func(kind, name string) string { return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name) }
	const (
		bytesDecimal = `{"type":"bytes","logicalType":"decimal","precision":38,"scale":4}`
		fixedDecimal = `{"type":"fixed","name":"F","size":16,"logicalType":"decimal","precision":38,"scale":4}`
	)
	types := map[string]encoded{
		`"boolean"`: rapid.SliceOfN(rapid.ByteMax(1), 1, 1), `"int"`: ints, `"long"`: longs, `"bytes"`: sized(rapid.SliceOf(rapid.Byte())),
		`"string"`: sized(rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) })),
		`"float"`: rapid.Map(rapid.Float32Range(float32(math.Inf(-1)), float32(math.Inf(1))), func(f float32) []byte {
			return binary.LittleEndian.AppendUint32(nil, math.Float32bits(f))
		}),
		`"double"`: rapid.Map(rapid.Float64Range(math.Inf(-1), math.Inf(1)), func(f float64) []byte {
			return binary.LittleEndian.AppendUint64(nil, math.Float64bits(f))
		}),
		bytesDecimal: decimals(bytesDecimal), fixedDecimal: decimals(fixedDecimal),
		logical("bytes", "big-decimal"): sized(rapid.Custom(func(t *rapid.T) []byte {
			return append([]byte{4, rapid.ByteRange(1, 0xfe).Draw(t, "high"), rapid.Byte().Draw(t, "low")}, varint(rapid.Int64Range(-40, 40).Draw(t, "scale"))...)
		})),
		logical("string", "uuid"): sized(rapid.Map(raw(16), func(id []byte) []byte { return []byte(uuid.UUID(id).String()) })),
		logical("int", "date"):    ints, logical("int", "time-millis"): ints, logical("long", "time-micros"): longs,
		`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`:     raw(16),
		`{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`: raw(12),
	}
	for _, unit := range []string{"millis", "micros", "nanos"} {
		types[logical("long", "timestamp-"+unit)], types[logical("long", "local-timestamp-"+unit)] = longs, longs
	}
	server := schemastest.Connect(t)
	r, count := open(t, Settings{URL: server.URL}), 0
	for schema, values := range types {
		count++
		subject, named := fmt.Sprint(count, "-value"), schema
		if strings.Contains(schema, `"name":"F"`) {
			named = `"F"`
		}
		prefix := server.Register(t, subject, sr.Schema{Schema: `{"type":"record","name":"R","fields":[{"name":"a","type":` + schema + `},
			{"name":"b","type":["null",` + named + `]}, {"name":"c","type":[{"type":"enum","name":"E","symbols":["A"]},` + named + `]}]}`})
		copyRecord := roundTrip(t, r, server.Prefix+subject)
		t.Run(schema, rapid.MakeCheck(func(t *rapid.T) {
			data := slices.Concat(prefix, values.Draw(t, "a"), varint(1), values.Draw(t, "b"), varint(1), values.Draw(t, "c"))
			text, again := copyRecord(t, data)
			require.Equal(t, data, again, text)
		}))
	}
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
		decoded, err := s.decode(payload)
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
		decoded, err := s.decode([]byte(c.payload))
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
		decoded, err := s.decode([]byte(payload))
		require.NoError(t, err)
		require.Equal(t, want[0], string(decoded.JSON))
		require.Equal(t, strings.Contains(want[0], "?"), decoded.Incomplete != nil)
		require.EqualError(t, s.validate([]byte(payload)), want[1])
	}
}

// Whatever is encoded is valid.
func FuzzAvro(f *testing.F) {
	f.Add(avroRecord(`"type":["null","R",{"type":"map","values":"double"}],"default":null`), `{"v":{"R":{"v":{"a":1}}}}`)
	f.Add(`{"type":"fixed","name":"F","size":4,"logicalType":"decimal","precision":9,"scale":2}`, `-1.5e2`)
	f.Fuzz(func(t *testing.T, schema, text string) {
		s, err := newAvro(schema, nil)
		if err != nil {
			return
		}
		encode, err := s.encoder("")
		require.NoError(t, err)
		if payload, err := encode(nil, []byte(text)); err == nil {
			require.Contains(t, []error{nil, errTooDeep, errTooLarge}, s.validate(payload))
		}
	})
}
