package codec

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const twoMembers = "\x01\x00\x00\x00c\x02\x00\x00\x00" +
	"\x02\x00\x00\x00n0\x03\x00\x00\x00::1\x9a\x1f\x01\x02\x03\x04\x05\x06\x01\x00" +
	"\x02\x00\x00\x00n1\x04\x00\x00\x00iggy\x9b\x1f\x00\x00\x00\x00\x00\x00\x00\x00"

func TestDecodeMembers(t *testing.T) {
	members, err := V09.DecodeMembers([]byte(twoMembers))
	require.NoError(t, err)
	require.Equal(t, []Member{{0, "n0", "[::1]:8090", false}, {0, "n1", "iggy:8091", true}}, members)
	for n := range len(twoMembers) {
		_, err := V09.DecodeMembers([]byte(twoMembers[:n]))
		require.ErrorIs(t, err, ErrMalformed)
	}
}

func FuzzDecodeMembers(f *testing.F) {
	f.Add([]byte(twoMembers))
	f.Fuzz(func(t *testing.T, body []byte) {
		if members, err := V09.DecodeMembers(body); err == nil {
			require.NotEmpty(t, members)
			require.Less(t, len(members), len(body))
		}
	})
}
