package vsr

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Server 0.9 confirms a deletion before it removes the files, and does not finish that after a
// restart. The next topic gets the same id, and so the same directories. It works until the server
// restarts again, takes the leftover segments for the topic's own, and discards the whole log.
//
// No request shows such files. But a running server builds a partition only after it has removed the
// whole directory of the one that it replaces. So a topic is created under a temporary name, and gets
// its partitions twice from the same server process. Only then is it renamed. Whenever the server or
// the gateway stops, a topic that has its name has clean directories.
//
// Partitions that are added later cannot be renewed like that: a native client may write to them at
// once, and a late deletion would take their records.

const (
	// maxRenewals limits how often a new topic's partitions are replaced because of new connections.
	maxRenewals = 5
	// maxStagings limits how often a creation starts over because of other gateways' sweeps.
	maxStagings = 10
	// headStart is enough for the server to build a partition. A write that arrives before then makes it sleep for 50 ms.
	headStart = 10 * time.Millisecond
)

var (
	errRestarting = errors.New("the Iggy server may have restarted while it created a topic")
	errSwept      = errors.New("another gateway has taken a new topic for a leftover, and deleted it")
	errNotErased  = errors.New("the Iggy server has not yet removed the files of a topic")
)

// leavesFiles reports whether all that is needed. Server 0.10 knows which life of a partition a
// directory belongs to. A node of a cluster gets a discarded log back from the others, and may skip
// steps that follow each other quickly.
func (d *Driver) leavesFiles() bool { return d.dialect == codec.V09 && !d.nodes.Replicated() }

// staging knows which topics with temporary names are in use.
type staging struct {
	active sync.Map // of driver.Topic
	// swept has the streams in which no failed creation has left a topic, as far as the driver knows.
	swept sync.Map
}

// createStaged creates a topic whose directories hold nothing of an earlier one. A sweep cannot tell a
// leftover from another gateway's work, so that gateway starts over. It does so without a sweep of its own.
func (d *Driver) createStaged(ctx context.Context, t driver.Topic, partitions uint32, options codec.Options) error {
	for range maxStagings {
		if err := d.stage(ctx, t, partitions, options); !errors.Is(err, errSwept) {
			return err
		}
	}
	return driver.Unavailable(errSwept)
}

// stage is one attempt of createStaged.
func (d *Driver) stage(ctx context.Context, t driver.Topic, partitions uint32, options codec.Options) (err error) {
	staged := driver.Topic{Stream: t.Stream, Name: fmt.Sprint(driver.StagedPrefix, "topic-", rand.Uint64())} // #nosec G404 -- no secret
	d.staging.active.Store(staged, true)
	defer func() {
		d.forget(staged)
		if d.staging.active.Delete(staged); err != nil && !errors.Is(err, errSwept) {
			d.staging.swept.Delete(t.Stream)
		}
	}()
	if err := d.sweep(ctx, t.Stream); err != nil {
		return withoutEffect(err)
	}
	first, began := min(partitions, partitionsPerRequest), time.Now()
	if err := d.change(ctx, pool.NameCreateTopic, codec.CreateTopic(t.Stream, staged.Name, first, options), first); err != nil {
		return withoutEffect(err)
	}
	var generation uint64
	if err = d.grow(ctx, staged, first, partitions); err == nil {
		generation, err = d.renewPartitions(ctx, staged, partitions)
	}
	if err = withoutEffect(err); err == nil {
		err = d.change(ctx, pool.NameUpdateTopic, codec.RenameTopic(t.Stream, staged.Name, t.Name), 0)
	}
	switch {
	case err == nil:
		d.logs.created(t, began, generation)
	case isMissingPartition(err):
		if err := d.DeleteTopic(ctx, staged); err != nil && !driver.IsMissing(err) { // it may lack only a partition
			return withoutEffect(err)
		}
		return errSwept
	case driver.Code(err) != 0, ctx.Err() != nil: // otherwise the server is in trouble, and the next sweep deletes it
		_ = d.DeleteTopic(context.WithoutCancel(ctx), staged)
	}
	return err
}

// withoutEffect returns the error of a request that no caller has to settle, because it names a staged topic.
func withoutEffect(err error) error {
	if u := driver.AsUnanswered(err); u != nil {
		return driver.Unavailable(errors.New(u.Error()))
	}
	return err
}

// sweep deletes the staged topics that earlier attempts have left in a stream.
func (d *Driver) sweep(ctx context.Context, stream string) error {
	if _, swept := d.staging.swept.Swap(stream, true); swept {
		return nil
	}
	topics, err := d.listTopics(ctx, stream)
	for _, listed := range topics {
		t := driver.Topic{Stream: stream, Name: listed.Name}
		if _, active := d.staging.active.Load(t); !active && driver.IsStaged(t.Name) {
			if err := d.DeleteTopic(ctx, t); err != nil && !driver.IsMissing(err) {
				return err
			}
		}
	}
	return err
}

// renewPartitions replaces all partitions of a topic. It returns a generation of the server process that has done so.
func (d *Driver) renewPartitions(ctx context.Context, t driver.Topic, count uint32) (generation uint64, err error) {
	for range maxRenewals {
		generation = d.Generation()
		err = d.awaitBuilt(ctx, t, count) // the server removes no directory of a partition that it has not built
		for left := count; left > 0 && err == nil; left -= min(left, partitionsPerRequest) {
			n := min(left, partitionsPerRequest)
			err = d.change(ctx, node.NameDeletePartitions, codec.DeletePartitions(t.Stream, t.Name, n), n)
		}
		if err == nil {
			err = d.grow(ctx, t, 0, count)
		}
		if err == nil {
			err = d.awaitBuilt(ctx, t, count)
		}
		if err != nil || generation == d.Generation() || d.nodes.Nodes()[0].SameServerSince(generation) {
			return generation, err
		}
	}
	return 0, driver.Unavailable(errRestarting)
}

// awaitBuilt waits until the server has built all partitions of a topic.
func (d *Driver) awaitBuilt(ctx context.Context, t driver.Topic, count uint32) error {
	if err := backoff.Sleep(ctx, headStart); err != nil {
		return err
	}
	work := 2 * time.Duration(count) * workPerPartition // to remove them, and to build them
	deadline := time.Now().Add(work)
	for id := uint32(0); id < count; {
		switch err := d.awaitWritable(ctx, partition{t, id}, work); {
		case err == nil:
			id++
		case !errors.Is(err, refusedError{}) || time.Now().After(deadline):
			return err
		}
	}
	return nil
}

// awaitWritable waits until the latest partition of a name is in place. Until then, the server holds
// writes back or refuses them. A write that it rejects as invalid therefore shows that.
func (d *Driver) awaitWritable(ctx context.Context, p partition, work time.Duration) error {
	invalid := codec.StoreConsumerOffset(barrierConsumer, p.topic.Stream, p.topic.Name, p.id, 1<<64-1)
	if _, err := d.exchange(ctx, p, node.Request{Request: invalid, Lane: pool.Admin, Name: node.NameBarrier, Work: work}); driver.Code(err) != ierror.InvalidOffsetCode {
		return err
	}
	return nil
}

// Erase implements driver.Eraser. Unlike a deletion, a purge is completed after a restart. The server resets
// the statistics at once, but a poll shows the old log until its files are gone.
func (d server09) Erase(ctx context.Context, t driver.Topic) error {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return err
	}
	defer d.forget(t)
	if err := d.change(ctx, node.NamePurgeTopic, codec.PurgeTopic(t.Stream, t.Name), 1); err != nil {
		return err
	}
	for retries := d.newRetries(); ; {
		polled, err := d.poll(ctx, partition{t, 0}, iggcon.OffsetPollingStrategy(0), 1)
		erased := len(polled.Messages) == 0 && polled.Current == 0
		if polled.Release(); err != nil || erased {
			return err
		}
		if err := retries.wait(ctx, driver.Unavailable(errNotErased)); err != nil {
			return err
		}
	}
}
