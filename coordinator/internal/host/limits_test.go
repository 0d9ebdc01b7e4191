package host

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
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

func TestUnusedGroupsMakeRoomForANewOne(t *testing.T) {
	limits := map[string]func(c *Host){
		"max_groups":    func(c *Host) { c.cfg.MaxGroups = c.countGroups() },
		"memory_budget": func(c *Host) { c.cfg.MemoryBudget = c.totals.bytes.Load() },
	}
	for key, lower := range limits {
		for name, create := range creations {
			t.Run(key+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, logs := observed(t, quick(), 5*time.Minute, WithPersistence(saveNothing))
					defer c.Close(t.Context())
					for age := range 99 {
						id := fmt.Sprint("age-", age*10%99) // not in the order of their ages
						require.NoError(t, c.Restore(id, nil))
						c.NoteCommit(id, time.Now().Add(-time.Duration(age*10%99)*time.Hour))
					}
					lower(c)
					require.Equal(t, coordinator.None, create(t.Context(), c))

					ids := c.IDs()
					require.InDelta(t, 85, len(ids), 5, "about an eighth has left")
					want := []string{"first", "new"}
					for age := range len(ids) - 2 {
						want = append(want, fmt.Sprint("age-", age))
					}
					require.ElementsMatch(t, want, ids)
					require.Len(t, c.List(t.Context(), coordinator.Filter{}), len(ids))
					require.Equal(t, 1, logs.Len())
					require.Equal(t, 1, logs.FilterMessageSnippet("leave memory").Len())
				})
			})
		}
	}
}

func TestUnusedGroupsMakeRoomForALargeRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quick()
		cfg.MemoryBudget = 400 << 10
		c, _ := observed(t, cfg, 5*time.Minute, WithPersistence(saveNothing))
		defer c.Close(t.Context())
		for i := range 1000 {
			require.NoError(t, c.Restore(fmt.Sprint(i), nil))
			c.MakeRoom()
		}
		large := newcomer("new", "b")
		large.Protocols = []coordinator.Protocol{{Name: "range", Metadata: make([]byte, 100<<10)}}
		require.Equal(t, coordinator.None, c.Join(t.Context(), large).Code)
		require.LessOrEqual(t, c.Count().Bytes, cfg.MemoryBudget)
		require.Greater(t, c.countGroups(), 50)
	})
}

func TestAGroupStaysInMemoryUntilItIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quick()
		cfg.MaxGroups = 1
		var failing atomic.Bool
		c, _ := observed(t, cfg, 10*time.Second, WithPersistence(func(context.Context, string, []byte) error {
			if failing.Load() {
				return errors.New("the store is down")
			}
			return nil
		}))
		defer c.Close(t.Context())
		c.Run()
		failing.Store(true)
		time.Sleep(time.Minute) // the member's session expires
		require.Equal(t, coordinator.CoordinatorNotAvailable, creations["commit"](t.Context(), c))
		failing.Store(false)
		time.Sleep(2 * time.Minute)
		require.Equal(t, coordinator.None, creations["commit"](t.Context(), c))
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

			c.Run()
			time.Sleep(time.Minute) // the member's session expires
			require.Equal(t, fullness.Ratios{fullness.Groups: 0, fullness.GroupMemory: 0}, c.Fullness())
		})
	}
}
