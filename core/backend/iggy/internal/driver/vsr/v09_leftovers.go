package vsr

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file protects a new topic against the files of a deleted one.
//
// Server 0.9 confirms a deletion before it removes the files. If it stops in between, the files stay. The next topic
// gets the same ID, and so the same directories. The server mistakes the leftover segments for that topic's own, and
// serves the deleted topic's messages from them.
//
// When a running server replaces a partition, it removes the whole directory before
// it builds the new partition. So the driver creates the topic under a temporary name ("staged"), deletes its
// partitions and adds them again ("renews" them), all with the same server process. Only then does it rename the
// topic. Whenever the server or the gateway stops, a topic with its final name thus has clean directories. A staged
// topic that a failure has left is a "leftover", which a later creation in its stream deletes.
//
// The renewal is skipped if the driver has known the server since it was new, and the server has not restarted. On
// any other server, the driver cannot know which IDs were in use before, because native clients delete topics too.
//
// All this relies on undocumented behavior. If a server responds differently, the driver creates the topic without the
// protection. While the driver clears the files, Iggy logs two rejected consumer offsets for each partition.
//
// Partitions that are added later cannot be renewed like that: a native client may write to them at
// once, and a late deletion would take their records.

const (
	// maxRenewals limits how often the renewal is repeated because the server may have restarted during it.
	maxRenewals = 5
	// maxStagings limits how often a creation starts over because other gateways delete its staged topic.
	maxStagings = 10
	// stallTimeout is how long awaitBuilt waits for one partition on a responding server, in addition to the expected
	// work for all partitions.
	stallTimeout = time.Minute
	// headStart is the pause before the first probe, which is enough for the server to build a partition. If a write
	// arrives earlier, the server waits 50 ms before it tries that write again.
	headStart = 10 * time.Millisecond
)

var (
	errRestarting       = driver.Reason("the Iggy server may have restarted while it created the topic")
	errStalled          = driver.Reason("the Iggy server makes no progress with the topic's partitions; its own log says why")
	errTakenForLeftover = errors.New("another gateway has taken a new topic for a leftover, and deleted it")
	errOffsetStored     = fmt.Errorf("%w: it has stored an invalid consumer offset", errUnexpected)
	errNotErased        = errors.New("the Iggy server has not yet removed the files of a topic")
)

// leavesFiles reports whether the server needs the protection, which only a single one does. A node of a cluster
// gets a discarded log back from the others, and may skip steps that follow each other quickly.
func (d server09) leavesFiles() bool { return !d.nodes.Replicated() }

// staging is the driver's state for staged creations.
type staging struct {
	active sync.Map // has the driver.Topic of each creation in progress, which deleteLeftovers must keep
	// clean has the streams in which no failed creation has left a topic, as far as the driver knows.
	clean sync.Map
	// renames is true once the driver has seen that this server really renames topics.
	renames atomic.Bool
	// failures limits the log lines about topics without the protection.
	failures rate.Sometimes
}

// creation is a topic that is to be created.
type creation struct {
	topic      driver.Topic
	partitions uint32
	options    codec.Options
	// rehearsal renews the partitions even if no files can be left.
	rehearsal bool
}

// unsupportedError means that the server has responded unexpectedly to a step of the protection. It does not wrap the
// server's code, which callers would take for a rejection of the topic itself.
type unsupportedError struct {
	step  string
	cause error
}

func (e unsupportedError) Error() string {
	return fmt.Sprintf("%s: %v; new topics are not protected against the files of deleted ones, so do not stop Iggy just after a deletion", e.step, e.cause)
}

// stepError converts the error of a step that only a staged creation has. An unexpected response becomes an
// unsupportedError. An unanswered request becomes backend.ErrUnavailable: it can affect only the staged topic, so the
// caller need not settle it.
func stepError(step string, err error) error {
	switch u := driver.AsUnanswered(err); {
	// A rejection counts as unexpected too, unless it says that the staged topic is missing, as after another gateway
	// has taken it for a leftover.
	case errors.Is(err, errUnexpected), u == nil && driver.Code(err) != 0 && !isMissingPartition(err):
		return unsupportedError{step, err}
	case u != nil:
		return driver.Unavailable(fmt.Errorf("%s: %s", step, u.Error()))
	}
	return err
}

// createProtected creates a topic with the protection, or without it if the server does not support a step.
func (d server09) createProtected(ctx context.Context, c creation) error {
	staged := d.createStaged(ctx, c)
	if !errors.As(staged, new(unsupportedError)) {
		return staged
	}
	err := d.Driver.createTopic(ctx, c.topic, c.partitions, c.options)
	if err == nil { // if this fails too, the protection was not the cause
		d.staging.failures.Do(func() {
			d.log.Warn("a topic was created in the plain way after an unexpected response of the Iggy server; run doctor --self-test",
				zap.String("stream", c.topic.Stream), zap.String("topic", c.topic.Name), zap.Error(staged))
		})
	}
	return err
}

// RehearseCreation implements driver.Staging.
func (d server09) RehearseCreation(ctx context.Context, t driver.Topic, s driver.TopicSettings) error {
	options, err := d.optionsOf(ctx, t, s)
	if err != nil {
		return err
	}
	return d.createStaged(ctx, creation{topic: t, partitions: s.Partitions, options: options, rehearsal: true})
}

// createStaged creates a topic whose directories hold nothing of an earlier one. Another gateway may delete the
// staged topic, which it cannot tell from a leftover. createStaged then starts over. It does not delete leftovers again,
// which could in turn delete the other gateway's staged topic.
func (d server09) createStaged(ctx context.Context, c creation) error {
	for range maxStagings {
		if err := d.stage(ctx, c); !errors.Is(err, errTakenForLeftover) {
			return err
		}
	}
	return unsupportedError{"prepare a topic", errors.New("the server keeps reporting it as missing")}
}

// stage is one attempt of createStaged. If a step fails after the staged topic was created, the error decides what
// becomes of that topic, and of the creation:
//
//	Error                                   Staged topic       Creation
//	The topic or a partition is missing     deleted            starts over (errTakenForLeftover)
//	An unexpected response                  deleted            falls back to a plain one (unsupportedError)
//	Another rejection, as of a taken name   deleted            fails
//	The end of ctx                          deleted            fails
//	Any other, as in an outage              stays a leftover   fails
func (d server09) stage(ctx context.Context, c creation) (err error) {
	t := c.topic
	staged := driver.Topic{Stream: t.Stream, Name: fmt.Sprint(driver.StagedPrefix, "topic-", rand.Uint64())} // #nosec G404 -- no secret
	d.staging.active.Store(staged, true)
	defer func() {
		d.forget(staged)
		d.staging.active.Delete(staged)
		if err != nil && !errors.Is(err, errTakenForLeftover) {
			d.staging.clean.Delete(t.Stream)
		}
	}()
	if err := d.deleteLeftovers(ctx, t.Stream); err != nil {
		return stepError("delete unfinished topics", err)
	}
	first, began := min(c.partitions, partitionsPerRequest), time.Now()
	if err := d.change(ctx, pool.NameCreateTopic, codec.CreateTopic(t.Stream, staged.Name, first, c.options), first); err != nil {
		// The request has certainly failed, and not because of the temporary name.
		if driver.AsUnanswered(err) == nil && !mayRejectName(driver.Code(err)) {
			return err
		}
		return stepError("create a topic with a temporary name", err)
	}
	err = d.preparePartitions(ctx, staged, c, first)
	if err == nil {
		err = d.rename(ctx, staged, t)
	}
	switch {
	case err == nil:
		d.logs.created(t, began)
	case isMissingPartition(err):
		if err := d.DeleteTopic(ctx, staged); err != nil && !driver.IsMissing(err) { // it may lack only a partition
			return stepError("delete an unfinished topic", err)
		}
		return errTakenForLeftover
	// After any other error than these, the server is in trouble, so the deletion is left to the next creation.
	case driver.Code(err) != 0, ctx.Err() != nil, errors.As(err, new(unsupportedError)):
		_ = d.DeleteTopic(context.WithoutCancel(ctx), staged)
	}
	return err
}

// preparePartitions adds the remaining partitions to a staged topic that has its first ones, and renews them all.
func (d server09) preparePartitions(ctx context.Context, staged driver.Topic, c creation, first uint32) error {
	err := d.grow(ctx, staged, first, c.partitions)
	if driver.AsUnanswered(err) != nil {
		return stepError("add a new topic's partitions", err)
	}
	if err != nil {
		return err
	}
	return stepError("replace a new topic's partitions", d.renewPartitions(ctx, staged, c))
}

// mayRejectName reports whether a code may be a rejection of the temporary name, and not of the topic's settings.
func mayRejectName(code ierror.Code) bool {
	return code == ierror.InvalidTopicNameCode || code == ierror.InvalidIdentifierCode || code == ierror.InvalidCommandCode || code == ierror.InvalidFormatCode
}

// rename gives a staged topic its final name. A server might confirm the request without renaming. So until one
// rename is known to have worked, rename checks that the temporary name is gone.
func (d server09) rename(ctx context.Context, staged, t driver.Topic) error {
	const step = "rename a new topic"
	err := d.change(ctx, pool.NameUpdateTopic, codec.RenameTopic(t.Stream, staged.Name, t.Name), 0)
	if driver.AsUnanswered(err) != nil || driver.Code(err) == ierror.TopicNameAlreadyExistsCode {
		return err
	}
	if err != nil || d.staging.renames.Load() {
		return stepError(step, err)
	}
	if _, err = d.describe(ctx, staged); err == nil {
		return unsupportedError{step, errors.New("the server confirms that, but keeps the old name")}
	}
	d.staging.renames.Store(driver.IsMissing(err))
	return nil
}

// deleteLeftovers deletes the staged topics that earlier attempts have left in a stream.
func (d server09) deleteLeftovers(ctx context.Context, stream string) error {
	if _, clean := d.staging.clean.Swap(stream, true); clean {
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

// renewPartitions deletes all partitions of a staged topic and adds them again, unless no leftover files are
// possible. If the server may have restarted meanwhile, it starts over.
func (d server09) renewPartitions(ctx context.Context, t driver.Topic, c creation) error {
	count, server := c.partitions, d.nodes.Nodes()[0]
	for range maxRenewals {
		lastConnection := d.LastConnection()
		err := d.awaitBuilt(ctx, t, count) // the server removes no directory of a partition that it has not built
		if !c.rehearsal && server.KnowsAllDeletions() {
			return err
		}
		if err == nil {
			err = d.replacePartitions(ctx, t, count)
		}
		// The server cannot have restarted if no connection was opened meanwhile. Otherwise RunsSince has to show
		// that.
		if err != nil || lastConnection == d.LastConnection() || server.RunsSince(ctx, lastConnection) {
			return err
		}
	}
	return driver.Unavailable(errRestarting)
}

// replacePartitions deletes all partitions of a topic, adds them again, and waits until the server has built them.
func (d server09) replacePartitions(ctx context.Context, t driver.Topic, count uint32) error {
	for left := count; left > 0; left -= min(left, partitionsPerRequest) {
		n := min(left, partitionsPerRequest)
		if err := d.change(ctx, node.NameDeletePartitions, codec.DeletePartitions(t.Stream, t.Name, n), n); err != nil {
			return err
		}
	}
	if err := d.grow(ctx, t, 0, count); err != nil {
		return err
	}
	return d.awaitBuilt(ctx, t, count)
}

// awaitBuilt waits until the server has built all partitions of a topic, for as long as it makes progress.
func (d server09) awaitBuilt(ctx context.Context, t driver.Topic, count uint32) error {
	if err := backoff.Sleep(ctx, headStart); err != nil {
		return err
	}
	work := 2 * time.Duration(count) * workPerPartition // to remove them, and to build them
	return d.prober.each(ctx, 0, count, func(ctx context.Context, id uint32) error {
		for stall := (retries{limit: work + stallTimeout}); ; {
			err := d.awaitWritable(ctx, partition{t, id}, work)
			if err == nil {
				return nil
			}
			// A busy server refuses the write, or holds it until its connection times out.
			busy := (driver.IsUnreachable(err) || driver.AsUnanswered(err) != nil) && !errors.Is(err, errUnexpected)
			if !busy || !d.responds(ctx) {
				return err
			}
			if err := stall.wait(ctx, driver.Unavailable(errStalled)); err != nil {
				return err
			}
		}
	})
}

// responds reports whether the server is up, or comes back within the request timeout.
func (d server09) responds(ctx context.Context) bool {
	for retries := d.newRetries(); !d.Up(); {
		if retries.wait(ctx, driver.ErrTimeout) != nil {
			return false
		}
	}
	return true
}

// awaitWritable waits until the server has built a partition. Until then, the server holds writes back or refuses
// them. So awaitWritable tries to store an invalid consumer offset, and takes the rejection of that offset as proof.
// It returns errOffsetStored if the server accepts the offset.
func (d server09) awaitWritable(ctx context.Context, p partition, work time.Duration) error {
	invalid := codec.StoreConsumerOffset(barrierConsumer, p.topic.Stream, p.topic.Name, p.id, 1<<64-1)
	switch _, err := d.exchange(ctx, p, node.Request{Request: invalid, Lane: d.prober.lane, Name: node.NameBarrier, Work: work}); {
	case err == nil:
		return errOffsetStored
	case driver.Code(err) != ierror.InvalidOffsetCode:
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
		polled.Release()
		if err != nil || erased {
			return err
		}
		if err := retries.wait(ctx, driver.Unavailable(errNotErased)); err != nil {
			return err
		}
	}
}
