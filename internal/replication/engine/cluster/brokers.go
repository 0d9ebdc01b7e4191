package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokers remembers which brokers are silent, which means that they let requests time out. Each further request to such
// a broker would delay the partitions of all others. So those requests fail at once, while a probe in the background
// finds out when the broker responds again. The only broker of a cluster never counts as silent.
type brokers struct {
	mu      sync.Mutex
	known   []int32         // the brokers in the last metadata
	silent  map[int32]error // each with the error of its last request
	probing map[int32]bool  // a probe is in flight
}

// slowFailure is the duration from which a failed request counts as timed out.
const slowFailure = 2 * time.Second

func newBrokers() *brokers { return &brokers{silent: map[int32]error{}, probing: map[int32]bool{}} }

func (b *brokers) setKnown(ids []int32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.known = ids
}

// note stores whether a broker is silent, judging by the outcome of a request.
func (b *brokers) note(id int32, sent time.Time, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.probing, id)
	delete(b.silent, id)
	timedOut := IsTemporary(err) && time.Since(sent) >= slowFailure
	if timedOut && len(b.known) > 1 {
		b.silent[id] = err
	}
}

// silence returns a broker's last error if it is silent, and otherwise nil. probe is true if the caller must send a
// probe, because none is in flight.
func (b *brokers) silence(id int32) (probe bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	probe = b.silent[id] != nil && !b.probing[id]
	if probe {
		b.probing[id] = true
	}
	return probe, b.silent[id]
}

// AnyBroker returns where to send a request that every broker can serve. It avoids the silent brokers.
func (c *Cluster) AnyBroker() kmsg.Requestor {
	b := c.brokers
	b.mu.Lock()
	defer b.mu.Unlock()
	responsive := slices.DeleteFunc(slices.Clone(b.known), func(id int32) bool { return b.silent[id] != nil })
	allOrNoneSilent := len(responsive) == 0 || len(responsive) == len(b.known)
	checksClusterID := c.id != "" // that takes two requests to the same broker
	if allOrNoneSilent && !checksClusterID {
		return c.Client // the client may choose
	}
	chosen := c.broker(b.known[0])
	if len(responsive) > 0 {
		chosen = c.broker(responsive[0])
	}
	b.known = append(slices.Clone(b.known[1:]), b.known[0]) // the next request tries another
	if checksClusterID {
		return identified{chosen}
	}
	return chosen
}

// CheckingClusterID returns a view of c that accepts a response from AnyBroker only if the same broker, asked directly
// afterwards, has the cluster ID id. That matters because a broker's address may belong to another cluster by now.
// Metadata must have succeeded before.
func (c *Cluster) CheckingClusterID(id string) *Cluster {
	view := *c
	view.id = id
	return &view
}

// identified is a broker whose cluster ID is checked after each request.
type identified struct{ broker }

func (b identified) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := b.broker.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	m, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, b.broker)
	if err != nil {
		return nil, err
	}
	if m.ClusterID == nil || *m.ClusterID != b.cluster.id {
		return nil, fmt.Errorf("broker %d is not in the cluster %s", b.id, b.cluster.id)
	}
	return resp, nil
}

// broker sends requests to one broker.
type broker struct {
	cluster *Cluster
	id      int32
}

func (c *Cluster) broker(id int32) broker { return broker{c, id} }

func (b broker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	probe, err := b.cluster.brokers.silence(b.id)
	if probe { // closing the client ends the probe
		go func() { _, _ = b.send(b.cluster.Client.Context(), kmsg.NewPtrApiVersionsRequest()) }()
	}
	if err != nil {
		return nil, err
	}
	return b.send(ctx, req)
}

func (b broker) send(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	sent := time.Now()
	resp, err := b.cluster.Client.Broker(int(b.id)).Request(ctx, req)
	b.cluster.brokers.note(b.id, sent, err)
	return resp, err
}
