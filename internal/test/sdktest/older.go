package sdktest

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

var le = binary.LittleEndian

// callTimeout limits each request of older, which ignores contexts.
const callTimeout = time.Minute

// older is the Client of servers 0.8 and 0.9. It speaks the protocol of 0.8, which iggytest.SDKAddress translates for
// 0.9. It needs streams and topics by name, and fills only the fields that tests read.
type older struct{ conn *wiretest.Conn }

func connectOlder(t testing.TB, server iggytest.Addressed, user, password string) older {
	t.Helper()
	conn, err := wiretest.Dial(iggytest.SDKAddress(t, server), nil, callTimeout)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	c := older{conn}
	require.NoError(t, c.do(wiretest.LoginUser, wiretest.LoginBody(user, password)))
	return c
}

func (c older) call(code uint32, fields ...[]byte) ([]byte, error) {
	if err := c.conn.SetDeadline(time.Now().Add(callTimeout)); err != nil {
		return nil, err
	}
	status, reply, err := c.conn.Call(code, slices.Concat(fields...))
	if err == nil && status != 0 {
		return nil, ierror.FromCode(ierror.Code(status))
	}
	return reply, err
}

func (c older) do(code uint32, fields ...[]byte) error {
	_, err := c.call(code, fields...)
	return err
}

// one decodes a response that describes one thing. The server responds with nothing if that is missing.
func one[T any](c older, decode func(*response) T, missing error, code uint32, fields ...[]byte) (*T, error) {
	reply, err := c.call(code, fields...)
	if err != nil {
		return nil, err
	}
	if len(reply) == 0 {
		return nil, missing
	}
	return new(decode(&response{reply})), nil
}

// all decodes a response that is a list.
func all[T any](c older, decode func(*response) T, code uint32, fields ...[]byte) ([]T, error) {
	reply, err := c.call(code, fields...)
	return list(&response{reply}, decode), err
}

func (c older) Ping(context.Context) error { return c.do(wiretest.Ping) }

func (c older) GetStats(context.Context) (*iggcon.Stats, error) {
	return one(c, (*response).stats, ierror.ErrEmptyResponse, wiretest.GetStats)
}

func (c older) GetClients(context.Context) ([]iggcon.ClientInfo, error) {
	return all(c, (*response).client, wiretest.GetClients)
}

func (c older) CreateStream(_ context.Context, name string, _ *iggcon.StreamOptions) (*iggcon.StreamDetails, error) {
	return one(c, (*response).streamDetails, ierror.ErrEmptyResponse, wiretest.CreateStream, text(name))
}

func (c older) GetStream(_ context.Context, stream iggcon.Identifier) (*iggcon.StreamDetails, error) {
	return one(c, (*response).streamDetails, ierror.ErrStreamIdNotFound, wiretest.GetStream, id(stream))
}

func (c older) GetStreams(context.Context) ([]iggcon.Stream, error) {
	return all(c, (*response).stream, wiretest.GetStreams)
}

func (c older) DeleteStream(_ context.Context, stream iggcon.Identifier) error {
	return c.do(wiretest.DeleteStream, id(stream))
}

func (c older) CreateTopic(_ context.Context, stream iggcon.Identifier, name string, o *iggcon.TopicOptions) (*iggcon.TopicDetails, error) {
	partitions := le.AppendUint32(nil, or(o.PartitionsCount, 1))
	return one(c, (*response).topicDetails, ierror.ErrEmptyResponse, wiretest.CreateTopic, id(stream), partitions, settings(o.MessageExpiry, o.MaxTopicSize, name))
}

func (c older) GetTopic(_ context.Context, stream, topic iggcon.Identifier) (*iggcon.TopicDetails, error) {
	return one(c, (*response).topicDetails, ierror.ErrTopicIdNotFound, wiretest.GetTopic, id(stream), id(topic))
}

func (c older) GetTopics(_ context.Context, stream iggcon.Identifier) ([]iggcon.Topic, error) {
	return all(c, (*response).topic, wiretest.GetTopics, id(stream))
}

// UpdateTopic needs a name, and removes a limit that the update lacks.
func (c older) UpdateTopic(_ context.Context, stream, topic iggcon.Identifier, u iggcon.TopicUpdate) error {
	return c.do(wiretest.UpdateTopic, id(stream), id(topic), settings(u.MessageExpiry, u.MaxTopicSize, *u.Name))
}

func (c older) CreatePartitions(_ context.Context, stream, topic iggcon.Identifier, count uint32) error {
	return c.do(wiretest.CreatePartitions, id(stream), id(topic), le.AppendUint32(nil, count))
}

func (c older) DeleteTopic(_ context.Context, stream, topic iggcon.Identifier) error {
	return c.do(wiretest.DeleteTopic, id(stream), id(topic))
}

// SendMessages needs iggcon.PartitionId.
func (c older) SendMessages(_ context.Context, stream, topic iggcon.Identifier, to iggcon.Partitioning, messages []iggcon.IggyMessage) (*iggcon.SendMessagesResponse, error) {
	var sent []wiretest.Message
	for _, m := range messages {
		sent = append(sent, wiretest.Message{ID: m.Header.Id, Origin: m.Header.OriginTimestamp, Payload: m.Payload, Headers: m.UserHeaders})
	}
	body := wiretest.SendBody(string(stream.Value()), string(topic.Value()), le.Uint32(to.Value), sent...)
	return &iggcon.SendMessagesResponse{}, c.do(wiretest.SendMessages, body)
}

func (c older) PollMessages(_ context.Context, stream, topic iggcon.Identifier, partition uint32, _ iggcon.Consumer, from iggcon.PollingStrategy,
	o iggcon.PollOptions,
) (*iggcon.PolledMessage, error) {
	body := wiretest.PollBody(string(stream.Value()), string(topic.Value()), partition, uint8(from.Kind), from.Value, o.Count)
	return one(c, (*response).polled, ierror.ErrEmptyResponse, wiretest.PollMessages, body)
}

func (c older) CreateUser(_ context.Context, name, password string, s iggcon.UserStatus, p *iggcon.Permissions, _ *iggcon.UserOptions) (*iggcon.UserInfoDetails, error) {
	return one(c, (*response).userDetails, ierror.ErrEmptyResponse, wiretest.CreateUser, text(name), text(password), status(s), permissions(p))
}

func (c older) GetUser(_ context.Context, user iggcon.Identifier) (*iggcon.UserInfoDetails, error) {
	return one(c, (*response).userDetails, ierror.ErrResourceNotFound, wiretest.GetUser, id(user))
}

func (c older) GetUsers(context.Context) ([]iggcon.UserInfo, error) {
	return all(c, (*response).user, wiretest.GetUsers)
}

// UpdateUser changes only the status.
func (c older) UpdateUser(_ context.Context, user iggcon.Identifier, u iggcon.UserUpdate) error {
	const hasName, hasStatus = 0, 1
	return c.do(wiretest.UpdateUser, id(user), []byte{hasName, hasStatus}, status(*u.Status))
}

func (c older) UpdatePermissions(_ context.Context, user iggcon.Identifier, p *iggcon.Permissions) error {
	return c.do(wiretest.UpdatePermissions, id(user), permissions(p))
}

func (c older) ChangePassword(_ context.Context, user iggcon.Identifier, current, next string) error {
	return c.do(wiretest.ChangePassword, id(user), text(current), text(next))
}

func (c older) DeleteUser(_ context.Context, user iggcon.Identifier) error {
	return c.do(wiretest.DeleteUser, id(user))
}

func text(s string) []byte { return wiretest.String8(nil, s) }

func id(i iggcon.Identifier) []byte {
	b, _ := i.MarshalBinary() // never fails
	return b
}

func status(s iggcon.UserStatus) []byte {
	if s == iggcon.Active {
		return []byte{1}
	}
	return []byte{2}
}

func permissions(p *iggcon.Permissions) []byte {
	if p == nil {
		return []byte{0}
	}
	b, _ := p.MarshalBinary() // never fails
	return append(le.AppendUint32([]byte{1}, uint32(len(b))), b...)
}

func settings(expiry *iggcon.Duration, size *uint64, name string) []byte {
	const replicas = 0
	b := []byte{uint8(iggcon.CompressionAlgorithmNone)}
	b = le.AppendUint64(b, uint64(or(expiry, iggcon.IggyExpiryNeverExpire)))
	b = le.AppendUint64(b, or(size, math.MaxUint64))
	return wiretest.String8(append(b, replicas), name)
}

// or returns an optional value, or its default.
func or[T any](value *T, otherwise T) T {
	if value == nil {
		return otherwise
	}
	return *value
}
