package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
)

// A topic has a partition for each broker, so that any broker's failure is noticed, within these limits.
const minPartitions, maxPartitions = 3, 30

// fenceTimeout leaves most of the final read's time to the read itself.
const fenceTimeout = 5 * time.Second

// keepRecords overrides the configs with which a cluster would delete records, as that would look
// like their loss. A topic that is left behind still empties after a week. Compaction does no harm,
// because each record has its own key.
var keepRecords = map[string]*string{"retention.ms": new("604800000"), "retention.bytes": new("-1")}

var errTopicGone = errors.New("the topic does not exist")

// cluster is the rehearsal's access to its own topic, group and transactional ID, which share a name.
type cluster struct {
	newClient  func(...kgo.Opt) (*kgo.Client, error)
	name       string
	partitions int32
	replicas   int16 // -1 if it is unknown
}

func (c *cluster) String() string {
	if c.replicas < 0 {
		return fmt.Sprintf("topic %s (%d partitions, default replication factor)", c.name, c.partitions)
	}
	return fmt.Sprintf("topic %s (%d partitions, replication factor %d)", c.name, c.partitions, c.replicas)
}

// withClient calls use with a new client that notices faults soon, and retries often. The client is
// closed when ctx ends, because nothing else fails an idempotent producer's records in flight.
func (c *cluster) withClient(ctx context.Context, use func(*kgo.Client) error, options ...kgo.Opt) error {
	client, err := c.newClient(append([]kgo.Opt{
		kgo.WithContext(ctx),
		kgo.DefaultProduceTopic(c.name),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0),
		kgo.ProduceRequestTimeout(5 * time.Second),
		kgo.RequestTimeoutOverhead(5 * time.Second),
		kgo.AlwaysRetryEOF(),
		kgo.RequestRetries(100),
		kgo.RetryTimeoutFn(retryTimeout),
		kgo.RetryBackoffFn(func(int) time.Duration { return tick }),
		kgo.MetadataMinAge(tick),
		kgo.MetadataMaxAge(2 * time.Second), // Only Metadata tells franz-go that a standby has the coordinator's node ID.
		kgo.FetchMaxWait(time.Second),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}, options...)...)
	if err != nil {
		return err
	}
	inUse, done := context.WithCancel(ctx)
	closed := make(chan struct{})
	context.AfterFunc(inUse, func() {
		defer close(closed)
		client.CloseAllowingRebalance()
	})
	defer func() { <-closed }()
	defer done()
	return use(client)
}

// retryTimeout returns for how long the client retries a request. An offset commit gets no retry: if an outage has
// lost earlier commits, a retry that succeeds would overwrite the evidence. Its timeout is a nanosecond, because
// franz-go takes zero for no limit.
func retryTimeout(key int16) time.Duration {
	if kmsg.Key(key) == kmsg.OffsetCommit {
		return time.Nanosecond
	}
	return 20 * time.Second
}

// retry calls try with new clients until it succeeds, is denied, or ctx ends. It returns the last
// error that the end of ctx has not caused, if there is one.
func (c *cluster) retry(ctx context.Context, try func(*kgo.Client) error, options ...kgo.Opt) (last error) {
	for range retries.Attempts(ctx) {
		err := c.withClient(ctx, try, append(options, kgo.RequestRetries(2))...)
		if err == nil || denied(err) {
			return err
		}
		if ctx.Err() == nil {
			last = err
		}
	}
	return cmp.Or(last, ctx.Err())
}

func (c *cluster) createTopic(ctx context.Context, replicas int16, configs map[string]*string) error {
	all := map[string]*string{"cleanup.policy": new("delete")}
	maps.Copy(all, configs)
	maps.Copy(all, keepRecords)
	return c.withClient(ctx, func(client *kgo.Client) error {
		admin := kadm.NewClient(client)
		brokers, err := admin.ListBrokers(ctx)
		if err != nil {
			return err
		}
		c.partitions = int32(min(max(len(brokers), minPartitions), maxPartitions)) // #nosec G115 -- at most maxPartitions
		created, err := admin.CreateTopic(ctx, c.partitions, replicas, all, c.name)
		if err != nil && created.ErrMessage != "" {
			return explained{err, created.ErrMessage}
		}
		// The response has the factor only for a user who may describe configs.
		c.replicas = cmp.Or(max(created.ReplicationFactor, 0), replicas)
		return err
	})
}

// readLog returns the topic's committed records. After an error, it returns those that it has read.
func (c *cluster) readLog(ctx context.Context) (log []anomaly.Record, err error) {
	// A new producer ends the transaction that the last one may have left open. If that fails, the
	// read waits for the transaction's timeout.
	_ = within(ctx, fenceTimeout, func(ctx context.Context) error {
		return c.withClient(ctx, func(client *kgo.Client) error {
			_, _, err := client.ProducerID(ctx)
			return err
		}, kgo.TransactionalID(c.name), kgo.TransactionTimeout(transactionTimeout))
	})
	// A broker that is starting may not know the topic yet. It is gone only if no attempt finds it.
	found := false
	err = c.retry(ctx, func(client *kgo.Client) error {
		topics, err := kadm.NewClient(client).ListTopics(ctx, c.name)
		if err = cmp.Or(err, topics.Error()); err == nil {
			found = true
			log, err = c.readToEnd(ctx, client)
		}
		return err
	}, kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	if !found && errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, errTopicGone
	}
	return log, err
}

// readToEnd appends a last record to each partition, and reads up to it. End offsets would not do,
// because a log can end with offsets that no consumer receives.
func (c *cluster) readToEnd(ctx context.Context, client *kgo.Client) (log []anomaly.Record, err error) {
	ends := map[int32]int64{}
	for partition := range c.partitions {
		last, err := client.ProduceSync(ctx, &kgo.Record{Partition: partition, Key: []byte(endKey), Value: []byte(endKey)}).First()
		if err != nil {
			return nil, err
		}
		ends[partition] = last.Offset
	}
	client.AddConsumeTopics(c.name)
	for len(ends) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return log, err
		}
		for r := range fetches.RecordsAll() {
			if string(r.Key) != endKey {
				log = append(log, decode(r))
			}
			if end, ok := ends[r.Partition]; ok && r.Offset >= end {
				delete(ends, r.Partition)
			}
		}
	}
	return log, nil
}

// readOffsets records the group's committed offsets.
func (c *cluster) readOffsets(ctx context.Context, client *kgo.Client, into *recorder) error {
	start := into.now()
	offsets, err := kadm.NewClient(client).FetchOffsets(ctx, c.name)
	if err = cmp.Or(ignoring(kerr.GroupIDNotFound, err), offsets.Error()); err != nil {
		return err
	}
	interval := anomaly.Interval{Start: start, End: into.now()}
	into.update(func(h *anomaly.History, _ *Counts) {
		for partition := range c.partitions {
			position := anomaly.Position{Partition: partition, Offset: -1}
			if offset, ok := offsets.Lookup(c.name, partition); ok {
				position.Offset = offset.At
			}
			h.OffsetReads = append(h.OffsetReads, anomaly.OffsetRead{Position: position, Interval: interval})
		}
	})
	return nil
}

func (c *cluster) deleteTopic(ctx context.Context) error {
	return c.retry(ctx, func(client *kgo.Client) error {
		_, err := kadm.NewClient(client).DeleteTopic(ctx, c.name)
		return ignoring(kerr.UnknownTopicOrPartition, err)
	})
}

// deleteGroup also waits for the session of a member that could not leave.
func (c *cluster) deleteGroup(ctx context.Context) error {
	return c.retry(ctx, func(client *kgo.Client) error {
		_, err := kadm.NewClient(client).DeleteGroup(ctx, c.name)
		return ignoring(kerr.GroupIDNotFound, err)
	})
}
