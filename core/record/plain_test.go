package record

import (
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// encodedRecord returns a record whose fields after the attributes are varints and raw strings.
func encodedRecord(parts ...any) []byte {
	body := []byte{0}
	for _, part := range parts {
		if text, ok := part.(string); ok {
			body = append(body, text...)
		} else {
			body = binary.AppendVarint(body, int64(part.(int)))
		}
	}
	return append(binary.AppendVarint(nil, int64(len(body))), body...)
}

var usualRecords = [][]byte{
	encodedRecord(0, 0, -1, -1, 0),
	encodedRecord(-70_000, 9000, 3, "key", 100, string(make([]byte, 100)), 0),
	encodedRecord(1<<27-1, 1, 0, 1, "v", 2, 1, "a", -1, 0, 2, "bc"),
}

// requireSameAsStreamed checks that the fast path accepts nothing that the slow path reads differently.
func requireSameAsStreamed(t *testing.T, b []byte) (accepted bool) {
	requireSameAsRead(t, b)
	got, length := plainRecord(b)
	if length == 0 {
		return false
	}
	s := source{buf: b}
	want, err := s.streamedRecord(math.MaxInt32)
	require.NoError(t, err, "%x", b)
	require.Equal(t, want, got, "%x", b)
	require.Equal(t, len(b)-len(s.buf), length, "%x", b)
	return true
}

// requireSameAsRead does the same for the fast path of Read.
func requireSameAsRead(t *testing.T, b []byte) {
	var got, want Record
	length := got.parsePlain(b, math.MaxInt32)
	if length == 0 {
		return
	}
	s := source{buf: b}
	_, err := s.readRecord(&want, math.MaxInt32, nil)
	require.NoError(t, err, "%x", b)
	require.Equal(t, want, got, "%x", b)
	require.Equal(t, len(b)-len(s.buf), length, "%x", b)
}

func TestPlainRecordAgreesWithStreamedRecord(t *testing.T) {
	t.Parallel()
	for _, valid := range usualRecords {
		followed := slices.Concat(valid, valid)
		require.True(t, requireSameAsStreamed(t, valid))
		require.True(t, requireSameAsStreamed(t, followed))
		for at := range valid {
			require.False(t, requireSameAsStreamed(t, valid[:at]))
			for value := range 256 {
				changed := slices.Clone(followed)
				changed[at] = byte(value)
				requireSameAsStreamed(t, changed)
			}
		}
	}
}

func FuzzPlainRecord(f *testing.F) {
	for _, b := range usualRecords {
		f.Add(b)
	}
	f.Add(encodedRecord(1<<30, 0, -1, -1, 0))
	f.Fuzz(func(t *testing.T, b []byte) { requireSameAsStreamed(t, b) })
}
