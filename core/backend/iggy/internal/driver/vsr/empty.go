package vsr

import (
	"context"
	"sync"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
)

// The response to a plain poll cannot carry a read error. An overloaded server responds as for a log
// that never had a message. After a disk error it responds with the true current offset
// and no messages. Believing either would lose or duplicate records, so the driver checks
// such responses against the partition's statistics.
//
// The offsets that a server skips after a crash lie between two messages, and a poll into them returns the later one.
// So a gap explains no empty response, except at the end of a log of server 0.10 (v010_skipped.go).

// covers reports whether a poll must return a message if a log holds one at its current offset.
func covers(from iggcon.PollingStrategy, current uint64) bool {
	return from.Kind == iggcon.POLLING_FIRST || from.Kind == iggcon.POLLING_LAST ||
		from.Kind == iggcon.POLLING_OFFSET && from.Value <= current
}

// logSize is what a partition's statistics say about its log.
type logSize struct{ current, messages uint64 }

// explains reports whether an empty response with the given current offset is correct for a log of this size. If the
// statistics are behind the response, as those of another node can be, they do not prove that the log is empty.
func (s logSize) explains(from iggcon.PollingStrategy, count uint32, current uint64) bool {
	if current < s.current {
		return false
	}
	// No message is due if the poll asked for none, if it may have begun after the last one, or if the log holds none.
	return count == 0 || !covers(from, current) || s.messages == 0 && s.current == current
}

// confirmEmpty checks an empty response against the partition's statistics. If they do not explain it, confirmEmpty
// polls again, and returns driver.ErrFailedRead if the messages are still missing.
func (d *Driver) confirmEmpty(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32, polled driver.Polled) (driver.Polled, error) {
	cached := func() bool {
		size, ok := d.emptyLogs.get(p, d.LastConnection())
		return ok && size.current == polled.Current && size.explains(from, count, polled.Current)
	}
	mustAsk, done := d.emptyChecks.await(ctx, p.topic, cached)
	if !mustAsk {
		return polled, nil
	}
	ctx = driver.WithCause(ctx, driver.CauseEmptyCheck)
	topic, size, err := d.cacheSizes(ctx, p)
	done()
	if err != nil {
		return driver.Polled{}, err
	}
	if size.explains(from, count, polled.Current) {
		return polled, nil
	}
	// The messages may have arrived after the poll. A second poll has to see them.
	polled, err = d.version.poll(ctx, p, from, count)
	if err != nil || len(polled.Messages) > 0 || size.explains(from, count, polled.Current) {
		return polled, err
	}
	if polled.Current == size.current && d.onlySkippedFollow(ctx, p, topic, size, from) {
		return polled, nil
	}
	return driver.Polled{}, driver.FailedRead(p.topic, p.id)
}

// cacheSizes is like describePartition, and caches the sizes of the topic's empty logs.
func (d *Driver) cacheSizes(ctx context.Context, p partition) (codec.Topic, logSize, error) {
	lastConnection, clock := d.LastConnection(), d.emptyLogs.begin(p.topic)
	topic, size, err := d.describePartition(ctx, p)
	if err != nil {
		return codec.Topic{}, logSize{}, err
	}
	// The node that gave the statistics may not store this partition (see statistics.go), but its primary does.
	if d.onSomeNodes(topic) {
		stats, err := server010{d}.statisticsAtPrimary(ctx, p)
		if err != nil {
			return codec.Topic{}, logSize{}, err
		}
		topic.Partitions, size = []iggcon.PartitionContract{stats}, logSize{stats.CurrentOffset, stats.MessagesCount}
	}
	d.emptyLogs.set(p.topic, topic.Partitions, lastConnection, clock)
	return topic, size, nil
}

// describePartition returns the statistics of a partition's topic, and the size of the partition's log.
func (d *Driver) describePartition(ctx context.Context, p partition) (codec.Topic, logSize, error) {
	topic, err := d.describe(ctx, p.topic)
	if err != nil {
		return codec.Topic{}, logSize{}, err
	}
	if stats, ok := statisticsOf(topic, p.id); ok {
		return topic, logSize{stats.CurrentOffset, stats.MessagesCount}, nil
	}
	return codec.Topic{}, logSize{}, ierror.ErrPartitionNotFound
}

// Invalidate implements driver.Cache.
func (d *Driver) Invalidate(t driver.Topic, id uint32) { d.emptyLogs.written(partition{t, id}) }

// emptyLogs caches the statistics of the logs that have no message, or only one at offset 0. Their empty responses
// all need confirmEmpty, so without the cache an idle partition would cost extra requests.
//
// A native client's write makes an entry stale. A failed read then looks like a poll that came just before that
// write, which is harmless.
type emptyLogs struct {
	mu sync.Mutex
	// clock counts invalidations. It lets set detect that a partition was written while its statistics were being
	// requested.
	clock  uint64
	topics map[driver.Topic]map[uint32]emptyLog
}

type emptyLog struct {
	size           logSize
	lastConnection uint64 // Driver.LastConnection when size was read; 0 if size is unknown
	writtenAt      uint64 // the clock at the last invalidation
}

// get returns a log's cached size.
func (e *emptyLogs) get(p partition, lastConnection uint64) (size logSize, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	log := e.topics[p.topic][p.id]
	return log.size, log.lastConnection == lastConnection
}

// begin precedes a request for a topic's statistics, and returns the clock for set. From then on, writes are recorded.
func (e *emptyLogs) begin(t driver.Topic) (clock uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.topics[t] == nil {
		e.topics[t] = map[uint32]emptyLog{}
	}
	return e.clock
}

// set caches statistics that were requested at a clock value, except for the partitions
// that were written since.
func (e *emptyLogs) set(t driver.Topic, partitions []iggcon.PartitionContract, lastConnection, clock uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	logs := e.topics[t]
	for _, stats := range partitions {
		log := logs[stats.Id]
		if logs != nil && log.writtenAt <= clock && (stats.CurrentOffset == 0 || stats.MessagesCount == 0) {
			log.size, log.lastConnection = logSize{stats.CurrentOffset, stats.MessagesCount}, lastConnection
			logs[stats.Id] = log
		}
	}
}

// written records that a log may have grown.
func (e *emptyLogs) written(p partition) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.invalidate(p)
}

// observe records a poll response that may show a native client's write.
func (e *emptyLogs) observe(p partition, polled driver.Polled) {
	e.mu.Lock()
	defer e.mu.Unlock()
	log := e.topics[p.topic][p.id]
	uncached := log.lastConnection == 0 // a request for its statistics may be in flight
	grown := polled.Current > log.size.current || log.size.messages == 0 && len(polled.Messages) > 0
	if uncached || grown {
		e.invalidate(p)
	}
}

func (e *emptyLogs) invalidate(p partition) {
	if logs := e.topics[p.topic]; logs != nil {
		e.clock++
		logs[p.id] = emptyLog{writtenAt: e.clock}
	}
}

// forget drops a topic that no longer exists.
func (e *emptyLogs) forget(t driver.Topic) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.topics, t)
}
