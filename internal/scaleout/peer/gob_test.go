package peer

import (
	"bytes"
	"encoding/gob"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type message struct {
	Name  string
	Parts map[int32][]byte
	Err   *Error
}

func encoded[T any](t testing.TB, value T) []byte {
	var stream bytes.Buffer
	require.NoError(t, gob.NewEncoder(&stream).Encode(value))
	return stream.Bytes()
}

// Another release has other fields, and its calls alternate with ours.
func TestDecodeKeepsReleasesApart(t *testing.T) {
	type later struct {
		Added int
		Name  string
	}
	for _, size := range []int{0, 1, 127, 128, 70_000} {
		want := message{Name: strings.Repeat("x", size), Parts: map[int32][]byte{1: {2}}}
		var ours, theirs message
		require.NoError(t, decode(bytes.NewReader(encoded(t, want)), &ours))
		require.NoError(t, decode(bytes.NewReader(encoded(t, later{7, want.Name})), &theirs))
		require.Equal(t, want, ours)
		require.Equal(t, message{Name: want.Name}, theirs)
	}
}

func TestDecodeRefusesTruncatedBody(t *testing.T) {
	stream := encoded(t, message{Name: strings.Repeat("x", 300)})
	for size := range len(stream) {
		require.NoError(t, decode(bytes.NewReader(stream), new(message)))
		require.Error(t, decode(bytes.NewReader(stream[:size]), new(message)), "%d bytes", size)
	}
}

// A reused decoder must not depend on what it has read before.
func FuzzDecode(f *testing.F) {
	valid := encoded(f, message{Name: "name"})
	f.Add(valid)
	f.Add(append(bytes.Clone(valid), lastMessage(valid)...))
	f.Add([]byte{0x80, 1})
	f.Fuzz(func(t *testing.T, stream []byte) {
		var want message
		if gob.NewDecoder(bytes.NewReader(stream)).Decode(&want) == nil {
			for range 2 {
				var got message
				require.NoError(t, decode(bytes.NewReader(stream), &got))
				require.Equal(t, want, got)
			}
		} else {
			_ = decode(bytes.NewReader(stream), new(message))
		}
		var got message
		require.NoError(t, decode(bytes.NewReader(valid), &got))
		require.Equal(t, message{Name: "name"}, got)
	})
}
