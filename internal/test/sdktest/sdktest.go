// Package sdktest gives tests a native Iggy client with the methods of Iggy's Go SDK.
//
// On server 0.10, it is the SDK's own client, which shares no code with the gateway or the fake server. That client
// speaks to no other release, so an older server gets the client in older.go.
package sdktest

import (
	"context"
	"testing"

	"github.com/apache/iggy/foreign/go/client"
	"github.com/apache/iggy/foreign/go/client/tcp"
	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// Client is the part of iggcon.Client that works with every server.
type Client interface {
	Ping(ctx context.Context) error
	GetStats(ctx context.Context) (*iggcon.Stats, error)
	GetClients(ctx context.Context) ([]iggcon.ClientInfo, error)

	CreateStream(ctx context.Context, name string, options *iggcon.StreamOptions) (*iggcon.StreamDetails, error)
	GetStream(ctx context.Context, stream iggcon.Identifier) (*iggcon.StreamDetails, error)
	GetStreams(ctx context.Context) ([]iggcon.Stream, error)
	DeleteStream(ctx context.Context, stream iggcon.Identifier) error

	CreateTopic(ctx context.Context, stream iggcon.Identifier, name string, options *iggcon.TopicOptions) (*iggcon.TopicDetails, error)
	GetTopic(ctx context.Context, stream, topic iggcon.Identifier) (*iggcon.TopicDetails, error)
	GetTopics(ctx context.Context, stream iggcon.Identifier) ([]iggcon.Topic, error)
	UpdateTopic(ctx context.Context, stream, topic iggcon.Identifier, update iggcon.TopicUpdate) error
	CreatePartitions(ctx context.Context, stream, topic iggcon.Identifier, count uint32) error
	DeleteTopic(ctx context.Context, stream, topic iggcon.Identifier) error

	SendMessages(ctx context.Context, stream, topic iggcon.Identifier, to iggcon.Partitioning, messages []iggcon.IggyMessage) (*iggcon.SendMessagesResponse, error)
	PollMessages(ctx context.Context, stream, topic iggcon.Identifier, partition uint32, consumer iggcon.Consumer, from iggcon.PollingStrategy,
		options iggcon.PollOptions) (*iggcon.PolledMessage, error)

	CreateUser(ctx context.Context, name, password string, status iggcon.UserStatus, permissions *iggcon.Permissions,
		options *iggcon.UserOptions) (*iggcon.UserInfoDetails, error)
	GetUser(ctx context.Context, user iggcon.Identifier) (*iggcon.UserInfoDetails, error)
	GetUsers(ctx context.Context) ([]iggcon.UserInfo, error)
	UpdateUser(ctx context.Context, user iggcon.Identifier, update iggcon.UserUpdate) error
	UpdatePermissions(ctx context.Context, user iggcon.Identifier, permissions *iggcon.Permissions) error
	ChangePassword(ctx context.Context, user iggcon.Identifier, current, next string) error
	DeleteUser(ctx context.Context, user iggcon.Identifier) error
}

// Root is Connect for the root user.
func Root(t testing.TB, server iggytest.Addressed) Client {
	t.Helper()
	return Connect(t, server, iggytest.Username, iggytest.Password)
}

// Connect logs in to a single server without TLS. The client is closed when the test ends.
func Connect(t testing.TB, server iggytest.Addressed, user, password string) Client {
	t.Helper()
	if iggytest.VersionOf(server) != iggytest.V010 {
		return connectOlder(t, server, user, password)
	}
	c, err := client.NewIggyClient(client.WithTcp(tcp.WithServerAddress(server.Address())))
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	require.NoError(t, c.Connect(t.Context()))
	_, err = c.LoginUser(t.Context(), user, password)
	require.NoError(t, err)
	return c
}

// Durable returns the options of a topic that Kafka's default producers may write to. On an older server, the options
// of package iggytest decide on durability instead.
func Durable(partitions uint32) *iggcon.TopicOptions {
	return &iggcon.TopicOptions{PartitionsCount: &partitions, Durability: new(iggcon.DurabilityPersisted)}
}

// UpTo returns the options of a poll that does not wait.
func UpTo(count uint32) iggcon.PollOptions {
	options := iggcon.DefaultPollOptions()
	options.Count = count
	return options
}
