package client

import (
	"context"
	"errors"
	"fmt"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Topic identifies an Iggy topic by the name of its stream and its own name.
type Topic struct{ Stream, Name string }

// Polled is the response to a poll. All of its messages point into one buffer, so retaining one message
// retains the whole response. Call [Polled.Release] to let that buffer be reused.
type Polled struct {
	// Current is the offset of the partition's last message. It is also 0 if the partition has never had one.
	Current  uint64
	Messages []iggcon.IggyMessage

	memory driver.Releaser // of the reply
}

// Release returns the response's buffer to a pool. The messages must not be used afterwards. Calling it is
// optional, but it must not be called twice.
func (p Polled) Release() { driver.Polled{Buffer: p.memory}.Release() }

// Data is the part of a [Client] that sends and polls messages.
type Data interface {
	// Send appends the messages to a partition atomically, in one request. The caller must not modify them
	// during the call. ctx limits only the wait for a connection. Once the request is in flight, the request
	// timeout applies instead.
	//
	// The error says whether the messages were written:
	//
	//   - After backend.ErrUnavailable, they were not written and never will be.
	//   - After a [*Lost], which matches backend.ErrOutcomeUnknown, they may have been. Either the connection
	//     ended before the response, or the server reported a disk error or an internal error. In the second
	//     case, [Code] returns the server's code, and a poll may show messages that were not saved; see
	//     [Tail].
	//   - Any other ierror.IggyError means that the server refused the request.
	Send(ctx context.Context, t Topic, partition uint32, messages []iggcon.IggyMessage) error
	// Poll reads at most count messages from a partition. Its errors are those of Send, except that a lost
	// response gives backend.ErrUnavailable, because a poll changes nothing. That error also matches
	// ErrReplyTooLarge if the response exceeds Config.MaxReplyBytes, and ErrBadReply if it is malformed.
	Poll(ctx context.Context, t Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (Polled, error)
	// Settle waits until the server can no longer execute the lost request. It does not say whether the
	// request was executed. Only after Settle can a poll of the end of the log show that.
	Settle(ctx context.Context, lost *Lost) error
}

// Writer is [Data] for callers that must notice a restart of the server between two sends. Sends on the same
// connection always reach the same server process.
type Writer interface {
	Data
	// SendBy is like Send, but uses only the connection with the given number, which an earlier SendBy has
	// returned. The number 0 allows any connection. If that connection has closed, it sends nothing and
	// returns ErrOtherConnection. On success, it returns the number of the connection that it used.
	SendBy(ctx context.Context, connection uint64, t Topic, partition uint32, messages []iggcon.IggyMessage) (uint64, error)
}

// Topics is the part of a [Client] that manages streams and topics. The methods that only read have the errors
// of [Data.Poll], and the others those of [Data.Send].
type Topics interface {
	// EnsureStream returns a stream, and first creates it if it does not exist.
	EnsureStream(ctx context.Context, name string) (iggcon.Stream, error)
	// Topics lists the topics of a stream.
	Topics(ctx context.Context, stream string) ([]iggcon.Topic, error)
	// Topic returns a topic with the details of its partitions.
	Topic(ctx context.Context, t Topic) (*iggcon.TopicDetails, error)
	// CreateTopic creates a topic. The server accepts at most 1,000 partitions in one request, so more take
	// several requests. If the topic cannot get all of its partitions, it is deleted again. A MaxSize of 0 is
	// never sent to the server.
	CreateTopic(ctx context.Context, t Topic, s TopicSettings) (*iggcon.TopicDetails, error)
	// UpdateTopic sets a topic's message expiry and maximum size. It reads the topic first, so that its other
	// settings stay unchanged.
	UpdateTopic(ctx context.Context, t Topic, expiry iggcon.Duration, maxSize uint64) error
	// AddPartitions adds the given number of partitions to a topic.
	AddPartitions(ctx context.Context, t Topic, more uint32) error
	// DeleteTopic deletes a topic with its messages.
	DeleteTopic(ctx context.Context, t Topic) error
}

// Users is the part of a [Client] that looks up the Iggy server's users. Its errors are those of [Data.Poll].
// If the client's own user lacks the permission read_users, [Code] returns 41 for them.
type Users interface {
	// User returns a user with its permissions, or ErrNoUser.
	User(ctx context.Context, name string) (iggcon.UserInfoDetails, error)
	// UserNames returns the names of all users.
	UserNames(ctx context.Context) ([]string, error)
	// Stream returns a stream, whose ID the permissions refer to. If it does not exist, the error has the code
	// 1009.
	Stream(ctx context.Context, name string) (iggcon.Stream, error)
	// CheckPassword verifies a password by logging in as the user on a temporary connection. It returns
	// ErrWrongPassword if the password is wrong, the user does not exist or the name is a number, and
	// ErrInactive for a deactivated user. Any other error means that the password could not be checked. The
	// call lasts at most until ctx ends or Config.ConnectTimeout has passed.
	//
	// A login occupies one of the server's shards for about 30 ms, and slightly less for an unknown user.
	CheckPassword(ctx context.Context, name, password string) error
}

// Peers is the part of a [Client] that lists the server's connections. The journal uses it to find out whether
// the gateway that owned it before is still connected.
type Peers interface {
	// Locals returns the local host:port of each of this client's authenticated connections. It sends no
	// request.
	Locals() []string
	// Clients returns the addresses of all of the server's clients, including this one. Its errors are those
	// of Poll, with the code 41 if the user lacks the permission.
	Clients(ctx context.Context) ([]string, error)
}

// TopicSettings holds the settings of a new topic.
type TopicSettings struct {
	Partitions uint32
	// Expiry is how long messages are kept, in µs. iggcon.IggyExpiryNeverExpire keeps them for ever.
	Expiry iggcon.Duration
	// MaxSize limits the total size of all partitions, in bytes. math.MaxUint64 means unlimited.
	MaxSize uint64
}

// Lost is the error for a request whose outcome is unknown, usually because its connection ended while it was
// in flight. The server may have executed it, may still execute it, or may never do so. Pass it to
// [Data.Settle] to wait until the outcome can no longer change. It matches backend.ErrOutcomeUnknown.
type Lost struct{ cause error }

func (l *Lost) Error() string { return fmt.Sprintf("%v: %v", backend.ErrOutcomeUnknown, l.cause) }

// Unwrap returns backend.ErrOutcomeUnknown and the cause.
func (l *Lost) Unwrap() []error { return []error{backend.ErrOutcomeUnknown, l.cause} }

// Code returns the Iggy error code in err, or 0 if err did not come from the server.
func Code(err error) ierror.Code {
	if cause, ok := errors.AsType[ierror.IggyError](err); ok {
		return cause.Code()
	}
	return 0
}

// Unreadable reports whether err means that the server cannot read one of the polled messages from its own
// files. A crash or a full disk can cause such damage, which is permanent.
func Unreadable(err error) bool { return driver.Unreadable(err) }

// These errors come together with backend.ErrUnavailable.
var (
	// ErrReplyTooLarge means that a response exceeds Config.MaxReplyBytes. Ask for less.
	ErrReplyTooLarge = driver.ErrReplyTooLarge
	// ErrBadReply means that a response is malformed.
	ErrBadReply = driver.ErrBadReply
	// ErrOtherConnection means that SendBy sent nothing, because its connection is closed.
	ErrOtherConnection = driver.ErrConnectionChanged
)

var (
	// ErrNoUser means that the server has no user with that name.
	ErrNoUser = driver.ErrNoUser
	// ErrWrongPassword means that the password is wrong, or that the user does not exist.
	ErrWrongPassword = driver.ErrWrongPassword
	// ErrInactive means that the user is deactivated. The server reports this even for a wrong password.
	ErrInactive = driver.ErrInactive
)
