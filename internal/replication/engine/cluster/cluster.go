// Package cluster is a migration's client for one side, which is the source or the target cluster. It sends Fetch and
// Produce requests itself, because a migration chooses its own batch boundaries and sequence numbers.
//
// An error is temporary if the same request may succeed later ([IsTemporary]). It is fatal if the whole operation must
// end, because the context has ended or retries have timed out ([IsFatal]). A view of a [Cluster] shares its
// connections, and differs in one setting. A clone has connections of its own, for another goroutine.
//
// These invariants hold:
//
//  1. Methods make one attempt unless they say otherwise. [Cluster.Retry] repeats them.
//  2. An error about one topic, partition or broker fails only the results that depend on it.
//  3. A response that omits something is an error, and never an empty result.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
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
	// Leaders and their LeaderEpochs are by partition.
	Leaders, LeaderEpochs []int32
}

// PartitionCount returns the number of the topic's partitions.
func (t Topic) PartitionCount() int { return len(t.Leaders) }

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
	// Unknown has the topics of which the cluster does not reveal whether they exist, each with the reason.
	Unknown map[string]error
}

// MayHave reports whether a topic exists or is unknown.
func (m Metadata) MayHave(topic string) bool {
	return m.Topics[topic].Name != "" || m.Unknown[topic] != nil
}

// Options say how a Cluster treats temporary errors and huge records.
type Options struct {
	// Name is "source" or "target".
	Name string
	// Timeout is how long Retry repeats an operation. Zero is no limit.
	Timeout time.Duration
	// Waiting, unless nil, is called every few seconds while Retry gets errors.
	Waiting func(error)
	// HugeRecords may be nil.
	HugeRecords HugeRecords
}

// Cluster is a client of one side, with the partition leaders that it saw last. One goroutine at a time may use it.
type Cluster struct {
	Options
	Client *kgo.Client
	Admin  *kadm.Client

	topics  map[string]Topic // the cached metadata; a topic is dropped after an error
	brokers *brokers         // shared with the clones
	limit   time.Duration    // the limit of WithRetryLimit, or 0
	id      string           // the ID of CheckingClusterID, or empty
	pacing  int64            // the bytes per second of RateLimited, or 0
	// halvings is how often the size of fetches is halved, to fit a quota.
	halvings int
	// served is when a fetch of this Cluster or a clone last returned records, in Unix nanoseconds.
	served *atomic.Int64
}

// maxResponse limits the size of a response. It admits the largest record that the gateway stores by default.
const maxResponse = 256 << 20

// New returns a Cluster that has its own connections, and the same options as the client like.
func New(like *kgo.Client, o Options, opts ...kgo.Opt) (*Cluster, error) {
	// Retry decides how long to go on. The client's own retries only replace a connection or a coordinator.
	fixed := []kgo.Opt{kgo.BrokerMaxReadBytes(maxResponse), kgo.RequestRetries(2)}
	client, err := kgo.NewClient(slices.Concat(like.Opts(), opts, fixed)...)
	if err != nil {
		return nil, err
	}
	c := &Cluster{
		Options: o, Client: client, Admin: kadm.NewClient(client),
		topics: map[string]Topic{}, brokers: newBrokers(), served: new(atomic.Int64),
	}
	c.served.Store(time.Now().UnixNano())
	return c, nil
}

// Clone returns a Cluster for another goroutine.
func (c *Cluster) Clone() (*Cluster, error) {
	clone, err := New(c.Client, c.Options)
	if err == nil {
		clone.served, clone.brokers = c.served, c.brokers
	}
	return clone, err
}

// Close closes the connections.
func (c *Cluster) Close() { c.Client.Close() }

// Metadata returns the topics that the client may describe. It retries.
func (c *Cluster) Metadata(ctx context.Context) (m Metadata, err error) {
	err = c.Retry(ctx, func() (err error) {
		m, err = c.metadata(ctx, nil)
		return err
	})
	return m, err
}

// LookUpOmitted asks by name for those of the topics that m omits, because a list of all topics also omits the ones
// that the client may not describe. It adds each topic to m.Topics or m.Unknown, unless the cluster says that it does
// not exist. Afterwards, m.MayHave is false only for a topic that is proven absent. It retries.
func (c *Cluster) LookUpOmitted(ctx context.Context, m Metadata, names []string) error {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	names = slices.DeleteFunc(names, m.MayHave)
	if len(names) == 0 {
		return nil
	}
	return c.Retry(ctx, func() error {
		named, err := c.metadata(ctx, names)
		if err == nil {
			maps.Copy(m.Topics, named.Topics)
			maps.Copy(m.Unknown, named.Unknown)
		}
		return err
	})
}

// CheckTopicID returns ErrNoTopic if a partition's topic was deleted or recreated. Requests that identify a topic only
// by its name cannot notice a recreation. It retries.
func (c *Cluster) CheckTopicID(ctx context.Context, ref Ref) error {
	var now Metadata
	if err := c.Retry(ctx, func() (err error) {
		now, err = c.metadata(ctx, []string{ref.Topic})
		return cmp.Or(err, now.Unknown[ref.Topic])
	}); err != nil {
		return err
	}
	if t, exists := now.Topics[ref.Topic]; !exists || !ref.matchesID(t.ID) {
		return ErrNoTopic
	}
	return nil
}

// metadata describes the named topics, or all if names is nil, and updates the cache. It omits the topics that do not
// exist.
func (c *Cluster) metadata(ctx context.Context, names []string) (Metadata, error) {
	req := kmsg.NewPtrMetadataRequest()
	if names != nil {
		req.Topics = []kmsg.MetadataRequestTopic{}
	}
	m := Metadata{Topics: map[string]Topic{}, Unknown: map[string]error{}}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		m.Unknown[name] = c.named(errOmitted) // until the response has it
	}
	resp, err := req.RequestWith(ctx, c.AnyBroker())
	if err != nil {
		return Metadata{}, err
	}
	if resp.ClusterID != nil {
		m.ID = *resp.ClusterID
	}
	for _, b := range resp.Brokers {
		m.Brokers = append(m.Brokers, b.NodeID)
	}
	if len(m.Brokers) == 0 {
		return m, kerr.LeaderNotAvailable
	}
	c.brokers.setKnown(m.Brokers)
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		delete(m.Unknown, *t.Topic)
		err := kerr.ErrorForCode(t.ErrorCode)
		switch {
		case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.InvalidTopicException): // it does not exist
		case err != nil:
			m.Unknown[*t.Topic] = c.named(WithPermissionHint(err, "DESCRIBE on the topic"))
		default:
			topic := topicOf(t)
			m.Topics[topic.Name], c.topics[topic.Name] = topic, topic
		}
	}
	return m, nil
}

func topicOf(t kmsg.MetadataResponseTopic) Topic {
	topic := Topic{
		Name: *t.Topic, ID: t.TopicID, Internal: t.IsInternal,
		Leaders: make([]int32, len(t.Partitions)), LeaderEpochs: make([]int32, len(t.Partitions)),
	}
	for _, p := range t.Partitions {
		if p.Partition >= 0 && int(p.Partition) < len(topic.Leaders) {
			topic.Leaders[p.Partition], topic.LeaderEpochs[p.Partition] = p.Leader, p.LeaderEpoch
		}
	}
	return topic
}

// ErrNoTopic is about a partition that does not exist, or whose topic has another ID than expected.
// It is temporary, because brokers learn of new topics one by one.
var ErrNoTopic = fmt.Errorf("the topic does not exist or was recreated: %w", ErrAgain)

// Ref is a partition of one incarnation of a topic. A zero ID matches any.
type Ref struct {
	Partition
	ID TopicID
}

func (r Ref) matchesID(id TopicID) bool { return r.ID == TopicID{} || r.ID == id }

// route groups partitions by their leader: it returns the indexes into refs for each leader's ID. It first refreshes
// the metadata of the topics for which it has no leader. It calls fail for each index that still has none.
func (c *Cluster) route(ctx context.Context, refs []Ref, fail func(int, error)) map[int32][]int {
	var unknown []string
	for _, r := range refs {
		if _, err := c.leader(r); err != nil {
			unknown = append(unknown, r.Topic)
		}
	}
	var (
		found     Metadata
		lookupErr error
	)
	unknown = slices.Compact(slices.Sorted(slices.Values(unknown)))
	if len(unknown) > 0 {
		for _, name := range unknown {
			delete(c.topics, name)
		}
		found, lookupErr = c.metadata(ctx, unknown)
	}
	byLeader := map[int32][]int{}
	for i, r := range refs {
		if leader, err := c.leader(r); err == nil {
			byLeader[leader] = append(byLeader[leader], i)
		} else {
			fail(i, cmp.Or(lookupErr, found.Unknown[r.Topic], err))
		}
	}
	return byLeader
}

// leader returns a partition's leader according to the cached metadata.
func (c *Cluster) leader(r Ref) (int32, error) {
	t := c.topics[r.Topic]
	switch {
	case int(r.Index) >= len(t.Leaders), !r.matchesID(t.ID):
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

// positions maps a partition of a response to its index in the caller's list. It has each under its topic's name and
// ID.
type positions map[responseKey]int

func (p positions) add(t Topic, index int32, i int) {
	p[responseKey{name: t.Name, index: index}], p[responseKey{id: t.ID, index: index}] = i, i
}

var errOmitted = fmt.Errorf("the response omits it: %w", ErrAgain)
