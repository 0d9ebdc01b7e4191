package vsr

import (
	"context"
	"errors"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// lane returns the lane for a topic's sends or polls.
func (d *Driver) lane(t driver.Topic, usual pool.Lane) pool.Lane {
	if t.Stream == d.priorityStream {
		return pool.Priority
	}
	return usual
}

// pollLane returns the lane for a poll. The journal never waits for a poll for the last message, so such a poll does
// not use the priority lane.
func (d *Driver) pollLane(t driver.Topic, from iggcon.PollingStrategy) pool.Lane {
	if from.Kind == iggcon.POLLING_LAST {
		return pool.Poll
	}
	return d.lane(t, pool.Poll)
}

// Send implements driver.Messages.
func (d *Driver) Send(ctx context.Context, t driver.Topic, id uint32, runs ...*driver.Run) (driver.Receipt, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return driver.Receipt{}, err
	}
	buf := driver.SendBuffer()
	defer buf.Release()
	request, err := codec.Send(buf.Bytes, t.Stream, t.Name, id, runs...)
	if err != nil {
		return driver.Receipt{}, err
	}
	buf.Bytes = request.Frame

	p := partition{t, id}
	var log *replicatedLog
	// On a cluster, the confirmation of a send updates the log's known end, by which barrier.go detects stale polls.
	var before uint64
	if d.nodes.Replicated() {
		log = d.logs.get(p)
		before = log.knownEnd()
	}
	body, err := d.exchange(ctx, p, node.Request{Request: request, Lane: d.lane(t, pool.Send), Name: pool.NameSend})
	d.emptyLogs.written(p)
	if err != nil {
		return driver.Receipt{}, d.explainMissing(ctx, p, err)
	}
	base, ok, err := codec.DecodeSent(body)
	if err != nil {
		return driver.Receipt{}, d.unanswered(p, driver.BadReply(err))
	}
	if log != nil {
		if !ok { // without the new end, the driver could not detect stale polls
			return driver.Receipt{}, d.unanswered(p, errors.New("the Iggy cluster confirmed a send without an offset"))
		}
		log.confirm(before, base+uint64(driver.Count(runs)))
	}
	return driver.Receipt{BaseOffset: base, HasOffset: ok}, nil
}

// explainMissing finds out what a send has missed. The server has one code for a missing stream, topic or partition,
// but callers need to tell them apart.
func (d *Driver) explainMissing(ctx context.Context, p partition, err error) error {
	if driver.Code(err) != ierror.ResourceNotFoundCode {
		return err
	}
	if _, _, err := d.describePartition(ctx, p); err != nil {
		return err
	}
	return driver.Unavailable(errors.New("the partition was created during the send"))
}

// Poll implements driver.Messages.
func (d *Driver) Poll(ctx context.Context, t driver.Topic, id uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return driver.Polled{}, err
	}
	if d.nodes.Replicated() {
		return d.pollReplicated(ctx, partition{t, id}, from, count)
	}
	return d.pollChecked(ctx, partition{t, id}, from, count)
}

// pollChecked polls, and returns driver.ErrFailedRead if the response hides a failed read (see empty.go).
func (d *Driver) pollChecked(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := d.version.poll(ctx, p, from, count)
	switch {
	case err != nil:
		return driver.Polled{}, err
	// An empty response may hide a failed read if it shows a log that never had a message, or if the poll asked for a
	// message that the log seems to have.
	case len(polled.Messages) == 0 && (polled.Current == 0 || count > 0 && covers(from, polled.Current)):
		return d.confirmEmpty(ctx, p, from, count, polled)
	}
	d.emptyLogs.observe(p, polled)
	return polled, nil
}

// poll sends a plain poll, which only its count limits.
func (d *Driver) poll(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	request := d.pollRequest(p, from, codec.Poll(p.topic.Stream, p.topic.Name, p.id, from, count))
	body, err := d.exchange(ctx, p, request)
	return d.decodePolled(p, request, body, err)
}

func (d *Driver) pollRequest(p partition, from iggcon.PollingStrategy, r codec.Request) node.Request {
	return node.Request{Request: r, Lane: d.pollLane(p.topic, from), Name: pool.NamePoll, Memory: new(driver.PollMemory)}
}

// decodePolled decodes the result of a pollRequest.
func (d *Driver) decodePolled(p partition, request node.Request, body []byte, err error) (driver.Polled, error) {
	switch code := driver.Code(err); {
	// Readers would skip an Unreadable message as a torn write, which these servers do not have.
	case driver.Unreadable(err), code == ierror.CannotReadMessageCode, code == ierror.InvalidBatchChecksumCode:
		return driver.Polled{}, driver.FailedRead(p.topic, p.id)
	case err != nil:
		return driver.Polled{}, err
	}
	buf := request.Memory.Holding(body)
	polled, err := d.dialect.DecodePolled(buf.Messages, body)
	if err != nil {
		return driver.Polled{}, d.badReply(err)
	}
	return polled.Keep(buf), nil
}
