package wal

import (
	"bytes"
	"encoding/hex"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

func TestUnsyncedGaps(t *testing.T) {
	// "m5" is a mark at position 5, "5" an entry of one byte there, and "/" begins another file.
	for script, want := range map[string][]Gap{
		"0 5":            nil,
		"0 m1 5":         {{1, 5}},
		"0 m1 / 5":       {{1, 5}},
		"m0 5 m0 6":      {{0, 5}},
		"m0 5 m0 9":      {{0, 5}, {6, 9}},
		"m0 5 m6 9":      {{6, 9}},
		"m0 5 6":         nil, // the gap was synced before the last entry
		"m0 5 m5":        nil, // it was synced after the last entry
		"m0 5 m0 9 m5":   {{6, 9}},
		"m0 5 m5 m10 10": nil,
		"0 m0 5":         {{1, 5}},
		"0 5 m6":         nil,
		"m0 5 / 6 m7 20": {{7, 20}},
	} {
		files := volume.NewMemoryFS()
		log := newLog(files, 10_000)
		for word := range strings.FieldsSeq(script) {
			position, _ := strconv.ParseInt(strings.TrimPrefix(word, "m"), 10, 64)
			switch word[0] {
			case '/':
				log.Close()
			case 'm':
				log.Mark(segment, position)
			default:
				log.Append(Entry{segment, position, []byte("x")}, func() {})
			}
		}
		log.Close()
		log = newLog(files, 10_000)
		_, err := log.Load()
		require.NoError(t, err)
		gaps, err := log.backlogs(log.files)[segment].UnsyncedGaps()
		require.NoError(t, err)
		require.Equal(t, want, gaps, script)
	}
}

func TestStoredMarkStaysReadable(t *testing.T) {
	fixture, err := hex.DecodeString(strings.Repeat("ab", 16) + "00000002" + "0000000000000003" + "0000000000001000" + "00000000")
	require.NoError(t, err)
	entries, ok := parseEntries(fixture)
	require.True(t, ok)
	of := Segment{Topic: [16]byte(bytes.Repeat([]byte{0xab}, 16)), Partition: 2, Base: 3}
	require.Equal(t, []Entry{{of, 4096, []byte{}}}, entries)
}
