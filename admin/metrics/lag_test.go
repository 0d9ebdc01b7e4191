package metrics

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestMain(m *testing.M) { iggytest.Main(m) }

// fake is a store with one topic of two partitions that end at 100 and 200.
type fake struct {
	id        uuid.UUID
	committed map[string]map[backend.Partition]backend.CommittedOffset
	bounds    atomic.Int64                                   // calls
	looks     int                                            // calls of OffsetGroups
	hang      func(context.Context, backend.Partition) error // before the bounds are returned
}

func newFake() *fake {
	return &fake{id: uuid.New(), committed: map[string]map[backend.Partition]backend.CommittedOffset{}}
}

func (f *fake) commit(group string, offsets ...int64) {
	f.committed[group] = map[backend.Partition]backend.CommittedOffset{}
	for i, o := range offsets {
		f.committed[group][backend.Partition{Topic: f.id, Index: int32(i)}] = backend.CommittedOffset{Offset: o}
	}
}

func (f *fake) AllTopics(context.Context) ([]backend.Topic, error) {
	return []backend.Topic{{Name: "orders", ID: f.id, Partitions: 2}}, nil
}

func (f *fake) OffsetGroups(context.Context) ([]string, error) {
	f.looks++
	var names []string
	for name := range f.committed {
		names = append(names, name)
	}
	slices.Sort(names)
	return names, nil
}

func (f *fake) FetchOffsets(_ context.Context, group string, _ []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	return f.committed[group], nil
}

func (f *fake) Bounds(ctx context.Context, p backend.Partition) (backend.Bounds, error) {
	f.bounds.Add(1)
	if f.hang != nil {
		if err := f.hang(ctx, p); err != nil {
			return backend.Bounds{}, err
		}
	}
	if p.Index > 1 {
		return backend.Bounds{}, backend.ErrUnknownPartition
	}
	return backend.Bounds{End: 100 * int64(p.Index+1)}, nil
}

func (f *fake) LogDir(ctx context.Context) (backend.LogDir, error) {
	return backend.LogDir{Total: 1000, Usable: -1}, ctx.Err()
}

func (f *fake) Sizes(context.Context, uuid.UUID) ([]int64, error) { return []int64{10, 20}, nil }

// scrape returns what a collector shows of one metric, sorted.
func scrape(t *testing.T, c prometheus.Collector, name string) []string {
	t.Helper()
	r := prometheus.NewPedanticRegistry()
	require.NoError(t, r.Register(c))
	families, err := r.Gather()
	if s, ok := c.(*stored); ok {
		families, err = s.gatherer(r).Gather()
	}
	require.NoError(t, err)
	var out []string
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() != "kafka_gateway_"+name {
				continue
			}
			var labels []string
			for _, l := range m.Label {
				labels = append(labels, l.GetValue())
			}
			out = append(out, strings.TrimSpace(fmt.Sprint(strings.Join(labels, "/"), " ", m.GetGauge().GetValue()+m.GetCounter().GetValue())))
		}
	}
	return out
}

func opened(s store, c Config) *stored {
	out := newStored(s, c)
	out.gate.Open()
	return out
}

func TestLag(t *testing.T) {
	t.Parallel()
	f := newFake()
	f.commit("billing", 90, 250, 7) // ahead of an end that was read before; of a partition that is gone
	f.commit("audit", 100)
	f.committed["billing"][backend.Partition{Topic: uuid.New()}] = backend.CommittedOffset{Offset: 1} // of a topic that is gone
	s := opened(f, DefaultConfig())
	require.Equal(t, []string{"audit/0/orders 0", "billing/0/orders 10", "billing/1/orders 0"}, scrape(t, s, "consumer_lag_records"))
	require.Equal(t, []string{"0"}, scrape(t, s, "consumer_lag_omitted_groups"))
	require.Equal(t, []string{"1"}, scrape(t, s, "topics"))
	require.Equal(t, []string{"2"}, scrape(t, s, "partitions"))
	require.Equal(t, []string{"orders 30"}, scrape(t, s, "topic_size_bytes"))
	require.Equal(t, []string{"1000"}, scrape(t, s, "log_dir_bytes"))
	require.Empty(t, scrape(t, s, "log_dir_usable_bytes"), "it is not known")
	require.Equal(t, 1, f.looks, "scrapes share one look")
	require.EqualValues(t, 3, f.bounds.Load(), "each partition is asked once")
}

// Groups are reported whole, up to the limit. The rest are counted.
func TestLagIsCapped(t *testing.T) {
	t.Parallel()
	f := newFake()
	for _, group := range []string{"a", "b", "c", "d"} {
		f.commit(group, 1, 2)
	}
	f.commit(strings.Repeat("x", maxName+1), 1)
	s := opened(f, Config{LagSeriesMax: 5, LagInterval: time.Hour})
	require.Len(t, scrape(t, s, "consumer_lag_records"), 4)
	require.Equal(t, []string{"3"}, scrape(t, s, "consumer_lag_omitted_groups"))

	s = opened(f, Config{LagSeriesMax: 0, LagInterval: time.Hour})
	require.Empty(t, scrape(t, s, "consumer_lag_records"))

	s = opened(f, DefaultConfig())
	require.Len(t, scrape(t, s, "consumer_lag_records"), 8)
	require.Equal(t, []string{"1"}, scrape(t, s, "consumer_lag_omitted_groups"), "the one with the long name")
}

type listed []coordinator.Listing

func (l listed) List(context.Context, coordinator.Filter) []coordinator.Listing { return l }

// holding has classic groups with one member, and the partitions of "orders" that it holds.
type holding map[string][]int32

func (h holding) Describe(_ context.Context, ids []string, _ coordinator.DescribeBudget) ([]coordinator.Description, error) {
	held := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "orders", Partitions: h[ids[0]]}, {Topic: "gone", Partitions: []int32{0}}}}
	return []coordinator.Description{{ProtocolType: "consumer", Members: []coordinator.MemberDescription{{Assignment: held.AppendTo(nil)}}}}, nil
}

func TestLagWithoutACommit(t *testing.T) {
	t.Parallel()
	f := newFake()
	f.commit("billing", 100)
	f.commit("stopped", 1)
	live := liveGroups{
		listed{{Group: "billing", State: coordinator.Stable}, {Group: "new", State: coordinator.Stable}},
		holding{"billing": {0, 1}, "new": {-1, 0, 1, 2}},
	}
	for limit, want := range map[int][]string{3: {"billing/1/orders 200", "new/0/orders 100", "new/1/orders 200"}, 2: {"billing/1/orders 200"}} {
		s := opened(f, Config{LagSeriesMax: limit, LagInterval: time.Hour})
		s.live = live
		require.Equal(t, want, scrape(t, s, "consumer_uncommitted_lag_records"))
		require.Equal(t, []string{"billing/0/orders 0", "stopped/0/orders 99"}, scrape(t, s, "consumer_lag_records"), "these are not displaced")
		require.Equal(t, []string{fmt.Sprint(3 - limit)}, scrape(t, s, "consumer_lag_omitted_groups"))
	}
}

func TestLeastRecentlyUsedGroupsAreOmittedFirst(t *testing.T) {
	t.Parallel()
	f := newFake()
	for group, age := range map[string]time.Duration{"a": 3 * time.Hour, "b": 2 * time.Hour, "recent": time.Hour, "stuck": 4 * time.Hour} {
		f.committed[group] = map[backend.Partition]backend.CommittedOffset{{Topic: f.id}: {Offset: 99, CommitTime: time.Now().Add(-age)}}
	}
	byUse := []string{"stuck/0/orders 1", "recent/0/orders 1", "b/0/orders 1", "a/0/orders 1"}
	for limit := 1; limit <= len(byUse); limit++ {
		s := opened(f, Config{LagSeriesMax: limit, LagInterval: time.Hour})
		s.live = liveGroups{listed{{Group: "a", State: coordinator.Empty}, {Group: "stuck", State: coordinator.Stable}}, holding{}}
		require.ElementsMatch(t, byUse[:limit], scrape(t, s, "consumer_lag_records"))
		require.Equal(t, []string{fmt.Sprint(len(byUse) - limit)}, scrape(t, s, "consumer_lag_omitted_groups"))
	}
}

// A group's name may be any bytes; labels are text.
func TestNamesThatAreNoText(t *testing.T) {
	t.Parallel()
	f := newFake()
	f.commit("a\xffb", 99)
	require.Equal(t, []string{`"a\xffb"/0/orders 1`}, scrape(t, opened(f, DefaultConfig()), "consumer_lag_records"))
}

// A store that hangs delays a scrape only until the timeout. The groups found so far are
// reported, and the rest counted.
func TestStoreThatHangs(t *testing.T) { synctest.Test(t, storeThatHangs) }

func storeThatHangs(t *testing.T) {
	f := newFake()
	f.commit("a", 1)
	f.commit("b", 1, 1)
	f.hang = func(ctx context.Context, p backend.Partition) error {
		if p.Index == 0 {
			return nil
		}
		<-ctx.Done()
		return ctx.Err()
	}
	s := opened(f, DefaultConfig())
	began := time.Now()
	require.Equal(t, []string{"a/0/orders 99"}, scrape(t, s, "consumer_lag_records"))
	require.Equal(t, storeTimeout*3/4, time.Since(began))
	require.Equal(t, []string{"1"}, scrape(t, s, "consumer_lag_omitted_groups"))
	require.Equal(t, []string{"1"}, scrape(t, s, "store_look_errors_total"))
	require.Equal(t, []string{"1000"}, scrape(t, s, "log_dir_bytes"))
}

func TestFailingPartitionOmitsOnlyItsGroups(t *testing.T) {
	failures := map[string]func(context.Context) error{
		"unavailable": func(context.Context) error { return backend.ErrUnavailable },
		"damaged":     func(context.Context) error { return backend.ErrStorage },
		"hanging":     func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	}
	for name, fail := range failures {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake()
				f.commit("a", 1)
				f.commit("b", 1, 1)
				f.commit("c", 2)
				f.hang = func(ctx context.Context, p backend.Partition) error {
					if p.Index == 1 {
						return fail(ctx)
					}
					return nil
				}
				s := opened(f, DefaultConfig())
				require.Equal(t, []string{"a/0/orders 99", "c/0/orders 98"}, scrape(t, s, "consumer_lag_records"))
				require.Equal(t, []string{"1"}, scrape(t, s, "consumer_lag_omitted_groups"))
			})
		})
	}
}

// Before the start and after the stop of the store nothing is asked of it.
func TestOnlyWhileOpen(t *testing.T) {
	t.Parallel()
	f := newFake()
	s := newStored(f, DefaultConfig())
	require.Empty(t, scrape(t, s, "topics"))
	s.gate.Open()
	require.NotEmpty(t, scrape(t, s, "topics"))
	require.NoError(t, s.gate.Shut(t.Context()))
	require.Empty(t, scrape(t, s, "topics"))
	require.Equal(t, 1, f.looks)
}

type counts struct{}

func (counts) Count() coordinator.Counts {
	return coordinator.Counts{Groups: map[coordinator.State]int{coordinator.Stable: 2}, Members: 5, Bytes: 700, Rebalances: 9}
}

func TestGroups(t *testing.T) {
	t.Parallel()
	require.NoError(t, testutil.CollectAndCompare(newGroups(counts{}), strings.NewReader(`
# HELP kafka_gateway_group_members Members of all consumer groups.
# TYPE kafka_gateway_group_members gauge
kafka_gateway_group_members 5
# HELP kafka_gateway_group_memory_bytes Memory used by consumer groups, limited by groups.memory_budget.
# TYPE kafka_gateway_group_memory_bytes gauge
kafka_gateway_group_memory_bytes 700
# HELP kafka_gateway_group_rebalances_total Completed rebalances across all groups.
# TYPE kafka_gateway_group_rebalances_total counter
kafka_gateway_group_rebalances_total 9
# HELP kafka_gateway_groups Consumer groups, by state.
# TYPE kafka_gateway_groups gauge
kafka_gateway_groups{state="Assigning"} 0
kafka_gateway_groups{state="CompletingRebalance"} 0
kafka_gateway_groups{state="Empty"} 0
kafka_gateway_groups{state="NotReady"} 0
kafka_gateway_groups{state="PreparingRebalance"} 0
kafka_gateway_groups{state="Reconciling"} 0
kafka_gateway_groups{state="Stable"} 2
`)))
}

// Control characters are escaped, and a name that looks like the result keeps its own series.
func TestControlCharactersInNames(t *testing.T) {
	t.Parallel()
	f := newFake()
	f.commit("a\x1b\r", 99)
	f.commit(`"a\x1b\r"`, 98)
	require.ElementsMatch(t, []string{`"a\x1b\r"/0/orders 1`, `"\"a\\x1b\\r\""/0/orders 2`},
		scrape(t, opened(f, DefaultConfig()), "consumer_lag_records"))
}
