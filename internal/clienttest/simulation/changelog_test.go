//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	changelogTopic = "changelog"
	changelogKeys  = 3
	largestUpdate  = 3 << 20
	// changelogSegment is the topic's segment.bytes. Nothing else makes its compaction due.
	changelogSegment = 1 << 20
)

// changelog is a compacted topic whose records have from 10 bytes to megabytes. Each round's faults
// meet one transaction, and its reader.
type changelog struct {
	*run
	sizes  *rand.Rand
	writes int
	latest map[string]string
}

func startChangelog(r *run) {
	c := &changelog{run: r, sizes: rand.New(rand.NewPCG(r.random.Uint64(), 0)), latest: map[string]string{}}
	client := r.Client()
	defer client.Close()
	configs := map[string]*string{
		"cleanup.policy": new("compact"), "segment.bytes": new(fmt.Sprint(changelogSegment)), "min.cleanable.dirty.ratio": new("0.1"),
		"max.message.bytes": new(fmt.Sprint(maxRecordSize)),
	}
	if storesBatches(r.plan) && r.plan.CacheBytes == 0 { // also in the record format, where it is not the default
		configs["iggy.rewrite"] = new("true")
	}
	_, err := kadm.NewClient(client).CreateTopic(r.t.Context(), 1, -1, configs, changelogTopic)
	require.NoError(r.t, err)
	r.duringFaults = append(r.duringFaults, c.update)
	r.checks[rounds] = append(r.checks[rounds], c.requireCompaction)
}

func (c *changelog) record(key, size int) *kgo.Record {
	c.writes++
	r := kgo.KeyStringRecord(fmt.Sprint("key-", key), padded(fmt.Sprint(c.writes), size))
	r.Topic, c.latest[string(r.Key)] = changelogTopic, string(r.Value)
	return r
}

// commit returns the offset of the first record. Attempts that have failed may have committed too.
func (c *changelog) commit(records []*kgo.Record) (first int64, _ error) {
	err := retry(c.t, c.Deployment, "commit", func(ctx context.Context, client *kgo.Client) error {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		var copies []*kgo.Record
		for _, r := range records {
			copies = append(copies, new(*r))
		}
		if err := client.ProduceSync(ctx, copies...).FirstErr(); err != nil {
			return err
		}
		first = copies[0].Offset
		return client.EndTransaction(ctx, kgo.TryCommit)
	}, kgo.TransactionalID(changelogTopic), kgo.ProducerBatchMaxBytes(largestUpdate+1<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))
	return first, err
}

// restore reads from an offset until every key has its latest value, and returns the records' offsets.
func (c *changelog) restore(from int64) (offsets map[int64]bool, _ error) {
	err := retry(c.t, c.Deployment, "restore the latest values", func(ctx context.Context, client *kgo.Client) error {
		offsets = map[int64]bool{}
		for table := map[string]string{}; !maps.Equal(table, c.latest); {
			fetches := client.PollFetches(ctx)
			if err := errors.Join(fetches.Err(), ctx.Err()); err != nil {
				return err
			}
			fetches.EachRecord(func(r *kgo.Record) { table[string(r.Key)], offsets[r.Offset] = string(r.Value), true })
		}
		return nil
	}, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{changelogTopic: {0: kgo.NewOffset().At(from)}}), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	return offsets, err
}

func (c *changelog) update() {
	var records []*kgo.Record
	for key := range changelogKeys {
		records = append(records, c.record(key, drawSize(c.sizes, largestUpdate)))
	}
	first, err := c.commit(records)
	if err == nil {
		_, err = c.restore(first)
	}
	if c.t.Context().Err() == nil {
		assert.NoError(c.t, err, changelogTopic)
	}
}

// requireCompaction overwrites a key for several segments. Its first value must then disappear.
func (c *changelog) requireCompaction() {
	var records []*kgo.Record
	for range 4 {
		records = append(records, c.record(0, changelogSegment))
	}
	first, err := c.commit(records)
	require.NoError(c.t, err, changelogTopic)
	for range 5 {
		time.Sleep(3 * time.Second) // rounds of the cleaner
		offsets, err := c.restore(0)
		if require.NoError(c.t, err, changelogTopic); !offsets[first] {
			return
		}
	}
	c.t.Fatalf("compaction makes no progress: the superseded record at offset %d of %s is still there", first, changelogTopic)
}
