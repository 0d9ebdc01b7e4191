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

// Every type is copied to the same bytes: alone, in a union with null, and in a union with a tag.
func TestAvroCopyKeepsValueAndType(t *testing.T) {
	type encoded = *rapid.Generator[[]byte]
	varint := func(n int64) []byte { return binary.AppendVarint(nil, n) }
	raw := func(n int) encoded { return rapid.SliceOfN(rapid.Byte(), n, n) }
	sized := func(g encoded) encoded {
		return rapid.Map(g, func(data []byte) []byte { return append(varint(int64(len(data))), data...) })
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
