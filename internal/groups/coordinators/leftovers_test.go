package coordinators

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/health/fullness"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// scanClock is the system's clock, except that a scan for expired offsets begins only when the test asks for one.
type scanClock struct{ next chan func() }

// scanInterval tells the timer of the scans from the others.
const scanInterval = 12345 * time.Hour

func (scanClock) Now() time.Time { return time.Now() }

func (c scanClock) AfterFunc(d time.Duration, f func()) func() bool {
	if d != scanInterval {
		return time.AfterFunc(d, f).Stop
	}
	c.next <- f
	return func() bool { return true }
}

// scan returns once the coordinator has finished a scan, and waits for the next.
func (c scanClock) scan() {
	begin := <-c.next
	begin()
	c.next <- <-c.next
}

// loadGroups returns a durable coordinator that has loaded the store's groups, and a function that runs one scan.
func loadGroups(t testing.TB, store backend.Backend, budget int64) (_ *durable.Coordinator, scan func()) {
	cfg, clock := coordinator.DefaultConfig(), scanClock{make(chan func(), 1)}
	cfg.MemoryBudget, cfg.OffsetsCheckInterval = budget, scanInterval
	c := durable.New(cfg, Ledger(store), nil, memory.WithClock(clock))
	require.NoError(t, c.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, c.Stop(context.Background())) })
	clock.next <- <-clock.next
	return c, clock.scan
}

func openIggy(t testing.TB, server iggytest.Addressed) *iggy.Store {
	cfg := iggy.DefaultConfig()
	cfg.Address, cfg.Username, cfg.Password = server.Address(), iggytest.Username, iggytest.Password
	cfg.RequestTimeout, cfg.ConnectTimeout = 5*time.Minute, 5*time.Minute
	catalog, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	store := iggy.New(cfg, catalog, iggy.Options{})
	require.NoError(t, store.Start(t.Context()))
	t.Cleanup(func() { _ = store.Close() }) // a benchmark has closed it already
	return store
}

// stateOfALeftGroup returns what the coordinator saves of a group whose only member has left.
func stateOfALeftGroup(t testing.TB) []byte {
	cfg, ledger := coordinator.DefaultConfig(), new(coordinatortest.Ledger)
	cfg.InitialRebalanceDelay = 0
	c := durable.New(cfg, ledger, nil)
	require.NoError(t, c.Start(t.Context()))
	joined := c.Join(t.Context(), coordinator.JoinRequest{
		Group: "g", SessionTimeout: time.Minute, ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range"}},
	})
	require.Equal(t, coordinator.None, joined.Code)
	c.Leave(t.Context(), "g", []coordinator.Identity{{MemberID: joined.MemberID}})
	require.NoError(t, c.Stop(t.Context()))
	return ledger.State("g")
}

// leftoverID returns a group ID of 40 bytes. The order of the IDs is not that of their numbers.
func leftoverID(i int) string {
	return "job-" + uuid.NewSHA1(uuid.Nil, fmt.Append(nil, i)).String()
}

// addLeftovers stores n groups with one offset each. Group i has committed at(i). If state is not nil, every second
// group also has that saved state. The store has saved its groups since long before.
func addLeftovers(t testing.TB, store backend.Backend, n int, state []byte, at func(i int) time.Time) {
	ctx := t.Context()
	require.NoError(t, store.ChangeEntries(ctx, format.KindOffsetsRetention, map[string][]byte{format.GroupsSavedSince: []byte("1")}))
	topic, err := store.CreateTopic(ctx, backend.NewTopic{Name: "t", Partitions: 1})
	require.NoError(t, err)
	add := func(i int) error {
		commit := backend.Commit{Partition: backend.Partition{Topic: topic.ID}, CommittedOffset: backend.CommittedOffset{CommitTime: at(i)}}
		err := store.CommitOffsets(ctx, leftoverID(i), []backend.Commit{commit})
		if err != nil || state == nil || i%2 == 0 {
			return err
		}
		return store.SaveGroup(ctx, leftoverID(i), state)
	}
	var writes errgroup.Group
	writes.SetLimit(5000) // so that they share syncs
	for i := range n {
		writes.Go(func() error {
			err := add(i)
			for errors.Is(err, backend.ErrUnavailable) || errors.Is(err, backend.ErrOutcomeUnknown) { // Iggy is overloaded
				time.Sleep(100 * time.Millisecond)
				err = add(i)
			}
			return err
		})
	}
	require.NoError(t, writes.Wait())
}

// overfill stores 100 groups, of which group i is i days old, and scans them with a budget that their offsets exceed.
// It returns the ages of those that still have their offset.
func overfill(t *testing.T, store backend.Backend) (c *durable.Coordinator, kept []int) {
	addLeftovers(t, store, 100, nil, func(i int) time.Time { return time.Now().Add(-time.Duration(i) * 24 * time.Hour) })
	c, scan := loadGroups(t, store, 6000)
	scan()
	for i := range 100 {
		offsets, err := store.FetchOffsets(t.Context(), leftoverID(i), nil)
		require.NoError(t, err)
		if len(offsets) > 0 {
			kept = append(kept, i)
		}
	}
	return c, kept
}

func TestTheMemoryBudgetLimitsOffsetsOnIggy(t *testing.T) {
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		c, kept := overfill(t, openIggy(t, start(t)))
		require.NotEmpty(t, kept)
		require.Equal(t, len(kept)-1, kept[len(kept)-1], "the newest groups stay")
		require.InDelta(t, 0.69, c.Fullness()[fullness.OffsetsMemory], 0.02)
	})
}

func TestIggyTellsOtherMetadataFromGroups(t *testing.T) {
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		store := openIggy(t, start(t))
		const added = 100_000
		require.NoError(t, store.ChangeEntries(t.Context(), format.KindOffsetsRetention, map[string][]byte{"filler": make([]byte, added)}))
		require.NoError(t, store.SaveGroup(t.Context(), "large", make([]byte, added)))
		addLeftovers(t, store, 1000, nil, func(int) time.Time { return time.Now() })
		space, err := Ledger(store).(fullness.OffsetMeter).MeasureOffsets(t.Context())
		require.NoError(t, err)
		require.InEpsilon(t, added/float64(2*added+space.Memory), space.Other/space.Used, 0.05)
	})
}

func TestTheMemoryBudgetDeletesNoOffsetsOnTheEmbeddedStore(t *testing.T) {
	store := embeddedtest.Open(t)
	c, kept := overfill(t, store)
	require.Len(t, kept, 100)
	require.NotContains(t, c.Fullness(), fullness.OffsetsMemory)
	require.Contains(t, c.List(t.Context(), coordinator.Filter{}), coordinator.Listing{Group: leftoverID(0), State: coordinator.Empty})
}

func TestAMeasurementIncludesDeletions(t *testing.T) {
	store := embeddedtest.Open(t)
	addLeftovers(t, store, 2, nil, func(int) time.Time { return time.Now() })
	meter := Ledger(store).(fullness.OffsetMeter)
	both, err := meter.MeasureOffsets(t.Context())
	require.NoError(t, err)
	require.NoError(t, store.DeleteOffsets(t.Context(), leftoverID(0)))
	one, err := meter.MeasureOffsets(t.Context())
	require.NoError(t, err)
	require.InEpsilon(t, both.Used/2, one.Used, 0.01)
}

// A scan reads the groups as the load does, but must not take them for outdated.
func TestAScanDropsNoSavedState(t *testing.T) {
	store := embeddedtest.Open(t)
	addLeftovers(t, store, 2, stateOfALeftGroup(t), func(int) time.Time { return time.Now() })
	_, scan := loadGroups(t, store, 1<<20)
	require.NoError(t, recordUnsavedRun(t.Context(), store)) // as if the time of the switch could not be stored
	scan()
	saved := 0
	require.NoError(t, store.EachGroup(t.Context(), func(_ string, state []byte) error {
		saved += min(len(state), 1)
		return nil
	}))
	require.Equal(t, 1, saved)
}
