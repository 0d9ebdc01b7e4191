// Package cluster is the migration's client for one side. It sends Fetch and Produce requests
// itself, because a migration chooses its own batch boundaries and sequence numbers.
//
// Methods make one attempt unless they say otherwise. [Cluster.Retry] repeats them.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Partition names a partition. It is the same on both sides.
type Partition struct {
	Topic string
	Index int32
}

func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Index) }

// Compare orders partitions by topic and index.
func (p Partition) Compare(other Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, other.Topic), cmp.Compare(p.Index, other.Index))
}

// TopicID is zero on brokers before Kafka 2.8.
type TopicID = [16]byte

// Topic is a topic's metadata.
type Topic struct {
	Name     string
	ID       TopicID
	Internal bool
	// Leaders and their Epochs are by partition.
	Leaders, Epochs []int32
}

// Partitions returns the topic's partitions in order.
func (t Topic) Partitions() (all []Partition) {
	for i := int32(0); int(i) < len(t.Leaders); i++ {
		all = append(all, Partition{t.Name, i})
	}
	return all
}

// Metadata describes a cluster.
type Metadata struct {
	ID      string
	Brokers []int32
	Topics  map[string]Topic
}

// Options say how a Cluster treats errors that may pass.
type Options struct {
	// Name is "source" or "target".
	Name string
	// Timeout is how long Retry repeats an operation. Zero is no limit.
	Timeout time.Duration
	// Waiting, unless nil, is called every few seconds while Retry gets errors.
	Waiting func(error)
}

// Cluster is a client with the metadata that it saw last. One goroutine at a time may use it.
type Cluster struct {
	Options
	Client *kgo.Client
	Admin  *kadm.Client

	topics map[string]Topic
	// halvings is how often the size of fetches is halved, to fit a quota.
	halvings int
	// served is when a fetch of this Cluster or a clone last returned records, in Unix nanoseconds.
	served *atomic.Int64
}

// maxResponse admits the largest record that the gateway stores by default.
const maxResponse = 256 << 20

// New returns a Cluster with its own connections and the settings of a client.
func New(like *kgo.Client, o Options, opts ...kgo.Opt) (*Cluster, error) {
	client, err := kgo.NewClient(slices.Concat(like.Opts(), opts, []kgo.Opt{kgo.BrokerMaxReadBytes(maxResponse)})...)
	if err != nil {
		return nil, err
	}
	c := &Cluster{Options: o, Client: client, Admin: kadm.NewClient(client), topics: map[string]Topic{}, served: new(atomic.Int64)}
	c.served.Store(time.Now().UnixNano())
	return c, nil
}

// Clone returns a Cluster for another goroutine.
func (c *Cluster) Clone() (*Cluster, error) {
	clone, err := New(c.Client, c.Options)
	if err == nil {
		clone.served = c.served
	}
	return clone, err
}

// Close closes the connections.
func (c *Cluster) Close() { c.Client.Close() }

// ErrAgain marks an error as temporary.
var ErrAgain = errors.New("no progress")

// Temporary reports whether the same request may succeed later.
func Temporary(err error) bool {
	var (
		shards *kadm.ShardErrors
		code   *kerr.Error
	)
	switch {
	case err == nil || errors.Is(err, context.Canceled) || errors.As(err, new(*TimeoutError)):
		return false
	case errors.Is(err, ErrAgain):
		return true
	case errors.As(err, &shards):
		return !slices.ContainsFunc(shards.Errs, func(e kadm.ShardError) bool { return !Temporary(e.Err) })
	case errors.As(err, &code):
		return code.Retriable && code != kerr.CorruptMessage
	}
	return kgo.IsRetryableBrokerErr(err) || errors.As(err, new(net.Error)) || errors.As(err, new(*kgo.ErrFirstReadEOF)) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || strings.Contains(err.Error(), "unknown broker")
}

// TimeoutError is a temporary error that lasted for longer than Options.Timeout.
type TimeoutError struct {
	After time.Duration
	Last  error
}

func (e *TimeoutError) Error() string {
	return fmt.Sprintf("gave up after %v (--timeout): %v", e.After, e.Last)
}

// Outage times a series of temporary errors. The zero value has seen none.
type Outage struct {
	since, reported time.Time
	last            error
}

// Lasting returns the last error of an outage that has lasted for some seconds, or nil.
func (o Outage) Lasting() error {
	if time.Since(o.since) < reportEvery {
		return nil
	}
	return o.last
}

const (
	reportEvery = 5 * time.Second
	// quotaWindow is well above the time for which brokers count a fetch against a quota by default.
	quotaWindow = 30 * time.Second
)

// Tolerate returns nil if err is temporary and the outage is within the timeout.
func (c *Cluster) Tolerate(o *Outage, err error) error {
	if !Temporary(err) {
		return fmt.Errorf("%s: %w", c.Name, err)
	}
	now := time.Now()
	if o.since.IsZero() {
		o.since, o.reported = now, now
	}
	o.last = fmt.Errorf("%s: %w", c.Name, err)
	// Clones share a quota, so throttling is no outage while any of them gets records.
	if used := time.Unix(0, c.served.Load()).Add(quotaWindow); errors.Is(err, ErrThrottled) && used.After(o.since) {
		o.since = used
	}
	if c.Timeout > 0 && now.Sub(o.since) > c.Timeout {
		return fmt.Errorf("%s: %w", c.Name, &TimeoutError{c.Timeout, err})
	}
	if c.Waiting != nil && now.Sub(o.reported) > reportEvery {
		o.reported = now
		c.Waiting(o.last)
	}
	return nil
}

var retries = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// Retry calls try until it succeeds, fails permanently or has failed for the timeout.
// Its error names the side.
func (c *Cluster) Retry(ctx context.Context, try func() error) error {
	var outage Outage
	for range retries.Attempts(ctx) {
		err := try()
		if err == nil {
			return nil
		}
		if err := c.Tolerate(&outage, err); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// RetryTopic is Retry for a request about a topic. It ends if the topic has been deleted.
func (c *Cluster) RetryTopic(ctx context.Context, name string, try func() error) error {
	return c.Retry(ctx, func() error {
		err := try()
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			if m, failed := c.metadata(ctx, nil); failed == nil && m.Topics[name].Name == "" {
				return fmt.Errorf("the topic %s was deleted", name)
			}
		}
		return err
	})
}

// Metadata returns all topics. It retries.
func (c *Cluster) Metadata(ctx context.Context) (m Metadata, err error) {
	err = c.Retry(ctx, func() (err error) {
		m, err = c.metadata(ctx, nil)
		return err
	})
	return m, err
}

// metadata describes the named topics, or all for nil. It omits those that do not exist.
func (c *Cluster) metadata(ctx context.Context, names []string) (Metadata, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return Metadata{}, err
	}
	m := Metadata{Topics: map[string]Topic{}}
	if resp.ClusterID != nil {
		m.ID = *resp.ClusterID
	}
	for _, b := range resp.Brokers {
		m.Brokers = append(m.Brokers, b.NodeID)
	}
	if len(m.Brokers) == 0 {
		return m, kerr.LeaderNotAvailable
	}
	for _, t := range resp.Topics {
		err := kerr.ErrorForCode(t.ErrorCode)
		if t.Topic == nil || errors.Is(err, kerr.UnknownTopicOrPartition) {
			continue
		}
		if err != nil {
			return m, fmt.Errorf("%s: %w", *t.Topic, err)
		}
		topic := Topic{Name: *t.Topic, ID: t.TopicID, Internal: t.IsInternal, Leaders: make([]int32, len(t.Partitions)), Epochs: make([]int32, len(t.Partitions))}
		for _, p := range t.Partitions {
			if p.Partition >= 0 && int(p.Partition) < len(topic.Leaders) {
				topic.Leaders[p.Partition], topic.Epochs[p.Partition] = p.Leader, p.LeaderEpoch
			}
		}
		m.Topics[topic.Name], c.topics[topic.Name] = topic, topic
	}
	return m, nil
}

// ErrNoTopic is about a partition that does not exist, or whose topic has another ID than expected.
// It is temporary, because brokers learn of new topics one by one.
var ErrNoTopic = fmt.Errorf("the topic does not exist or was recreated: %w", ErrAgain)

// Ref is a partition of one incarnation of a topic. A zero ID matches any.
type Ref struct {
	Partition
	ID TopicID
}

// route groups the indexes of refs by leader. It calls fail for those that have none.
func (c *Cluster) route(ctx context.Context, refs []Ref, fail func(int, error)) map[int32][]int {
	var unknown []string
	for _, r := range refs {
		if _, err := c.leader(r); err != nil {
			unknown = append(unknown, r.Topic)
		}
	}
	var lookup error
	if unknown = slices.Compact(slices.Sorted(slices.Values(unknown))); len(unknown) > 0 {
		for _, name := range unknown {
			delete(c.topics, name)
		}
		_, lookup = c.metadata(ctx, unknown)
	}
	byLeader := map[int32][]int{}
	for i, r := range refs {
		switch leader, err := c.leader(r); {
		case err == nil:
			byLeader[leader] = append(byLeader[leader], i)
		case lookup != nil:
			fail(i, lookup)
		default:
			fail(i, err)
		}
	}
	return byLeader
}

func (c *Cluster) leader(r Ref) (int32, error) {
	t := c.topics[r.Topic]
	switch {
	case int(r.Index) >= len(t.Leaders) || r.ID != TopicID{} && r.ID != t.ID:
		return 0, ErrNoTopic
	case t.Leaders[r.Index] < 0:
		return 0, kerr.LeaderNotAvailable
	}
	return t.Leaders[r.Index], nil
}

// responseKey identifies a partition in a response, which has either the topic's name or its ID.
type responseKey struct {
	name  string
	id    TopicID
	index int32
}

// positions finds the request's entry for a partition of a response.
type positions map[responseKey]int

func (p positions) add(t Topic, index int32, i int) {
	p[responseKey{name: t.Name, index: index}], p[responseKey{id: t.ID, index: index}] = i, i
}

var errOmitted = fmt.Errorf("the response omits the partition: %w", ErrAgain)

// Bounds are a partition's log start offset, last stable offset and log end offset.
type Bounds struct{ Start, Stable, End int64 }

// Bounds returns the bounds of partitions. It omits those whose topic is deleted, and retries.
func (c *Cluster) Bounds(ctx context.Context, partitions []Partition) (map[Partition]Bounds, error) {
	var lists [3]map[Partition]int64
	for i, q := range []struct {
		timestamp int64
		isolation int8
	}{{-2, 0}, {-1, 0}, {-1, 1}} { // the end first, so that new records do not look like an open transaction
		if err := c.Retry(ctx, func() (err error) {
			lists[i], err = c.listOffsets(ctx, partitions, q.timestamp, q.isolation)
			return err
		}); err != nil {
			return nil, err
		}
	}
	bounds := make(map[Partition]Bounds, len(partitions))
	for p, stable := range lists[2] {
		bounds[p] = Bounds{lists[0][p], stable, max(stable, lists[1][p])}
	}
	return bounds, nil
}

func (c *Cluster) listOffsets(ctx context.Context, partitions []Partition, timestamp int64, isolation int8) (map[Partition]int64, error) {
	offsets := make(map[Partition]int64, len(partitions))
	if len(partitions) == 0 {
		return offsets, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	for _, p := range partitions {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.Topic})
		}
		entry, t := kmsg.NewListOffsetsRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
		entry.Partition, entry.Timestamp = p.Index, timestamp
		t.Partitions = append(t.Partitions, entry)
	}
	var failed error
	for _, shard := range c.Client.RequestSharded(ctx, req) {
		if shard.Err != nil {
			failed = shard.Err
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					failed = fmt.Errorf("%s: %w", Partition{t.Topic, p.Partition}, err)
				} else {
					offsets[Partition{t.Topic, p.Partition}] = p.Offset
				}
			}
		}
	}
	if failed == nil {
		return offsets, nil
	}
	m, err := c.metadata(ctx, nil)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if _, listed := offsets[p]; !listed && int(p.Index) < len(m.Topics[p.Topic].Leaders) {
			return nil, failed
		}
	}
	return offsets, nil
}

// Refusal returns the error of a response, with the broker's message if there is one.
func Refusal(code int16, message *string) error {
	err := kerr.TypedErrorForCode(code)
	if err == nil {
		return nil
	}
	if message == nil || *message == "" {
		return err
	}
	return refusal{err, *message}
}

type refusal struct {
	code    *kerr.Error
	message string
}

func (r refusal) Error() string { return r.code.Message + ": " + r.message }
func (r refusal) Unwrap() error { return r.code }
