package codec

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecodeOffset(t *testing.T) {
	body := writer{}.u32(2).u64(9).u64(7)
	offset, err := DecodeOffset(body, 2)
	require.NoError(t, err)
	require.EqualValues(t, 7, offset)
	_, err = DecodeOffset(body, 1)
	require.ErrorIs(t, err, ErrMalformed)
	_, err = DecodeOffset(body[:len(body)-1], 2)
	require.ErrorIs(t, err, ErrMalformed)
}

func FuzzDecodeNames(f *testing.F) {
	f.Add([]byte(writer{}.u32(0).u32(1).u32(0).name("g")))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, decode := range []func([]byte) ([]string, error){DecodeGroupNames, DecodeIdleGroups, V09.DecodeStreamNames, V010.DecodeStreamNames} {
			names, err := decode(body)
			require.LessOrEqual(t, len(names), len(body))
			if err != nil {
				require.ErrorIs(t, err, ErrMalformed)
			}
		}
	})
}
