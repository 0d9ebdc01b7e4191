package state

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNotesNeedNoNewVersion(t *testing.T) {
	var whole, restored State
	require.NoError(t, whole.apply(position{0, 1}, []Entry{&Claim{SameOffsets: true}, &Adopt{Topic: "orders"}, &Adopt{Topic: "recopied"}}))
	value, _ := encode(1, []Entry{
		NoteEntry("", "a\x00key", "a\x00value"), NoteEntry("", DrillNote, "yes"), NoteEntry("", DrillNote, ""),
		NoteEntry("orders", PurgedCountNote(1), "7"), NoteEntry("recopied", MismatchNote(0), "differs"), NoteEntry("unknown", ConfigsOwnedNote, "yes"),
	}, maxRecord)
	require.EqualValues(t, 2, value[0])
	require.NoError(t, whole.fold(1, value, false))
	require.NoError(t, whole.apply(position{2, 1}, []Entry{&Adopt{Topic: "recopied"}}))

	value, _ = encode(1, whole.entries(), math.MaxInt)
	require.NoError(t, restored.fold(9, value, true))
	for _, s := range []State{whole, restored} {
		require.Equal(t, map[string]string{"a\x00key": "a value"}, s.Notes)
		require.EqualValues(t, 7, s.Topics["orders"].PurgedCount(1))
		require.Empty(t, s.Topics["recopied"].Notes)
		require.Empty(t, s.Problems)
		require.Empty(t, s.EntriesToSetNote("orders", PurgedCountNote(1), "7"))
	}
}

func TestNoteIsStoredAsAProblemWithoutAMessage(t *testing.T) {
	value, _ := encode(1, []Entry{NoteEntry("orders", "a\x00key", "a\x00value")}, maxRecord)
	stored, _ := encode(1, []Entry{&Problem{Subject: "\x01orders\x00a value\x00a\x00key"}}, maxRecord)
	require.Equal(t, stored, value)
}
