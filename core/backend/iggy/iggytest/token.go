package iggytest

import (
	"encoding/binary"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/internal/v09test"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
)

// Token creates a personal access token of the root user. A real node sends no heartbeats
// while it hashes a password, so on a busy machine password logins cause elections.
func Token(t testing.TB, c Cluster) (token string) {
	t.Helper()
	attempt := 0 // an unanswered attempt may have taken its name
	roster{t: t}.await("creates no token", func() (err error) {
		attempt++
		token, err = createToken(c.Nodes()[c.Leader()].Address(), V09, fmt.Sprint("token-", attempt), probeTimeout)
		return err
	})
	return token
}

// ServerToken returns a personal access token of a server's root user. A real server serves
// nobody while it hashes a password, which takes seconds on a busy machine, and a gateway
// logs in once for each of its connections. A login with a token costs nothing.
func ServerToken(t testing.TB, server Addressed) string {
	t.Helper()
	if common, ok := server.(*Common); ok {
		return common.token // a user has at most 100 tokens
	}
	token, err := createToken(server.Address(), VersionOf(server), uuid.NewString()[:8], time.Minute)
	if err != nil {
		t.Fatalf("create a token: %v", err)
	}
	return token
}

func createToken(address string, v Version, name string, timeout time.Duration) (string, error) {
	socket, err := wiretest.Dial(address, nil, timeout)
	if err != nil {
		return "", err
	}
	defer func() { _ = socket.Close() }()
	if err := socket.SetDeadline(time.Now().Add(timeout)); err != nil {
		return "", err
	}
	request := binary.LittleEndian.AppendUint64(wiretest.String8(nil, name), math.MaxUint64)
	var reply v09test.Reply
	if v == V08 {
		if reply.Status, err = socket.Login(Username, Password); err == nil && reply.Status == 0 {
			reply.Status, reply.Body, err = socket.Call(wiretest.CreateToken, request)
		}
	} else {
		conn := v09test.NewConn(socket)
		if err = conn.Login(Username, Password); err == nil {
			reply, err = conn.Call(wiretest.CreateToken, request)
		}
	}
	if err != nil {
		return "", err
	}
	if reply.Status != 0 || reply.Evicted != 0 || len(reply.Body) < 2 {
		return "", fmt.Errorf("status %d, eviction %d", reply.Status, reply.Evicted)
	}
	return string(reply.Body[1:]), nil
}
