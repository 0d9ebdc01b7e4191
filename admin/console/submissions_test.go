package console

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAForgottenFormIsRefused(t *testing.T) {
	t.Parallel()
	s, performed := newSubmissions(), 0
	post := func(token string) error {
		got, _ := s.once(t.Context(), token, digest{}, func() result {
			performed++
			return result{location: "done"}
		})
		return got.problem
	}
	first := s.newToken()
	require.NoError(t, post(first))
	for range maxSubmissions {
		require.NoError(t, post(s.newToken()))
	}
	require.ErrorIs(t, post(first), errFormExpired)
	require.ErrorIs(t, post("no token"), errFormExpired)
	require.Equal(t, maxSubmissions+1, performed)
	require.Len(t, s.byToken, maxSubmissions)
}
