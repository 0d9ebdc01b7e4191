package driver

import (
	"context"
	"errors"
	"fmt"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend"
)

// Drivers return these errors together with backend.ErrUnavailable.
var (
	// ErrReplyTooLarge means that the caller has to ask for fewer messages.
	ErrReplyTooLarge = errors.New("reply of the Iggy server is larger than iggy.max_reply_bytes")
	// ErrTimeout means that a server accepted a connection but did not respond.
	ErrTimeout = errors.New("timed out waiting for the Iggy server")
	// ErrBadReply means that a response is malformed.
	ErrBadReply = errors.New("unreadable reply of the Iggy server")
	// ErrPartialMessage means that a complete response ends within a message, because
	// the server read the remains of a failed write.
	ErrPartialMessage = fmt.Errorf("%w: partly written message", ErrBadReply)
	// ErrConnectionChanged means that TornWrites.SendOn sent nothing, because the
	// connection is closed.
	ErrConnectionChanged = errors.New("the connection to the Iggy server is another one")
	// ErrSessionDropped means that the server responded by ending the session. If it may have
	// executed a write first, this is the cause of an *Unanswered instead.
	ErrSessionDropped = errors.New("the Iggy server has dropped the session")
)

// Unavailable wraps the cause of a failure that had no effect in backend.ErrUnavailable.
func Unavailable(cause error) error { return fmt.Errorf("%w: %w", backend.ErrUnavailable, cause) }

// Reason is an error that Kafka clients may see, because it reveals nothing of the deployment.
type Reason string

func (r Reason) Error() string { return string(r) }

// ClientMessage returns the text for a response.
func (r Reason) ClientMessage() string { return string(r) }

// ErrRefused comes with backend.ErrUnavailable; see Refusals.
const ErrRefused Reason = "Iggy keeps refusing the partition; run cluster health"

// RefusalRemedy says what to do about ErrRefused. The gateway cannot tell a damaged partition from one that is slow to
// load, and a repair would harm the second.
const RefusalRemedy = `repair it only if Iggy's own log says "refusing the recovered segment chain", as docs/troubleshooting/recovery.md#refused-partition shows; ` +
	"otherwise wait for Iggy to load it, or start the nodes that store it"

// BadReply wraps a decoder's error in ErrBadReply. It returns nil for nil.
func BadReply(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrBadReply, err)
}

// The errors of Users.
var (
	ErrNoUser        = errors.New("no such user of the Iggy server")
	ErrWrongPassword = errors.New("the Iggy server has no user of this name and password")
	ErrInactive      = errors.New("the user is inactive in the Iggy server")
	// ErrMappedUser comes with ErrWrongPassword.
	ErrMappedUser = errors.New("the Iggy server's external_auth maps this name to another user, which the gateway does not support; log in as a user that Iggy itself has")
)

// Unanswered is the error of a write whose outcome is unknown. It matches
// backend.ErrOutcomeUnknown.
type Unanswered struct {
	Cause error
	// Settle returns nil once the server has executed the request or never will, and
	// polls show the result. It waits for an unreachable server until ctx ends, and can
	// be called again after an error. If the server gives no proof, Settle logs a warning and
	// returns nil after a timeout, although a proxy could still deliver the request.
	Settle func(ctx context.Context) error
	// Write is set if the server has reported that it could not write the send to its disk (see FailedWrites).
	Write WriteFailure
}

// WriteFailure is what remains of a send that the server could not write to its disk.
type WriteFailure uint8

const (
	// NoWriteFailure means that the server reported none.
	NoWriteFailure WriteFailure = iota
	// NothingWritten means that no message survives the server's restart.
	NothingWritten
	// PartlyWritten means that some messages may survive it.
	PartlyWritten
)

func (u *Unanswered) Error() string {
	if errors.Is(u.Cause, backend.ErrOutcomeUnknown) {
		return u.Cause.Error()
	}
	return fmt.Sprintf("%v: %v", backend.ErrOutcomeUnknown, u.Cause)
}

// Unwrap returns backend.ErrOutcomeUnknown and the cause.
func (u *Unanswered) Unwrap() []error { return []error{backend.ErrOutcomeUnknown, u.Cause} }

// FailedSend identifies the send by its last message and the lowest possible log end
// offset. It returns the zero value unless the server reported a failed write.
func (u *Unanswered) FailedSend(last iggcon.MessageID, end uint64) FailedSend {
	if u.Write == NoWriteFailure {
		return FailedSend{}
	}
	return FailedSend{Last: last, End: end}
}

// AsUnanswered returns the *Unanswered in err, or nil.
func AsUnanswered(err error) *Unanswered {
	if err == nil {
		return nil
	}
	var u *Unanswered
	errors.As(err, &u)
	return u
}

// Settled takes the error of a write. If that is an *Unanswered, Settled waits for its Settle, and returns nil if
// Settle succeeds. The caller then has to check whether the write took effect. In all other cases it returns err.
func Settled(ctx context.Context, err error) error {
	if u := AsUnanswered(err); u != nil && u.Settle(ctx) == nil {
		return nil
	}
	return err
}

// Recreated means that a partition has been removed from its topic and added again. Drivers
// return it together with backend.ErrUnavailable. See Incarnations.
type Recreated struct {
	// Incarnation is that of the new partition.
	Incarnation uint64
}

func (*Recreated) Error() string { return "the partition was removed and added again in Iggy" }

// UnsupportedError means that no driver speaks the server's protocol.
type UnsupportedError struct {
	Address string
	// Found describes the server, for example "protocol 0.12.3".
	Found string
}

func (e *UnsupportedError) Error() string {
	return fmt.Sprintf("iggy.address: the Iggy server at %s is not supported: found %s; supported are Iggy 0.8, Iggy 0.9 (protocol 0.11) and Iggy 0.10 (protocol 0.12.2); "+
		"give the image apache/iggy the tag 0.10.0, and not edge or latest", e.Address, e.Found)
}

// ConfigError is a failure to connect that only a change of the configuration fixes.
type ConfigError struct {
	// Key names the configuration keys, for example "iggy.tls.enabled".
	Key   string
	Cause error
}

func (e *ConfigError) Error() string { return e.Key + ": " + e.Cause.Error() }
func (e *ConfigError) Unwrap() error { return e.Cause }

// Code returns the server's error code, or 0 if the error is not from the server. A
// server's error implements ierror.IggyError. The code behind ErrSessionDropped does not count:
// it says nothing about the request, and callers would take it for a rejection.
func Code(err error) ierror.Code {
	if err == nil || errors.Is(err, ErrSessionDropped) {
		return 0
	}
	var rejected ierror.IggyError
	if errors.As(err, &rejected) {
		return rejected.Code()
	}
	return 0
}

// IsMissing reports whether the server does not have the stream or topic.
func IsMissing(err error) bool {
	switch Code(err) {
	case ierror.StreamIdNotFoundCode, ierror.StreamNameNotFoundCode, ierror.TopicIdNotFoundCode,
		ierror.TopicNameNotFoundCode, ierror.ResourceNotFoundCode:
		return true
	}
	return false
}

// IsUnreachable reports whether a request failed in a way that a retry can fix.
func IsUnreachable(err error) bool {
	return errors.Is(err, backend.ErrUnavailable) && !errors.Is(err, ErrBadReply)
}

// Unreadable reports whether the server cannot read one of the polled messages. A kill
// or a full disk can leave such a message behind permanently.
func Unreadable(err error) bool {
	code := Code(err)
	return code == ierror.InvalidOffsetCode || code == ierror.InvalidMessageChecksumCode || errors.Is(err, ErrPartialMessage)
}

// UnreadableOrTooLarge reports whether a poll failed although the messages exist: the server
// cannot read them, or the response is too large.
func UnreadableOrTooLarge(err error) bool { return Unreadable(err) || errors.Is(err, ErrReplyTooLarge) }

// ErrFailedRead means that a log has messages that the server does not return at the moment,
// as after an I/O error or a wrong checksum. It comes with backend.ErrUnavailable. Unlike
// with Unreadable, the messages may have been acknowledged, so a reader must wait for them.
var ErrFailedRead = fmt.Errorf("%w by the Iggy server", backend.ErrUnreadable)

// FailedRead returns ErrFailedRead for a partition.
func FailedRead(t Topic, partition uint32) error {
	return fmt.Errorf("%w: %w: partition %d of topic %s in stream %s", backend.ErrUnavailable, ErrFailedRead, partition, t.Name, t.Stream)
}
