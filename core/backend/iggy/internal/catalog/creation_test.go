package catalog

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// slowCreator needs a minute for a topic.
type slowCreator struct {
	driver.Driver
	up    bool
	calls int
}

func (s *slowCreator) Up() bool { return s.up }

func (s *slowCreator) CreateTopic(ctx context.Context, t driver.Topic, settings driver.TopicSettings) error {
	s.calls++
	if err := backoff.Sleep(ctx, time.Minute); err != nil {
		return err
	}
	return s.Driver.CreateTopic(ctx, t, settings)
}

var slowTopic = backend.NewTopic{Name: "slow", Partitions: 3, Overrides: map[string]string{"cleanup.policy": "compact"}}

func timeOutCreation(t *testing.T, up bool) (*fakes, *slowCreator) {
	f := newFakes(t)
	f.Create("first", 1)
	server := &slowCreator{Driver: f.deps.Server, up: up}
	f.deps.Server = server
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err := f.CreateTopic(ctx, slowTopic)
	require.ErrorIs(t, err, backend.ErrOutcomeUnknown)
	require.ErrorIs(t, err, errStillCreating)
	return f, server
}

func TestCreationOutlastsItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, server := timeOutCreation(t, true)
		_, err := f.CreateTopic(t.Context(), slowTopic)
		require.ErrorIs(t, err, backend.ErrTopicExists)
		require.Equal(t, 1, server.calls)
		created, err := f.find(slowTopic.Name)
		require.NoError(t, err)
		require.True(t, created.Config.Compact)
	})
}

func TestAbandonedCreationEndsInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := timeOutCreation(t, false)
		time.Sleep(2 * outageSeconds * time.Second)
		_, err := f.find(slowTopic.Name)
		require.ErrorIs(t, err, backend.ErrUnknownTopic)
		synctest.Wait()
		require.Equal(t, 1, f.Logged.FilterMessageSnippet("has not completed").Len())
	})
}

func TestCreationEndsWithTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := timeOutCreation(t, true)
		f.Restart()
		_, err := f.find(slowTopic.Name)
		require.ErrorIs(t, err, backend.ErrUnknownTopic)
	})
}

func TestCollidingCreationWaitsForOneThatHasOutlastedItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakes(t)
		f.Create("first", 1)
		f.deps.Server = &slowCreator{Driver: f.deps.Server, up: true}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := f.CreateTopic(ctx, backend.NewTopic{Name: "a.b", Partitions: 1, RefuseCollision: true})
		require.ErrorIs(t, err, errStillCreating)

		_, err = f.CreateTopic(t.Context(), backend.NewTopic{Name: "a_b", Partitions: 1, RefuseCollision: true})
		require.ErrorIs(t, err, backend.ErrTopicCollides)
		_, err = f.CreateTopic(t.Context(), backend.NewTopic{Name: "a_b", Partitions: 1})
		require.NoError(t, err, "the names of one request may collide")
	})
}
