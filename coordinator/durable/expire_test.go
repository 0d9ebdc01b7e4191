package durable_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/internal/health/fullness"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// meteredLedger has a limit on offsets. Each group has at most one, in the topic "t".
type meteredLedger struct {
	coordinatortest.Ledger
	limit       int
	memoryOfOne int64
	other       int // the data besides offsets that counts towards the limit

	mu         sync.Mutex
	commits    map[string]time.Time
	unreadable string // a group whose offsets cannot be measured
}

func (l *meteredLedger) commit(group string, age time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.commits == nil {
		l.commits = map[string]time.Time{}
	}
	l.commits[group] = time.Now().Add(-age)
	l.Commit(group, "t", l.commits[group])
}

// kept returns the sorted groups that have their offset.
func (l *meteredLedger) kept() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.commits)), func(group string) bool { return len(l.Topics(group)) == 0 })
}

func (l *meteredLedger) MeasureOffsets(context.Context) (fullness.OffsetSpace, error) {
	n := len(l.kept())
	return fullness.OffsetSpace{Used: fullness.Of(n+l.other, l.limit), Other: fullness.Of(l.other, l.limit), Memory: int64(n) * l.memoryOfOne}, nil
}

func (l *meteredLedger) MeasureGroup(_ context.Context, group string) (int64, time.Time, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case group == l.unreadable:
		return 0, time.Time{}, errors.New("unreadable")
	case len(l.Topics(group)) == 0:
		return 0, time.Time{}, nil
	}
	return 1000, l.commits[group], nil
}

// aged returns the names of groups that are 0 to n-1 days old.
func aged(n int) (groups []string) {
	for days := range n {
		groups = append(groups, fmt.Sprintf("%03d days", days))
	}
	return groups
}

func (l *meteredLedger) commitAged(n int) {
	for days, group := range aged(n) {
		l.commit(group, time.Duration(days)*day)
	}
}

// daily returns the defaults, but with one scan a day.
func daily() coordinator.Config {
	cfg := coordinator.DefaultConfig()
	cfg.InitialRebalanceDelay, cfg.OffsetsCheckInterval = 0, day
	return cfg
}

func awaitScan(cfg coordinator.Config) { time.Sleep(cfg.OffsetsCheckInterval + time.Second) }

// runJob lets a member join a group, commit and leave.
func runJob(t *testing.T, c *durable.Coordinator, l *meteredLedger, group string) {
	m := stable(t, c, group, "consumer", subscription(0, "t"))
	l.commit(group, 0)
	leave(t, c, m)
}

func leave(t *testing.T, c *durable.Coordinator, m coordinator.HeartbeatRequest) {
	code, _ := c.Leave(t.Context(), m.Group, []coordinator.Identity{{MemberID: m.MemberID}})
	require.Equal(t, coordinator.None, code)
	synctest.Wait()
}

func listed(t *testing.T, c *durable.Coordinator) (groups []string) {
	for _, l := range c.List(t.Context(), coordinator.Filter{}) {
		groups = append(groups, l.Group)
	}
	return groups
}

func TestOffsetsExpireEarlyOnlyNearTheirLimit(t *testing.T) {
	t.Parallel()
	const budget = 100_000
	for name, test := range map[string]struct {
		groups, limit int
		memoryOfOne   int64
		unreadable    string
		kept          int
	}{
		"below seven eighths":     {groups: 87, limit: 100, kept: 87},
		"at seven eighths":        {groups: 70, limit: 80, kept: 56},
		"the last week stays":     {groups: 9, limit: 2, kept: 7},
		"at the memory budget":    {groups: 100, limit: 1000, memoryOfOne: budget / 100, kept: 100},
		"above the memory budget": {groups: 101, limit: 1000, memoryOfOne: budget / 100, kept: 70},
		"an age is unknown":       {groups: 99, limit: 100, unreadable: "050 days", kept: 99},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg, ledger := daily(), &meteredLedger{limit: test.limit, memoryOfOne: test.memoryOfOne, unreadable: test.unreadable}
				cfg.MaxGroups, cfg.MemoryBudget = 8, budget // most groups are only in the store
				ledger.commitAged(test.groups)
				core, logs := observer.New(zap.WarnLevel)
				c := durable.New(cfg, ledger, zap.New(core))
				require.NoError(t, c.Start(t.Context()))
				defer func() { require.NoError(t, c.Stop(t.Context())) }()
				awaitScan(cfg)

				require.Equal(t, aged(test.kept), ledger.kept())
				require.Equal(t, fullness.Of(int64(test.kept)*test.memoryOfOne, budget), c.Fullness()[fullness.OffsetsMemory])
				warnings := logs.FilterMessageSnippet("nearly filled their limit")
				if lost := test.groups - test.kept; lost > 0 {
					require.Equal(t, 1, warnings.FilterField(zap.Int("groups", lost)).FilterFieldKey("unused_since").Len())
				} else {
					require.Zero(t, warnings.Len())
				}
			})
		})
	}
}

// On Iggy, transactional IDs and all other metadata share the limit.
func TestOffsetsDoNotExpireEarlyIfThatMakesNoRoom(t *testing.T) {
	t.Parallel()
	for other, kept := range map[int]int{900: 50, 830: 39} {
		synctest.Test(t, func(t *testing.T) {
			cfg, ledger := daily(), &meteredLedger{limit: 1000, other: other}
			cfg.OffsetsCheckInterval = time.Minute
			ledger.commitAged(50)
			open(t, cfg, ledger)
			for range 20 {
				awaitScan(cfg)
			}
			require.Equal(t, aged(kept), ledger.kept(), "other data takes %d", other)
		})
	}
}

func TestTheMemoryOfOffsetsShowsBeforeTheFirstScan(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := daily()
		ledger := &meteredLedger{limit: 1000, memoryOfOne: cfg.MemoryBudget / 8}
		ledger.commitAged(16)
		c := open(t, cfg, ledger)
		synctest.Wait()
		require.EqualValues(t, 2, c.Fullness()[fullness.OffsetsMemory])
		require.Len(t, ledger.kept(), 16)
	})
}

func TestTheLoadKeepsTheGroupsThatWereUsedLast(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg, ledger := daily(), &meteredLedger{limit: 1000}
		cfg.MaxGroups = 8
		ledger.commitAged(100)
		c := open(t, cfg, ledger)
		require.Equal(t, aged(7), listed(t, c))
		require.Zero(t, c.Fullness()[fullness.Groups])
		awaitScan(cfg)
		require.Zero(t, ledger.Saves(), "unloading writes nothing")

		runJob(t, c, ledger, "099 days")
		require.Equal(t, append(aged(6), "099 days"), listed(t, c))
		require.Len(t, ledger.kept(), 100)
	})
}

// Only the saved state of an unloaded group says that a member has used it since its last commit.
func TestAnUnloadedGroupKeepsItsLastUse(t *testing.T) {
	t.Parallel()
	for _, createdAgain := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cfg, ledger := daily(), &meteredLedger{limit: 1}
			cfg.MaxGroups = 1
			ledger.commit("quiet", 100*day)
			c := open(t, cfg, ledger)
			leave(t, c, stable(t, c, "quiet", "consumer", subscription(0, "t")))
			runJob(t, c, ledger, "job")
			require.Equal(t, []string{"job"}, listed(t, c))
			if createdAgain { // by a commit that is never stored
				require.Equal(t, coordinator.None, c.CheckCommit(t.Context(), coordinator.HeartbeatRequest{Group: "quiet", Generation: -1}))
			}
			time.Sleep(week + time.Minute)
			require.Contains(t, ledger.kept(), "quiet")
			awaitScan(cfg)
			require.Empty(t, ledger.kept())
			require.Nil(t, ledger.State("quiet"))
			require.Nil(t, ledger.State("job"))
			require.Empty(t, listed(t, c))
		})
	}
}

func TestRemovingAnUnloadedGroupDeletesItsState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg, ledger := daily(), &meteredLedger{limit: 100}
		cfg.MaxGroups = 1
		c := open(t, cfg, ledger)
		for _, group := range []string{"a", "b", "c"} {
			runJob(t, c, ledger, group)
		}
		ledger.Fail(errors.New("down"))
		require.Equal(t, coordinator.CoordinatorNotAvailable, c.Remove(t.Context(), "a"))
		ledger.Fail(nil)
		require.Equal(t, coordinator.GroupIDNotFound, c.Remove(t.Context(), "a"), "DeleteGroups then goes by the offsets")
		require.Nil(t, ledger.State("a"))
		synctest.Wait()
		require.Equal(t, []string{"c"}, listed(t, c))

		require.Equal(t, coordinator.None, c.CheckCommit(t.Context(), coordinator.HeartbeatRequest{Group: "b", Generation: -1}))
		require.Equal(t, coordinator.None, c.Remove(t.Context(), "b"))
		require.Nil(t, ledger.State("b"))
		require.Zero(t, c.Count().Bytes)
	})
}

// history runs 40 days of random jobs and restarts, and returns the groups that have offsets after each day.
func history(t *testing.T, seed uint64, retention time.Duration) (kept [][]string) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 0)) // #nosec G404 -- a repeatable test
		cfg, ledger := daily(), &meteredLedger{limit: 1000}
		cfg.MaxGroups, cfg.OffsetsRetention, cfg.OffsetsCheckInterval = 1+random.IntN(12), retention, 23*time.Hour
		c := open(t, cfg, ledger)
		for range 40 {
			group := fmt.Sprint("g", random.IntN(12))
			switch random.IntN(5) {
			case 0:
				require.NoError(t, c.Stop(t.Context()))
				c = open(t, cfg, ledger)
			case 1:
				require.Equal(t, coordinator.None, c.CheckCommit(t.Context(), coordinator.HeartbeatRequest{Group: group, Generation: -1}))
				ledger.commit(group, 0)
			case 2:
				leave(t, c, stable(t, c, group, "consumer", subscription(0, "t")))
			default:
				runJob(t, c, ledger, group)
			}
			time.Sleep(day + time.Second)
			kept = append(kept, ledger.kept())
		}
	})
	return kept
}

// randomRetentions returns two retentions in their order. The longer one may be the default.
func randomRetentions(random *rand.Rand) (shorter, longer time.Duration) {
	shorter = time.Duration(1+random.IntN(20*24)) * time.Hour
	if random.IntN(4) == 0 {
		return shorter, 0
	}
	return shorter, shorter + time.Duration(random.IntN(20*24))*time.Hour
}

func TestALongerRetentionNeverDeletesMoreOffsets(t *testing.T) {
	t.Parallel()
	differences := 0
	for seed := range uint64(30) {
		shorter, longer := randomRetentions(rand.New(rand.NewPCG(seed, 1))) // #nosec G404 -- a repeatable test
		few, many := history(t, seed, shorter), history(t, seed, longer)
		for i := range few {
			require.Subset(t, many[i], few[i], "seed %d, day %d", seed, i)
			differences += len(many[i]) - len(few[i])
		}
	}
	require.Positive(t, differences)
}

// A scan chooses its cutoff before it applies the retention, so the rule also holds for a store that is nearly full.
func TestALongerRetentionNeverDeletesMoreOffsetsOfAFullStore(t *testing.T) {
	t.Parallel()
	const groups = 40
	scan := func(seed uint64, retention time.Duration) (kept, recent []string) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0)) // #nosec G404 -- a repeatable test
			cfg, ledger := quick(), &meteredLedger{limit: 20 + random.IntN(40)}
			cfg.MaxGroups, cfg.OffsetsRetention = 1+random.IntN(50), retention
			for i := range groups {
				age := time.Duration(random.IntN(30*24)) * time.Hour
				ledger.commit(fmt.Sprint(i), age)
				if age < min(week, cfg.EffectiveOffsetsRetention()) {
					recent = append(recent, fmt.Sprint(i))
				}
			}
			open(t, cfg, ledger)
			awaitScan(cfg)
			kept = ledger.kept()
		})
		return kept, recent
	}
	var byRetention, early int
	for seed := range uint64(100) {
		shorter, longer := randomRetentions(rand.New(rand.NewPCG(seed, 1))) // #nosec G404 -- a repeatable test
		few, _ := scan(seed, shorter)
		many, recent := scan(seed, longer)
		require.Subset(t, many, few, "seed %d", seed)
		require.Subset(t, many, recent, "seed %d", seed)
		byRetention += len(many) - len(few)
		if longer == 0 { // no retention applies
			early += groups - len(many)
		}
	}
	require.Positive(t, byRetention)
	require.Positive(t, early)
}
