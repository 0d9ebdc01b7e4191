package vsr

import (
	"context"
	"errors"
	"math"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// server010 is the version for Iggy 0.10. It believes a write only with the server's proof of its commit. It never
// relies on the server to recognize a repeated send, because that works only within one session.
type server010 struct{ *Driver }

func (d server010) capabilities(caps *driver.Capabilities) {
	caps.Protocol, caps.TestedVersions = driver.Protocol010, []string{"0.10.0"}
	caps.DenseIfSynced, caps.SegmentsReturn, caps.CrashKeepsOffsets = true, true, !d.nodes.Replicated()
	caps.TopicReplicas, caps.LateWrites, caps.LimitedPolls = true, true, true
	caps.Barrier, caps.Incarnations, caps.Arrivals, caps.Segments = d, d, d, d
	caps.ExternalGroups, caps.Sessions, caps.Encryption = d, d, d
	caps.Refusals, caps.StartNeedsRepair = d.refusals, true
	if d.nodes.Replicated() {
		caps.Replicas = d
	}
}

// DeleteSegments implements driver.Segments. Its request cannot name an incarnation, so it first checks that the
// partition has not been recreated.
func (d server010) DeleteSegments(ctx context.Context, t driver.Topic, id, count uint32) error {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return err
	}
	if err := d.identify(ctx, d.routes.of(t), partition{t, id}, nil); err != nil {
		return err
	}
	return d.Driver.DeleteSegments(ctx, t, id, count)
}

// poll limits the response by bytes, unless it asks for only one message.
//
// A limited poll reports an I/O error as "try again", like a partition that is not ready. A lasting one would never
// count as a failed read, so that no hole would be found. After a refusal, a plain poll for the first message therefore
// decides: it waits for the partition as usual, and is empty after an I/O error.
func (d server010) poll(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	if count <= 1 {
		return d.Driver.poll(ctx, p, from, count)
	}
	polled, err := d.pollLimited(ctx, p, from, count)
	if !errors.Is(err, refusedError{}) {
		return polled, err
	}
	first, err := d.Driver.poll(ctx, p, from, 1)
	if err != nil || len(first.Messages) == 0 {
		return first, err
	}
	polled, err = d.pollLimited(ctx, p, from, count)
	if errors.Is(err, refusedError{}) { // as if the server has no capacity for limited polls
		return first, nil
	}
	first.Release()
	return polled, err
}

// pollLimited sends a limited poll, and does not wait if the server refuses it.
func (d server010) pollLimited(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	request := d.pollRequest(p, from, codec.LimitedPoll(p.topic.Stream, p.topic.Name, p.id, from, count, driver.MaxPollBytes))
	body, _, err := d.atPrimaryWith(ctx, p, request, false)
	return d.decodePolled(p, request, body, err)
}

// awaitReplaced has nothing to wait for, because every request names an incarnation.
func (d server010) awaitReplaced(_ context.Context, t driver.Topic, first, _ uint32) error {
	if first == 0 {
		d.forget(t)
	}
	return nil
}

// committedEnd reads the end at the node that has just handled a barrier.
func (d server010) committedEnd(ctx context.Context, p partition, _ *replicatedLog) (uint64, error) {
	r, err := d.sendBarrier(ctx, p)
	switch {
	case driver.AsUnanswered(err) != nil:
		return 0, driver.Unavailable(errNoCommitter)
	case driver.Unreadable(err): // to callers, the code would say that messages are lost
		return 0, driver.Unavailable(d.unexpected("a barrier was rejected: " + err.Error()))
	case err != nil:
		return 0, err
	case !d.nodes.Replicated(): // the end only serves to recognize a node that lags
		return 0, nil
	}
	// A poll past the end shows the current offset. But that is 0 for an empty log, for a log of one message, and
	// after a failed read. A poll from offset 0 finds the one message, and the statistics reveal the failed read.
	end, err := d.polledEnd(ctx, r.primary, p, r.Context, math.MaxUint64)
	if err == nil && end == 0 {
		end, err = d.polledEnd(ctx, r.primary, p, r.Context, 0)
	}
	if err == nil && end == 0 {
		var size logSize
		if size, err = d.sizeAt(ctx, r.primary, p); size != (logSize{}) {
			end = size.current + 1
		}
	}
	if err != nil && ctx.Err() == nil {
		return 0, driver.Unavailable(errNoCommitter)
	}
	return end, err
}

// sendBarrier sends a barrier to a partition's primary, and returns the route that it used. On a cluster, it stores
// an offset for an external group. Unlike a consumer's offset, that can be stored in an empty log. So the partition's
// own quorum always commits the barrier, whichever nodes store the partition. If the topic lacks the group,
// sendBarrier creates it, and the caller has to try again.
//
// A single server has no stale reads. Any write that follows its queued sends will do, even a
// rejected one.
func (d server010) sendBarrier(ctx context.Context, p partition) (*route, error) {
	stream, topic := p.topic.Stream, p.topic.Name
	if !d.nodes.Replicated() {
		_, r, err := d.atPrimary(ctx, p, d.barrierRequest(p, codec.DeleteConsumerOffset(barrierConsumer, stream, topic, p.id)))
		// The server has rejected the deletion, as it does if there is no such offset. That serves as a barrier too.
		if r != nil && driver.Code(err) != 0 {
			return r, nil
		}
		return r, err
	}
	_, r, err := d.atPrimary(ctx, p, d.barrierRequest(p, codec.StoreExternalOffset(barrierConsumer, stream, topic, p.id, 0)))
	if code := driver.Code(err); code != ierror.ConsumerGroupIdNotFoundCode && code != ierror.ConsumerGroupNameNotFoundCode {
		return r, err
	}
	create := node.Request{Request: codec.CreateConsumerGroup(stream, topic, barrierConsumer), Lane: pool.Admin, Name: node.NameBarrier}
	if _, err := d.exchange(ctx, metadata, create); err != nil && driver.Code(err) != ierror.ConsumerGroupNameAlreadyExistsCode {
		return nil, err
	}
	return nil, driver.Unavailable(errNoCommitter) // the caller tries again
}

func (d server010) changeMetadata(ctx context.Context, r node.Request) error {
	_, err := d.exchange(ctx, metadata, r)
	if lost, ok := errors.AsType[*pool.LostError](err); ok {
		return d.recoverChange(ctx, r, lost, err)
	}
	return err
}

// recoverChange continues the write's session and repeats the same bytes. The server executes
// them at most once, and responds with the first result. If it cannot give that, the result is unanswered.
func (d server010) recoverChange(ctx context.Context, r node.Request, lost *pool.LostError, unanswered error) error {
	if !r.Repeatable() {
		return unanswered
	}
	response, err := d.repeat(ctx, r, lost)
	if err == nil {
		if _, err = d.interpret(metadata, r, response); driver.AsUnanswered(err) == nil {
			return err
		}
	}
	if !errors.Is(err, node.ErrPending) && !errors.Is(lost, node.ErrPending) {
		return unanswered
	}
	// The server has accepted the change, as it does a deletion. It can complete that after the session has
	// ended, and after any barrier. So Settle first has to get the final result.
	return &driver.Unanswered{Cause: lost, Settle: func(ctx context.Context) error {
		if _, err := d.repeat(ctx, r, lost); err != nil && !errors.Is(err, node.ErrSessionEnded) {
			return driver.Unavailable(err)
		}
		return d.settle(ctx, metadata, lost)
	}}
}

// repeat offers a lost write to each node until one has its final result, for up to the request timeout. After that,
// the error is node.ErrPending if any node has reported the write as pending.
func (d server010) repeat(ctx context.Context, r node.Request, lost *pool.LostError) (node.Response, error) {
	var failure error
	for retries := d.newRetries(); ; {
		for n := range d.nodes.Candidates(&d.leader) {
			response, err := n.Repeat(ctx, lost, r.Work)
			if err == nil || errors.Is(err, node.ErrSessionEnded) {
				return response, err
			}
			if !errors.Is(failure, node.ErrPending) {
				failure = err
			}
		}
		if retries.wait(ctx, failure) != nil {
			return node.Response{}, failure
		}
	}
}

// RehearseRecovery implements driver.Sessions.
func (d server010) RehearseRecovery(ctx context.Context, t driver.Topic) error {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return err
	}
	leader, err := d.confirmLeader(ctx)
	if err != nil {
		return err
	}
	defer d.lists.invalidate()
	r := node.Request{Request: codec.CreatePartitions(t.Stream, t.Name, 1), Name: pool.NameCreatePartitions, Work: workPerPartition}
	abandoned, err := leader.Abandon(ctx, r.Request)
	if err != nil {
		return err
	}
	if _, err = d.interpret(metadata, r, abandoned.Response); err == nil || driver.Code(err) == ierror.TransientNotCommittedCode {
		err = d.recoverChange(ctx, r, abandoned.Lost, errors.New("a new connection does not get the result of the session's last request"))
	}
	// The recovery should have ended the session, so try to continue it.
	ended, bindErr := leader.Ended(ctx, abandoned)
	switch {
	case err != nil:
		return err
	case bindErr == nil && !ended:
		return errors.New("the session can be continued after its logout")
	}
	return bindErr
}

// settle implements driver.Unanswered.Settle. It ends the write's session, after which the server admits no more of
// that session's requests. A barrier then waits for those that it has admitted. For a send, the logout is tried only
// once, because writer epochs hide a send that commits later (see driver.Capabilities.LateWrites).
func (d server010) settle(ctx context.Context, target partition, lost *pool.LostError) error {
	barrier := func(ctx context.Context) error { return d.barrier(ctx, target) }
	if err := untilReachable(ctx, barrier); err != nil || lost == nil {
		return err
	}
	for retries := d.newRetries(); ; {
		err := d.logOut(ctx, lost)
		if err == nil || target != metadata {
			break
		}
		if retries.wait(ctx, err) != nil {
			d.log.Warn("the session of an unanswered request to the Iggy server does not end; going on without that", zap.Error(err))
			break
		}
	}
	return untilReachable(ctx, barrier)
}

// logOut ends the session of a lost write, through any node.
func (d server010) logOut(ctx context.Context, lost *pool.LostError) error {
	err := errNoQuorum
	for n := range d.nodes.Candidates(&d.leader) {
		if !n.Reachable() {
			continue
		}
		if err = n.LogOut(ctx, lost); err == nil {
			break
		}
	}
	return err
}
