package embedded_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// chain is a client whose every write begins after the last one was acknowledged. At any instant, a store
// therefore has exactly its first writes. Write n stores the number n in the place places[n].
type chain struct {
	places []int
	logs   []backend.Partition
	table  backend.Partition
	ledger backend.Partition
}

// The places from 0 on are the chain's logs.
const (
	inOffset      = -1 - iota // a committed offset
	inTable                   // a key of a compacted topic
	inTransaction             // a committed record, which follows an aborted one
)

func newChain(b *box, random *rand.Rand, length int) *chain {
	// The logs are far apart among many partitions, so that a cut of one at a time would let writes through.
	const partitions, used = 2000, 4
	topic, err := b.store.CreateTopic(b.Context(), backend.NewTopic{
		Name: "logs", Partitions: partitions, Overrides: map[string]string{"segment.ms": "200", "retention.ms": "-1"},
	})
	require.NoError(b, err)
	c := &chain{
		table:  newTopic(b, "table", "cleanup.policy", "compact", "segment.ms", "20", "min.cleanable.dirty.ratio", "0"),
		ledger: newTopic(b, "ledger", "retention.ms", "-1"),
	}
	for i := range int32(used) {
		c.logs = append(c.logs, backend.Partition{Topic: topic.ID, Index: i * partitions / used})
	}
	for range length {
		c.places = append(c.places, random.IntN(used-inTransaction)+inTransaction)
	}
	return c
}

func (c *chain) write(b *box, n int) {
	batch := recordtest.New(recordtest.Record{Key: []byte("key"), Value: fmt.Append(nil, n)}).At(int64(n))
	switch place := c.places[n]; place {
	case inOffset:
		commit := backend.Commit{Partition: c.table, CommittedOffset: backend.CommittedOffset{Metadata: fmt.Sprint(n)}}
		require.NoError(b, b.store.CommitOffsets(b.Context(), "g", []backend.Commit{commit}))
	case inTable:
		require.NoError(b, appendOne(b.store, c.table, batch).Err)
	case inTransaction:
		for i, outcome := range []bool{abortMarker, commitMarker} {
			producer := int64(2*n + i)
			transact(b, c.ledger, batch.From(producer, 0, 0))
			mark(b, c.ledger, producer, 0, outcome)
		}
	default:
		require.NoError(b, appendOne(b.store, c.logs[place], batch).Err)
	}
}

// requireInstant checks that a store has the chain's first writes and no others, and returns their number.
func (c *chain) requireInstant(b *box) (writes int) {
	got := map[int][]int{}
	note := func(place int, values ...string) {
		for _, value := range values {
			n, err := strconv.Atoi(value)
			require.NoError(b, err)
			remember(got, place, n)
			writes = max(writes, n+1)
		}
	}
	for place, p := range c.logs {
		note(place, committedValues(b, p)...)
	}
	note(inTable, committedValues(b, c.table)...)
	note(inTransaction, committedValues(b, c.ledger)...)
	offsets, err := b.store.FetchOffsets(b.Context(), "g", nil)
	require.NoError(b, err)
	for _, offset := range offsets {
		note(inOffset, offset.Metadata)
	}

	want := map[int][]int{}
	for n, place := range c.places[:writes] {
		remember(want, place, n)
	}
	require.Equal(b, want, got)
	return writes
}

// remember adds a number to a place, of which some have only their latest.
func remember(numbers map[int][]int, place, n int) {
	if place == inOffset || place == inTable {
		numbers[place] = nil
	}
	numbers[place] = append(numbers[place], n)
}

// churn does one round of all the work that deletes files.
func churn(b *box) {
	topic, err := b.store.CreateTopic(b.Context(), backend.NewTopic{Name: "brief", Partitions: 3})
	assert.NoError(b, err)
	for index, age := range []time.Duration{0, 0, 1000 * time.Hour} {
		batch := recordtest.Values("a").At(time.Now().Add(-age).UnixMilli())
		assert.NoError(b, appendOne(b.store, backend.Partition{Topic: topic.ID, Index: int32(index)}, batch).Err)
	}
	b.store.Compact()
	assert.NoError(b, b.store.Tick())
	b.store.Retain()
	_, err = b.store.DeleteRecords(b.Context(), backend.Partition{Topic: topic.ID}, 1)
	assert.NoError(b, err)
	assert.NoError(b, b.store.DeleteTopic(b.Context(), topic.ID))
}

func TestBackupsAtRandomMomentsAreEachOneInstant(t *testing.T) {
	t.Parallel()
	const writes, backups = 4000, 12
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			cfg := withoutSync()
			cfg.Sync = seed%2 == 1
			live := newBox(t, nil, cfg)
			c := newChain(live, random, writes)
			moments := random.Perm(writes)[:backups]

			var work sync.WaitGroup
			var done atomic.Bool
			work.Go(func() {
				for !done.Load() {
					churn(live)
					time.Sleep(time.Millisecond)
				}
			})
			due := make(chan int)
			archives := map[int]*bytes.Buffer{} // by the number of writes that were acknowledged before
			work.Go(func() {
				for acknowledged := range due {
					archives[acknowledged] = new(bytes.Buffer)
					assert.NoError(t, live.store.BackUp(archives[acknowledged], writes))
				}
			})
			finish := sync.OnceFunc(func() {
				done.Store(true)
				close(due)
				work.Wait()
			})
			defer finish()
			for n := range writes {
				if slices.Contains(moments, n) {
					due <- n
				}
				c.write(live, n)
			}
			finish()

			require.Len(t, archives, backups)
			for acknowledged, archive := range archives {
				b := restoreArchive(t, archive.Bytes(), acknowledged%2 == 0)
				require.GreaterOrEqual(t, c.requireInstant(b), acknowledged)
				b.close()
			}
		})
	}
}
