package coordinators

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// stalling returns its errors for the first changes of entries. If forever is set, it repeats the last one.
type stalling struct {
	backend.Backend
	errs    []error
	forever bool
}

func (s *stalling) ChangeEntries(ctx context.Context, kind string, changes map[string][]byte) error {
	if len(s.errs) == 0 {
		return s.Backend.ChangeEntries(ctx, kind, changes)
	}
	err := s.errs[0]
	if !s.forever {
		s.errs = s.errs[1:]
	}
	return err
}

func TestGroupsAreLoadedOnceTheFirstWriteHasEnded(t *testing.T) {
	for name, c := range map[string]struct {
		store   stalling
		entries int
	}{
		"a slow store":       {stalling{errs: []error{backend.ErrOutcomeUnknown, backend.ErrUnavailable, backend.ErrUnavailable}}, 2},
		"a full disk":        {stalling{errs: []error{backend.ErrStorage}}, 0},
		"a store that hangs": {stalling{errs: []error{backend.ErrUnavailable}, forever: true}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.store.Backend = newStore(t).Backend
			require.NoError(t, Ledger(&c.store).EachGroup(t.Context(), func(string, []byte) error { return nil }), name)
			entries, err := c.store.Entries(t.Context(), format.KindOffsetsRetention)
			require.NoError(t, err)
			require.Len(t, entries, c.entries, name)
		})
	}
}

func TestGroupsSurviveARestartAlthoughTheFirstWriteFailed(t *testing.T) {
	s := newStore(t)
	s.load()
	require.NoError(t, recordUnsavedRun(t.Context(), s))
	l := Ledger(&stalling{Backend: s.Backend, errs: []error{backend.ErrStorage}})
	require.NoError(t, l.EachGroup(t.Context(), func(string, []byte) error { return nil }))
	require.NoError(t, l.SaveGroup(t.Context(), "g", []byte("\x01members")))
	require.Equal(t, map[string]string{"g": "\x01members"}, s.load())
}
