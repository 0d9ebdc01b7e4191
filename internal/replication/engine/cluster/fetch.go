package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/protocol"
)

// Isolation says whether a read returns the records of open and aborted transactions.
type Isolation int8

// The isolation levels of Fetch.
const (
	Uncommitted Isolation = 0
	Committed   Isolation = 1
)

// Read asks for a partition's records from an offset on.
type Read struct {
	Ref
	Offset int64
	// Epoch, unless nil, makes the read fail if the partition has a different leader epoch.
	Epoch *int32
	// Hide, unless nil, sees each batch, and leaves out its records by returning true.
	Hide func(record.Batch) bool

	maxBytes int32 // the partition's limit in a fetch; 0: a part of the response's limit
}

// Fetched is the outcome of a Read.
type Fetched struct {
	Chunk *Chunk
	Err   error
}

// ErrThrottled is about a fetch that a quota has left empty.
var ErrThrottled = fmt.Errorf("a quota throttles the migration; raise its consumer_byte_rate if that lasts: %w", ErrAgain)

// maxHalvings limits how far throttling shrinks a fetch: to 1/1024 of its size.
const maxHalvings = 10

// remoteReadMillis is the MaxWaitMillis of a fetch. The fetch asks for no minimum size, so no broker waits for new
// records. But Kafka 3.6 and 3.7 interrupt a read from tiered storage after that time, so it must be long.
const remoteReadMillis = 10_000

// Fetch makes the reads, with one request to each leader, and returns about limit bytes in all. It does not wait for
// new records. Earlier reads go first, so later ones may get an empty chunk although their partitions have records.
func (c *Cluster) Fetch(ctx context.Context, reads []Read, isolation Isolation, limit int) []Fetched {
	results, refs := make([]Fetched, len(reads)), make([]Ref, len(reads))
	for i, r := range reads {
		refs[i], results[i].Err = r.Ref, errOmitted
	}
	byLeader := c.route(ctx, refs, func(i int, err error) { results[i].Err = err })
	for leader, indexes := range byLeader {
		maxBytes := int32(max((limit>>c.halvings)/len(byLeader), 1)) // #nosec G115 -- callers ask for a few MiB
		req, at := c.fetchRequest(reads, indexes, isolation, maxBytes)
		resp, err := req.RequestWith(ctx, c.broker(leader))
		if err == nil {
			err = c.pace(resp)
		}
		if err != nil {
			for _, i := range indexes {
				results[i].Err = err
			}
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if i, ok := at[responseKey{t.Topic, t.TopicID, p.Partition}]; ok {
					chunk := newChunk(&p, reads[i].Offset, isolation)
					chunk.DropsOldTombstones = dropsOldTombstones(resp.Version, p.RecordBatches)
					chunk.hide, chunk.huge = reads[i].Hide, c.HugeRecords
					chunk.fetch = func(ctx context.Context, offset int64) Fetched {
						next := Read{Ref: refs[i], Offset: offset, Epoch: reads[i].Epoch, Hide: reads[i].Hide}
						return c.fetchWithinQuota(ctx, next, isolation)
					}
					results[i] = Fetched{chunk, kerr.ErrorForCode(p.ErrorCode)}
					if len(p.RecordBatches) > 0 {
						c.served.Store(time.Now().UnixNano())
					}
				}
			}
		}
	}
	for i, r := range results {
		if r.Err != nil && !errors.Is(r.Err, ErrThrottled) {
			delete(c.topics, refs[i].Topic) // its leader may have changed
		}
	}
	return results
}

// fetchRequest returns the request for the reads with the given indexes, which have the same leader.
func (c *Cluster) fetchRequest(
	reads []Read, indexes []int, isolation Isolation, maxBytes int32,
) (*kmsg.FetchRequest, positions) {
	req, at := kmsg.NewPtrFetchRequest(), positions{}
	req.IsolationLevel, req.MaxWaitMillis, req.MaxBytes = int8(isolation), remoteReadMillis, maxBytes
	req.SessionEpoch = -1 // no fetch session
	protocol.FailAtUnreadable(req)
	for _, i := range indexes {
		read := reads[i]
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = read.Index, read.Offset, maxBytes
		if read.Epoch != nil {
			p.CurrentLeaderEpoch = *read.Epoch
		}
		if read.maxBytes > 0 {
			p.PartitionMaxBytes = min(read.maxBytes, maxBytes)
		} else if len(indexes) > 1 {
			p.PartitionMaxBytes /= 2 // so that a response, and the write that follows, can carry several partitions
		}
		topic := c.topics[read.Topic]
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != topic.Name {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: topic.Name, TopicID: topic.ID})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
		at.add(topic, read.Index, i)
	}
	return req, at
}

// dropsOldTombstones reports whether fetched records lack the protection of KIP-534. It came with Kafka
// 3.1, as did version 13 of Fetch, and does not cover the message formats from before Kafka 0.11.
func dropsOldTombstones(fetchVersion int16, batches []byte) bool {
	oldBroker := fetchVersion < 13
	oldFormat := len(batches) > atMagic && batches[atMagic] < 2
	return oldBroker || oldFormat
}

// pace returns the error of a whole response, and adapts the size of later fetches to the quota. A broker withholds a
// response that would exceed the quota, so smaller ones get through sooner. A withheld response quarters the size, and
// any other doubles it again.
func (c *Cluster) pace(resp *kmsg.FetchResponse) error {
	if resp.ErrorCode == 0 && resp.ThrottleMillis > 0 && len(resp.Topics) == 0 {
		c.halvings = min(c.halvings+2, maxHalvings)
		return ErrThrottled
	}
	c.halvings = max(c.halvings-1, 0)
	return kerr.ErrorForCode(resp.ErrorCode)
}

// fetchWithinQuota repeats a fetch for as long as it is throttled.
func (c *Cluster) fetchWithinQuota(ctx context.Context, read Read, isolation Isolation) (got Fetched) {
	if err := c.Retry(ctx, func() error {
		got = c.Fetch(ctx, []Read{read}, isolation, scanBytes)[0]
		if errors.Is(got.Err, ErrThrottled) {
			return got.Err
		}
		return nil
	}); err != nil {
		got.Err = err
	}
	return got
}
