package inspect

import (
	"context"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
)

// A server that saves late is not taken for a safe one because somebody else has it
// write in the moment of the look.
func TestCheckBesideOthersThatWrite(t *testing.T) {
	t.Parallel()
	for name, one := range map[string]struct {
		server lateServer
		saved  bool
	}{
		"saves late":                         {lateServer{keeps: 1 << 20}, false},
		"saves late, others write meanwhile": {lateServer{keeps: 1 << 20, others: 4 << 20}, false},
		"saves at once":                      {lateServer{}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			saved, err := Inspector{InternalStream: "internal", Server: &faketest.Driver{Messages: &one.server, Admin: &one.server}}.savesBeforeResponse(t.Context())
			require.NoError(t, err)
			require.Equal(t, one.saved, saved)
		})
	}
}

// With a token, Client.Username is unused, and by default the name of Iggy's root user.
func TestMissingPermissionNamesNoUnusedUser(t *testing.T) {
	t.Parallel()
	for usesToken, want := range map[bool]string{false: "iggy", true: "of the gateway's token"} {
		var findings []Finding
		Inspector{
			Server: &faketest.Driver{Admin: refusingServer{}}, Client: driver.Config{Username: "iggy"}, UsesToken: usesToken,
			Report: func(f Finding) { findings = append(findings, f) },
		}.CheckServer(t.Context())
		require.Len(t, findings, 1)
		require.Equal(t, []zap.Field{zap.String("user", want)}, findings[0].Fields)
	}
}

// refusingServer treats the gateway as a user without read_servers.
type refusingServer struct{ *faketest.Server }

func (refusingServer) Stats(context.Context) (*iggcon.Stats, error) {
	return nil, ierror.ErrUnauthorized
}

// lateServer writes what it was sent once that is more than it keeps, and others, in
// bytes, with the first message.
type lateServer struct {
	*faketest.Server             // what is not asked for
	keeps, others, kept, written int
}

func (s *lateServer) Topics(context.Context, string) ([]driver.TopicInfo, error) {
	return []driver.TopicInfo{{Topic: iggcon.Topic{Name: probeTopic}}}, nil
}

func (s *lateServer) Stats(context.Context) (*iggcon.Stats, error) {
	return &iggcon.Stats{WrittenBytes: uint64(s.written)}, nil
}

func (s *lateServer) SendOn(_ context.Context, _ uint64, _ driver.Topic, _ uint32, runs ...*driver.Run) (uint64, error) {
	for _, m := range faketest.Sent(runs) {
		s.kept += len(m.Payload)
	}
	s.written += s.others
	s.others = 0
	if s.kept > s.keeps {
		s.written += s.kept
		s.kept = 0
	}
	return 1, nil
}
