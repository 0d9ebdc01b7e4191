package vsr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file sends a request to the node that can serve it, and translates the response into the errors of package
// driver. The main question is whether a failed write may have had an effect: if so, it is unanswered (see settle.go),
// and must not go to another node. routes.go chooses the node for a partition's requests.

// partition names a partition. The zero value stands for the server's metadata, which has
// its own consensus group.
type partition struct {
	topic driver.Topic
	id    uint32
}

var metadata partition

var (
	errUnexpected = errors.New("unexpected response of the Iggy server")
	errNoQuorum   = errors.New("no connection to a quorum of the Iggy cluster")
)

// refusedError means that a node did not accept a request, although another node or a later attempt may accept it. It
// does not wrap the server's code, because callers take any code for a permanent rejection.
type refusedError struct{}

func (refusedError) Error() string { return "request not accepted at the moment (Iggy error 58)" }

// exchange sends a request to a suitable node, and returns the response's payload. target is the partition that the
// request is about, or metadata. Errors are as package driver describes them.
func (d *Driver) exchange(ctx context.Context, target partition, r node.Request) ([]byte, error) {
	if target != metadata {
		return d.version.exchangeWith(ctx, target, r)
	}
	payload, _, err := d.offerToNodes(ctx, target, r)
	return payload, err
}

// offerToNodes is exchange, and also returns the node that responded. It offers the request to each
// node in turn. While some node refuses it, as all do during an election, offerToNodes starts over
// for up to the request timeout. It never repeats a write that may have had an effect.
func (d *Driver) offerToNodes(ctx context.Context, target partition, r node.Request) ([]byte, *cluster.Node, error) {
	route, writes := &d.leader, r.Command.Operation != frame.Read
	if target != metadata && d.nodes.Replicated() {
		route = &d.logs.get(target).route
	}
	for retries := d.newRetries(); ; {
		if writes && d.nodes.Replicated() && !d.nodes.Up() {
			// A primary without a quorum would accept the write and never answer.
			return nil, nil, driver.Unavailable(errNoQuorum)
		}
		// These are the last errors of the nodes that refused the request for now, that lack the partition, and that
		// were unreachable. Only a refusal causes another round.
		var refusal, missing, failure error
		for n := range d.nodes.Candidates(route) {
			payload, err := d.attempt(ctx, n, target, r)
			switch {
			case err == nil, target == metadata && driver.Code(err) != 0: // this node has a result
				if writes {
					d.nodes.Prefer(route, n)
				}
			case driver.AsUnanswered(err) != nil:
				d.nodes.Avoid(route, n)
			case errors.Is(err, refusedError{}):
				refusal = err
				continue
			case writes && isMissingPartition(err): // this node may not have created it yet
				missing = err
				continue
			case driver.IsUnreachable(err) && !driver.UnreadableOrTooLarge(err):
				failure = err
				continue
			}
			return payload, n, err
		}
		if refusal == nil {
			return nil, nil, cmp.Or(missing, failure)
		}
		if err := retries.wait(ctx, refusal); err != nil {
			return nil, nil, err
		}
	}
}

// attempt sends a request to one node.
func (d *Driver) attempt(ctx context.Context, n *cluster.Node, target partition, r node.Request) ([]byte, error) {
	var payload []byte
	response, err := n.Do(ctx, r)
	if err == nil {
		payload, err = d.interpret(target, r, response)
	} else if lost, ok := errors.AsType[*pool.LostError](err); ok {
		err = d.unanswered(target, lost)
	}
	if d.nodes.Replicated() && target != metadata && r.Command.Operation != frame.Read {
		d.stalls.observe(target, &d.logs.get(target).stall, n.Address(), err)
	}
	return payload, err
}

// interpret returns the payload of a response, or its error as package driver describes it.
func (d *Driver) interpret(target partition, r node.Request, response node.Response) ([]byte, error) {
	payload, err := unwrap(r, response)
	reads := r.Command.Operation == frame.Read
	if d.dialect == codec.V010 {
		doubt := doubtOf(r, response, err)
		if doubt != "" && reads {
			return nil, driver.Unavailable(d.unexpected(doubt))
		}
		if doubt != "" {
			return nil, d.unanswered(target, d.unexpected(doubt))
		}
	}
	code := driver.Code(err)
	effect := driver.EffectOf(code)
	if r.Name == pool.NameSend {
		effect = driver.EffectOnSend(code)
	}
	switch {
	case err == nil:
		return payload, nil
	case code == 0: // the response is malformed
		return nil, d.unanswered(target, d.unexpected(err.Error()))
	case effect == driver.Postponed:
		return nil, driver.Unavailable(refusedError{})
	// The request has failed for now. The code is dropped, because callers would take it for a permanent rejection.
	case effect == driver.Undecided && reads, code == ierror.PartitionHistoryChangedCode && r.Name == node.NameDeleteSegments:
		return nil, driver.Unavailable(errors.New(err.Error()))
	// In this case and the next two, the request may have had an effect.
	case code == ierror.ShardCommunicationErrorCode:
		return nil, d.unanswered(target, errors.New(err.Error()))
	case effect == driver.Undecided:
		return nil, d.unanswered(target, err)
	case effect == driver.Unlisted && r.Name == pool.NameSend:
		// Callers repeat the send without logging the error, so it is logged here.
		d.storeFailures.Do(func() { d.log.Error("the Iggy server fails to store messages; its own log says why", zap.Error(err)) })
		return nil, d.unanswered(target, err)
	}
	return nil, err
}

// doubtOf checks a response of server 0.10, and returns why the driver cannot trust it, or "". A successful write
// needs the proof of its commit, and a partition's response must come from the requested incarnation. result is the
// error in the response.
func doubtOf(r node.Request, response node.Response, result error) string {
	proven, incarnation := response.Commit()
	switch {
	case r.Command.Operation != frame.Read:
		// The driver relies on a success, and also on "not found" for the metadata barrier, which is meant to fail
		// so.
		relied := result == nil || r.Name == node.NameBarrier && r.ChangesMetadata() && driver.Code(result) == ierror.ResourceNotFoundCode
		if relied && !proven {
			return "a write lacks the proof of its commit"
		}
		// Three errors leave open whether the write had an effect: the end of its session, a changed history for
		// anything but a deletion of segments, and an unknown code without the proof of a commit for a metadata write. Other
		// errors, and the results of metadata writes, need no check of the incarnation.
		switch code := driver.Code(result); {
		case code == ierror.UnauthenticatedCode, code == ierror.PartitionHistoryChangedCode && r.Name != node.NameDeleteSegments,
			code != 0 && !codec.Known(code) && !proven && r.ChangesMetadata():
			return "the error of a write does not show that it had no effect: " + result.Error()
		case result != nil, r.ChangesMetadata():
			return ""
		}
	case r.Name == pool.NamePoll && result == nil:
		incarnation, _ = codec.PolledIncarnation(response.Body) // 0 if it is cut off
	default:
		return ""
	}
	if want := r.Command.Context.Incarnation; incarnation != want {
		return fmt.Sprintf("it is from incarnation %d of a partition instead of %d", incarnation, want)
	}
	return ""
}

// unexpected logs a response that the driver does not act on, and returns an error without a code.
func (d *Driver) unexpected(reason string) error {
	d.surprises.Do(func() {
		d.log.Warn("the gateway ignores an unexpected response of the Iggy server, and will try again; if this lasts, run doctor --self-test", zap.String("reason", reason))
	})
	return fmt.Errorf("%w: %s", errUnexpected, reason)
}

// badReply is the error of a read whose response cannot be decoded.
func (d *Driver) badReply(cause error) error {
	_ = d.unexpected(cause.Error())
	return driver.Unavailable(driver.BadReply(cause))
}

// retries paces the attempts of one request.
type retries struct {
	limit    time.Duration
	failures int
	since    time.Time // of the first wait
}

func (d *Driver) newRetries() retries { return retries{limit: d.cfg.RequestTimeout} }

// wait sleeps before the next attempt. It returns cause once the request timeout has passed.
func (r *retries) wait(ctx context.Context, cause error) error {
	if r.since.IsZero() {
		r.since = time.Now()
	} else if time.Since(r.since) >= r.limit {
		return cause
	}
	r.failures++
	return backoff.Sleep(ctx, pool.Pacing.Delay(r.failures))
}

// unwrap returns the payload of a response, and the error that it states.
func unwrap(r node.Request, response node.Response) ([]byte, error) {
	if r.Command.Operation == frame.Read || r.Name == pool.NameSend {
		return response.Body, codec.StatusError(response.Status)
	}
	return response.Result()
}

// query reads metadata and decodes it.
func query[T any](ctx context.Context, d *Driver, name pool.Name, r codec.Request, decode func([]byte) (T, error)) (T, error) {
	return lookUp(ctx, d, name, r, decode, nil)
}

// lookUp is query for an object that may not exist. The server then sends an empty
// response, and lookUp returns the error missing.
func lookUp[T any](ctx context.Context, d *Driver, name pool.Name, r codec.Request, decode func([]byte) (T, error), missing error) (T, error) {
	request := node.Request{Request: r, Lane: pool.Admin, Name: name}
	body, err := d.exchange(ctx, metadata, request)
	if d.nodes.Replicated() && (driver.IsMissing(err) || err == nil && len(body) == 0 && missing != nil) {
		body, err = d.readAtLeader(ctx, request)
	}
	return decoded(d, body, err, decode, missing)
}

// decoded decodes the result of a read. Unless missing is nil, it is the error for an empty response.
func decoded[T any](d *Driver, body []byte, err error, decode func([]byte) (T, error), missing error) (zero T, _ error) {
	if err != nil || len(body) == 0 && missing != nil {
		return zero, cmp.Or(err, missing)
	}
	value, err := decode(body)
	if err != nil {
		return zero, d.badReply(err)
	}
	return value, nil
}

// checkNames rejects what the protocol cannot encode.
func checkNames(names ...string) error {
	for _, name := range names {
		if name == "" || len(name) > codec.MaxName {
			return fmt.Errorf("%w: a name must have 1 to %d bytes", ierror.ErrInvalidIdentifier, codec.MaxName)
		}
	}
	return nil
}
