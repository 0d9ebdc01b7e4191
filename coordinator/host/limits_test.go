package host

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/health/cause"
)

// creations are the requests that create the group "new".
var creations = map[string]func(context.Context, *Host) coordinator.Code{
	"join": func(ctx context.Context, c *Host) coordinator.Code { return c.Join(ctx, newcomer("new", "b")).Code },
	"commit": func(ctx context.Context, c *Host) coordinator.Code {
		return c.CheckCommit(ctx, coordinator.HeartbeatRequest{Group: "new", Generation: -1})
	},
	"consumer": func(ctx context.Context, c *Host) coordinator.Code {
		return c.ConsumerHeartbeat(ctx, coordinator.ConsumerHeartbeatRequest{
			Group: "new", MemberID: "b", RebalanceTimeout: time.Minute, Topics: []string{"t"}, Owned: []coordinator.TopicPartitions{},
		}).Code
	},
	"share": func(ctx context.Context, c *Host) coordinator.Code {
		return c.ShareHeartbeat(ctx, coordinator.ShareHeartbeatRequest{Group: "new", MemberID: "b", Topics: []string{"t"}}).Code
	},
}

// observed returns a host with one group of one member, and its log.
func observed(t *testing.T, cfg coordinator.Config, session time.Duration, options ...Option) (*Host, *observer.ObservedLogs) {
	core, logs := observer.New(zap.WarnLevel)
	plugins, err := Plugins{Log: zap.New(core)}.Options(cfg)
	require.NoError(t, err)
	c := New(cfg, append(plugins, options...)...)
	first := newcomer("first", "a")
	first.SessionTimeout, first.RebalanceTimeout = session, session
	require.Equal(t, coordinator.None, c.Join(t.Context(), first).Code)
	return c, logs
}

func TestRefusalNamesItsLimitOnceAMinute(t *testing.T) {
	limits := map[string]func(c *Host){
		"groups.max_groups":        func(c *Host) { c.cfg.MaxGroups = 1 },
		"groups.max_total_members": func(c *Host) { c.cfg.MaxTotalMembers = 1 },
		"groups.memory_budget":     func(c *Host) { c.cfg.MemoryBudget = c.totals.bytes.Load() },
	}
	for key, lower := range limits {
		for name, create := range creations {
			if name == "commit" && key == "groups.max_total_members" {
				continue // it adds no member
			}
			t.Run(key+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, logs := observed(t, quick(), 5*time.Minute, WithPersistence(func(context.Context, string, []byte) error { return nil }))
					defer c.Close(t.Context())
					lower(c)
					for range 9 {
						ctx := cause.WithNotes(t.Context())
						require.Equal(t, coordinator.CoordinatorNotAvailable, create(ctx, c))
						require.ErrorContains(t, cause.Since(ctx, time.Now()), key)
						time.Sleep(10 * time.Second)
					}
					require.Equal(t, 2, logs.Len())
					require.Equal(t, 2, logs.FilterMessageSnippet(key).FilterField(zap.String("group", "new")).Len())
				})
			})
		}
	}
}

func TestLimitIsNotLoggedIfASweepFreesCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quick()
		cfg.MaxGroups = 1
		c, logs := observed(t, cfg, 10*time.Second)
		time.Sleep(2 * time.Minute)
		require.Equal(t, coordinator.None, creations["join"](t.Context(), c))
		require.Zero(t, logs.FilterMessageSnippet("is reached").Len())
	})
}
