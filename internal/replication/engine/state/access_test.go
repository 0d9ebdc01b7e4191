package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestNotesAboutAccess(t *testing.T) {
	var s State
	require.NoError(t, s.apply(position{0, 1}, []Entry{&Claim{}}))
	require.NoError(t, s.fold(1, fixture(t, "access-v1")[0], false))
	acls, quotas := s.Skips()
	require.True(t, acls)
	require.True(t, quotas)
	require.NotEmpty(t, s.Notes[TracksACLsNote])
	for key, status := range map[string]ACLStatus{"a": ACLCopied, "b": ACLHeldBack, "c": ACLLeftOut, "d": ""} {
		require.Equal(t, status, s.ACLStatus(key))
	}
	require.ErrorIs(t, s.apply(position{2, 1}, s.EntriesToSetACLStatus("a", "v2:copied")), format.ErrNewer)
}

func TestSkipsOfAnEarlierRelease(t *testing.T) {
	s := State{Notes: map[string]string{ExclusionsNote: "the topic logs\nthe ACLs"}}
	acls, quotas := s.Skips()
	require.True(t, acls)
	require.False(t, quotas)
}
