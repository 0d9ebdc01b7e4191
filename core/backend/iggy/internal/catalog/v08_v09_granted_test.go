package catalog

import (
	"context"
	"fmt"
	"slices"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// grantingServer has one user, with permissions on the stream IDs 1, 2 and 1000. A stream's ID is its index.
type grantingServer struct {
	driver.Driver
	streams  []string
	usersErr error
}

func (*grantingServer) Capabilities() driver.Capabilities {
	return driver.Capabilities{InheritedPermissions: true, LowestStreamID: true}
}

func (s *grantingServer) ListUsers(context.Context) ([]iggcon.UserInfo, error) {
	return []iggcon.UserInfo{{Username: "trial"}}, s.usersErr
}

func (*grantingServer) User(context.Context, string) (iggcon.UserInfoDetails, error) {
	return iggcon.UserInfoDetails{Permissions: &iggcon.Permissions{Streams: map[int]*iggcon.StreamPermissions{1: {}, 2: {}, 1000: {}}}}, nil
}

func (s *grantingServer) StreamNames(context.Context) ([]string, error) { return s.streams, nil }

func (s *grantingServer) Stream(_ context.Context, name string) (iggcon.Stream, error) {
	id := slices.Index(s.streams, name)
	if id < 0 {
		return iggcon.Stream{}, ierror.ErrStreamIdNotFound
	}
	return iggcon.Stream{Id: uint32(id)}, nil // #nosec G115 -- a small index
}

func (s *grantingServer) EnsureStream(ctx context.Context, name string) (iggcon.Stream, error) {
	if !slices.Contains(s.streams, name) {
		s.streams = append(s.streams, name)
	}
	return s.Stream(ctx, name)
}

func TestOccupyGrantedIDs(t *testing.T) {
	t.Parallel()
	core, warnings := observer.New(zap.WarnLevel)
	server := &grantingServer{streams: []string{"old"}}
	occupy := func(streams ...string) {
		require.NoError(t, OccupyGrantedIDs(t.Context(), server, zap.New(core), streams...))
	}
	occupy("old")
	require.Len(t, server.streams, 1, "no stream is about to be created")
	for range 2 {
		occupy("old", "new")
		require.Equal(t, []string{"old", "kafka-gateway-placeholder-0", "kafka-gateway-placeholder-1"}, server.streams)
	}
	require.Zero(t, warnings.Len(), "no new stream can get the ID 1000")

	for len(server.streams) < 999 {
		server.streams = append(server.streams, fmt.Sprint("stream-", len(server.streams)))
	}
	occupy("new")
	require.Len(t, server.streams, 1001, "now one can")

	server.usersErr = ierror.ErrUnauthorized
	occupy("new")
	require.Equal(t, 1, warnings.FilterMessageSnippet("read_users").Len())
}
