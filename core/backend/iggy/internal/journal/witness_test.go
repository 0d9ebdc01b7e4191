package journal

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	logobserver "go.uber.org/zap/zaptest/observer"
)

// snapshot returns a function that takes the journal's stream back to its present state.
func (s *fakeServer) snapshot() (restore func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	saved := map[string]*fakeTopic{}
	for name, topic := range s.streams[testStream] {
		saved[name] = &fakeTopic{created: topic.created, messages: slices.Clone(topic.messages)}
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.streams[testStream] = saved
	}
}

func TestStandbyReportsAnOlderSnapshot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		floorRecords int64
		restored     bool
		reports      int
	}{
		"same generation":    {floorRecords: 10_000, restored: true, reports: 1},
		"earlier generation": {floorRecords: 5, restored: true, reports: 1},
		"nothing lost":       {floorRecords: 5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeServer()
				client := s.connect()
				owner := open(t, client, standby, func(o *Options) { o.FloorRecords = c.floorRecords })
				core, logs := logobserver.New(zap.ErrorLevel)
				active := standBy(t, s.connect(), func(o *Options) { o.Log = zap.New(core) })
				restore := s.snapshot()
				for i := range 30 {
					set(t, owner, "a", fmt.Sprint(i))
					time.Sleep(time.Second)
				}
				client.die()
				if c.restored {
					restore()
				}

				require.NoError(t, (<-active).Close())
				require.Error(t, owner.Close())
				require.Equal(t, c.reports, logs.FilterMessageSnippet("Iggy has lost acknowledged writes").Len())
			})
		})
	}
}

func TestStandbyReportsNoLossOnALaggingCluster(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeServer()
			owner := open(t, s.connect(), standby, func(o *Options) { o.FloorRecords = 5 })
			core, logs := logobserver.New(zap.ErrorLevel)
			o := options()
			standby(&o)
			o.Log = zap.New(core)
			closed := make(chan error)
			go func() {
				j, err := Open(t.Context(), newLaggingCluster(s, seed), o)
				if err == nil {
					_ = j.Close() // the cluster may drop its release
				}
				closed <- err
			}()
			for i := range 30 {
				set(t, owner, "a", fmt.Sprint(i))
				time.Sleep(time.Second)
			}
			require.NoError(t, owner.Close())
			require.NoError(t, <-closed)
			require.Empty(t, logs.All())
		})
	}
}
