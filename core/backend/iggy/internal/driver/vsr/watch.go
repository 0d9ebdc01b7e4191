package vsr

import (
	"context"
	"errors"
	"sync"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file tells readers of new messages on server 0.10, so that they need not wait for their next poll. It uses
// "waiting polls", which the server holds until a message arrives (see node/waiter.go), and the routes of routes.go.

const (
	// waitTime is how long the server holds a waiting poll. A partition that the watcher adds meanwhile has to wait
	// for the next poll.
	waitTime = time.Second
	// newsInterval is the least time between two waiting polls. quietInterval applies instead if the watcher
	// has asked for a pause, or has got no report.
	newsInterval  = time.Millisecond
	quietInterval = 100 * time.Millisecond
)

// Watch implements driver.Arrivals. Each node holds one waiting poll for the partitions that it
// is the primary of.
func (d server010) Watch(ctx context.Context, t driver.Topic, w driver.Watcher) {
	var nodes sync.WaitGroup
	for _, n := range d.nodes.Nodes() {
		nodes.Go(func() { (&nodeWatch{d: d, node: n, topic: t, watcher: w, reported: map[uint32]uint64{}}).run(ctx) })
	}
	nodes.Wait()
}

// nodeWatch sends the waiting polls for one topic to one node, one after the other.
type nodeWatch struct {
	d       server010
	node    *cluster.Node
	topic   driver.Topic
	watcher driver.Watcher
	// reported has the log end offsets that were passed to Watcher.Arrived. Watcher.Ends may still be behind them, so
	// the next poll waits from the higher offset, and does not report the same message again.
	reported map[uint32]uint64
	// refused and refusedBefore say whether the server has not accepted the latest poll, and the one before it.
	refused, refusedBefore bool
}

func (w *nodeWatch) run(ctx context.Context) {
	for {
		began := time.Now()
		if backoff.Sleep(ctx, w.wait(ctx)-time.Since(began)) != nil {
			return
		}
	}
}

// wait sends one waiting poll, and returns the least time from its start to the next one.
func (w *nodeWatch) wait(ctx context.Context) time.Duration {
	if !w.node.Reachable() {
		return waitTime
	}
	topic := w.d.routes.of(w.topic)
	var targets []codec.WaitTarget
	used := map[uint32]*route{}
	for id, end := range w.watcher.Ends() {
		// Readers look up the routes. Without one, a partition is not being read.
		known := topic.get(id)
		if known.route == nil || known.route.primary != w.node || len(targets) == codec.MaxWaitTargets {
			continue
		}
		if w.d.refusals.Refused(w.topic, id) { // it would end every waiting poll at once
			continue
		}
		if known.failed {
			if _, err := w.d.routeOf(ctx, topic, partition{w.topic, id}); err != nil {
				return waitTime
			}
			if known = topic.get(id); known.route == nil || known.route.primary != w.node {
				continue
			}
		}
		used[id] = known.route
		targets = append(targets, codec.WaitTarget{Partition: id, Offset: max(end, w.reported[id]), Incarnation: known.incarnation})
	}
	if len(targets) == 0 {
		return quietInterval
	}
	w.watcher.Awaited(len(targets))
	table, err := w.node.Wait(ctx, codec.Wait(w.topic.Stream, w.topic.Name, targets, waitTime), waitTime)
	w.watcher.Awaited(-len(targets))
	w.refusedBefore, w.refused = w.refused, false
	if code := driver.Code(err); code == ierror.NotPrimaryCode || code == ierror.HistoryUnavailableCode {
		for id, r := range used { // the response does not say which route is out of date
			topic.fail(id, r)
		}
		return quietInterval
	} else if err != nil {
		if ctx.Err() == nil {
			w.warn(err)
		}
		return waitTime
	}
	return w.report(table, topic, used)
}

// warn logs the failure of a waiting poll, unless that is part of normal operation.
func (w *nodeWatch) warn(err error) {
	if code := driver.Code(err); code == ierror.NotPrimaryCode || code == ierror.HistoryUnavailableCode || isMissingPartition(err) || errors.Is(err, node.ErrNoWaiting) {
		return
	}
	if driver.Code(err) == ierror.TransientNotAcceptedCode {
		w.refused = true
		if !w.refusedBefore { // the deletion of a topic ends its waiting poll with that error
			return
		}
	}
	w.d.waitFailures.Do(func() {
		w.d.log.Warn("a waiting poll has failed, so native messages reach consumers only after iggy.poll_interval; if this lasts, run doctor --self-test",
			zap.String("stream", w.topic.Stream), zap.String("topic", w.topic.Name), zap.Error(err))
	})
}

// report passes the results of a waiting poll to the watcher. It returns the same as wait.
func (w *nodeWatch) report(table []codec.Waited, topic *topicRoutes, used map[uint32]*route) time.Duration {
	// quiet stays true if no partition has a message. The interval is short only if the watcher asks for that.
	interval, quiet := quietInterval, true
	for _, entry := range table {
		switch r := used[entry.Partition]; {
		case r == nil:
		case entry.Status != 0:
			topic.fail(entry.Partition, r)
			w.warn(codec.StatusError(entry.Status))
		case entry.Messages > 0:
			quiet = false
			w.reported[entry.Partition] = entry.Current + 1
			if w.watcher.Arrived(entry.Partition, entry.Current+1) {
				interval = newsInterval
			}
		}
	}
	if quiet { // in case a log has been truncated
		clear(w.reported)
	}
	return interval
}
