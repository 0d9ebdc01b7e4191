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
	"github.com/iggykafka/gateway/internal/health/fullness"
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
					c, logs := observed(t, quick(), 5*time.Minute, WithPersistence(saveNothing))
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

func saveNothing(context.Context, string, []byte) error { return nil }

func TestLastEighthOfTheMemoryBudgetIsForExistingGroups(t *testing.T) {
	const budget = 8_000_000
	for name, create := range creations {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := quick()
				cfg.MemoryBudget = budget
				c, logs := observed(t, cfg, 5*time.Minute, WithPersistence(saveNothing))
				defer c.Close(t.Context())
				c.totals.bytes.Store(budget / 8 * 7)

				ctx := cause.WithNotes(t.Context())
				require.Equal(t, coordinator.CoordinatorNotAvailable, create(ctx, c))
				require.ErrorIs(t, cause.Since(ctx, time.Now()), errNearMemoryBudget)
				require.Equal(t, 1, logs.FilterMessageSnippet("seven eighths of groups.memory_budget").Len())
				require.EqualValues(t, budget/8*7, c.totals.bytes.Load(), "a refusal keeps no reservation")

				require.NoError(t, c.Restore("stored", nil))
				require.Equal(t, coordinator.None, c.Join(ctx, newcomer("stored", "b")).Code, "a stored group loads, and can grow")

				c.totals.bytes.Store(budget / 4 * 3)
				require.Equal(t, coordinator.None, create(ctx, c))
			})
		})
	}
}

func TestGroupsThatAreNotPersistentMayUseTheWholeMemoryBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := observed(t, quick(), 5*time.Minute)
		c.totals.bytes.Store(c.cfg.MemoryBudget / 16 * 15)
		require.Equal(t, coordinator.None, creations["join"](t.Context(), c))
	})
}

func TestFullnessCountsOnlyTheGroupsThatWillStay(t *testing.T) {
	for _, persistent := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cfg := quick()
			cfg.MaxGroups = 4
			var options []Option
			if persistent {
				options = append(options, WithPersistence(saveNothing))
			}
			c, _ := observed(t, cfg, 10*time.Second, options...)
			if persistent {
				defer c.Close(t.Context())
			}
			want := fullness.Ratios{fullness.Groups: 0.25, fullness.GroupMemory: float64(c.Count().Bytes) / float64(cfg.MemoryBudget)}
			require.Equal(t, want, c.Fullness())

			time.Sleep(time.Minute) // the member's session expires
			if !persistent {
				want = fullness.Ratios{fullness.Groups: 0, fullness.GroupMemory: 0}
			}
			require.Equal(t, want, c.Fullness())
		})
	}
}
