package avro

import (
	"encoding/binary"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAvroTimes(t *testing.T) {
	for _, test := range []struct {
		kind, logical string
		value         int64
		want          string
	}{
		{"long", "timestamp-millis", 1_700_000_000_123, "2023-11-14 22:13:20.123 UTC"},
		{"long", "timestamp-micros", -1, "1969-12-31 23:59:59.999999 UTC"},
		{"long", "timestamp-nanos", math.MinInt64, "1677-09-21 00:12:43.145224192 UTC"},
		{"long", "local-timestamp-millis", 0, "1970-01-01 00:00:00.000"},
		{"int", "date", -719_162, "0001-01-01"},
		{"int", "date", 2_932_896, "9999-12-31"},
		{"long", "time-micros", 3_600_000_001, "01:00:00.000001"},
		{"int", "time-millis", 86_400_000, ""},
		{"long", "timestamp-millis", math.MaxInt64, ""},
		{"int", "timestamp-millis", 1, ""},
	} {
		c, err := NewCodec(fmt.Sprintf(`{"type":%q,"logicalType":%q}`, test.kind, test.logical), nil)
		require.NoError(t, err)
		d, err := c.Decode(binary.AppendVarint(nil, test.value))
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(test.value), string(d.JSON))
		got := ""
		for _, found := range d.Times {
			got += found.String()
		}
		require.Equal(t, test.want, got, test)
	}
}
