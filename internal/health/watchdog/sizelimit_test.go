package watchdog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/health/problem"
)

type limitedStore struct {
	*store
	unmet bool
}

func (s *limitedStore) UnmetLimit() (problem.Cause, bool) {
	return problem.Cause{Kind: problem.SizeLimitUnmet}, s.unmet
}

func TestUnmetSizeLimitIsAProblemThatHidesNoOther(t *testing.T) {
	inner := &limitedStore{store: new(store)}
	c := &conditions{store: inner}
	found, _ := c.list()
	require.Empty(t, found)

	inner.unmet = true
	found, _ = c.list()
	require.Len(t, found, 1)
	require.Equal(t, problem.SizeLimitUnmet, found[0].Kind)
	require.Equal(t, coverageOf(nil), coverageOf(found))
}
