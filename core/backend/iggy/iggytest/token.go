package iggytest

import (
	"encoding/binary"
	"fmt"
	"math"
	"testing"
	"time"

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
		token, err = createToken(c.Nodes()[c.Leader()].Address(), fmt.Sprint("token-", attempt))
		return err
	})
	return token
}

func createToken(address, name string) (string, error) {
	socket, err := wiretest.Dial(address, nil, probeTimeout)
	if err != nil {
		return "", err
	}
	defer func() { _ = socket.Close() }()
	if err := socket.SetDeadline(time.Now().Add(probeTimeout)); err != nil {
		return "", err
	}
	conn := v09test.NewConn(socket)
	if err := conn.Login(Username, Password); err != nil {
		return "", err
	}
	reply, err := conn.Call(wiretest.CreateToken, binary.LittleEndian.AppendUint64(wiretest.String8(nil, name), math.MaxUint64))
	if err != nil {
		return "", err
	}
	if reply.Status != 0 || reply.Evicted != 0 || len(reply.Body) < 2 {
		return "", fmt.Errorf("status %d, eviction %d", reply.Status, reply.Evicted)
	}
	return string(reply.Body[1:]), nil
}
