package journal

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

const powerSeeds = 150

// unsynced has the default write-back time, and a compaction every few commits.
func unsynced(o *Options) { o.WriteBack, o.FloorRecords = 0, 5 }

// outage is a journal whose server may lose everything that it has stored since sync.
type outage struct {
	t       *testing.T
	random  *rand.Rand
	server  *fakeServer
	client  *fakeClient
	journal *Journal
	// count is the last acknowledged value of the key "count".
	count  int
	synced map[string]int // the number of messages, by topic
}

func newOutage(t *testing.T, seed uint64, change ...func(*Options)) *outage {
	o := &outage{t: t, random: rand.New(rand.NewPCG(seed, 0)), server: newFakeServer()}
	o.client = o.server.connect()
	o.journal = open(t, o.client, append(change, unsynced)...)
	set(t, o.journal, "old", "kept")
	o.commit()
	return o
}

// commit makes enough commits for none, one or several compactions.
func (o *outage) commit() {
	for range 1 + o.random.IntN(40) {
		o.count++
		set(o.t, o.journal, "count", strconv.Itoa(o.count))
	}
	synctest.Wait()
}

func (o *outage) sync() {
	o.server.mu.Lock()
	defer o.server.mu.Unlock()
	o.synced = map[string]int{}
	for name, topic := range o.server.streams[testStream] {
		o.synced[name] = len(topic.messages)
	}
}

// failPower cuts each topic: not at all, as far as possible, or anywhere between.
func (o *outage) failPower() {
	o.server.mu.Lock()
	defer o.server.mu.Unlock()
	topics := o.server.streams[testStream]
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		recent := len(topics[name].messages) - o.synced[name]
		kept := []int{0, recent, o.random.IntN(recent + 1)}[o.random.IntN(3)]
		topics[name].messages = topics[name].messages[:o.synced[name]+kept]
	}
}

func (o *outage) crash() {
	o.client.die()
	_ = o.journal.Close()
}

// restart starts a gateway, and accepts a loss if the error advises that. It reports whether it had to.
func (o *outage) restart() (accepted bool) {
	opts := options()
	unsynced(&opts)
	o.client = o.server.connect()
	j, err := Open(o.t.Context(), o.client, opts)
	if opts.AcceptLoss = err != nil; opts.AcceptLoss {
		require.ErrorIs(o.t, err, backend.ErrStorage)
		require.ErrorContains(o.t, err, "iggy.accept_truncation")
		j, err = Open(o.t.Context(), o.client, opts)
		require.NoError(o.t, err)
	}
	o.journal = j
	return opts.AcceptLoss
}

// requireCount checks that the journal has the commits up to one.
func (o *outage) requireCount(atLeast int) {
	content := all(o.journal)
	require.Equal(o.t, "kept", content["old"])
	count, err := strconv.Atoi(content["count"])
	require.NoError(o.t, err)
	require.GreaterOrEqual(o.t, count, atLeast)
	o.count = count
}

func TestPowerFailureTakesOnlyTheLatestCommits(t *testing.T) {
	t.Parallel()
	refusals := 0
	for seed := range uint64(powerSeeds) {
		synctest.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			o := newOutage(t, seed)
			for range 3 { // the later ones may meet the recovery from the first
				o.sync()
				durable := o.count
				if o.random.IntN(3) > 0 {
					o.commit()
				}
				o.crash()
				o.failPower()
				o.sync()
				if o.restart() {
					refusals++
				}
				o.requireCount(durable)
				synctest.Wait()
				o.crash()
				o.failPower()
				o.restart()
				o.requireCount(durable)
			}
			o.commit()
			require.NoError(t, o.journal.Close())
			require.False(t, o.restart(), "a loss is accepted once")
			o.requireCount(o.count)
			require.NoError(t, o.journal.Close())
		})
	}
	require.NotZero(t, refusals, "some seed leaves a seal whose successor is incomplete")
}

// The owner outlives the server, and another gateway starts before it has noticed the loss.
func TestPowerFailureCostsARunningOwnerNothing(t *testing.T) {
	t.Parallel()
	for seed := range uint64(powerSeeds) {
		synctest.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			o := newOutage(t, seed, standby)
			o.sync()
			o.commit()
			o.failPower()

			ctx, cancel := context.WithTimeout(t.Context(), 3*testLease)
			defer cancel()
			opts := options()
			unsynced(&opts)
			standby(&opts)
			rival := make(chan error)
			go func() {
				j, err := Open(ctx, o.server.connect(), opts)
				if err == nil {
					_ = j.Close()
				}
				rival <- err
			}()
			synctest.Wait()
			o.commit()
			require.Error(t, <-rival, "the owner is alive")
			o.commit()
			require.NoError(t, o.journal.Close())
			require.False(t, o.restart())
			o.requireCount(o.count)
			require.NoError(t, o.journal.Close())
		})
	}
}

// The owner has gone back to an earlier generation for its repair, where a successor finds its lease.
func TestRepairSealsTheGenerationThatOthersRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		j := open(t, s.connect(), unsynced)
		defer j.Close()
		for i := 0; len(s.names()) == 1; i++ {
			set(t, j, "a", fmt.Sprint(i))
			synctest.Wait()
		}
		s.mu.Lock()
		old, current := s.streams[testStream]["state-1"], s.streams[testStream]["state-2"]
		old.messages, current.messages = old.messages[:len(old.messages)-1], nil
		s.mu.Unlock()

		set(t, j, "b", "1")
		synctest.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		last, err := decode(old.messages[len(old.messages)-1].Payload)
		require.NoError(t, err)
		require.Equal(t, kindSeal, last.kind)
		require.EqualValues(t, 3, last.number)
	})
}

func TestFrequentTakeoversKeepFewGenerations(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeServer()
		for range 20 {
			j := open(t, s.connect(), unsynced)
			time.Sleep(time.Minute) // the renewals cause one or two compactions
			require.NoError(t, j.Close())
		}
		names := s.names()
		require.NotContains(t, names, "state-1")
		require.Less(t, len(names), 12)
		require.Greater(t, len(names), 2)
		for range 4 { // without compactions
			j := open(t, s.connect(), func(o *Options) { o.WriteBack = 0 })
			time.Sleep(time.Minute)
			require.NoError(t, j.Close())
		}
		require.Len(t, s.names(), 1)
	})
}

func TestReplacedGenerationsGoAfterTheWriteBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, 1)
		for len(o.server.names()) < 3 {
			o.commit()
		}
		require.NoError(t, o.journal.Close())
		o.journal = open(t, o.server.connect(), func(o *Options) { o.WriteBack = 0 })
		defer o.journal.Close()
		time.Sleep(time.Minute)
		require.Contains(t, o.server.names(), "state-1", "also after a restart")
		time.Sleep(2 * time.Minute)
		require.Len(t, o.server.names(), 1)
	})
}
