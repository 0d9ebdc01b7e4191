package iggytest_test

import (
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

func TestStandInLives(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t)
	for _, end := range []func(){server.Kill, server.Stop} {
		conn := login(t, server.Address())
		end()
		_, err := io.ReadAll(conn)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		server.Start()
	}
	login(t, server.Address())
}

func TestStandInPause(t *testing.T) {
	t.Parallel()
	paused(t, iggytest.StandIn(t))
}

func TestLaterServersLoadADumpWithAGap(t *testing.T) {
	messages := []wiretest.Message{{Offset: 4, Timestamp: 7}, {Offset: 5, Timestamp: 7}, {Offset: 6, Timestamp: 8}, {Offset: 70_000, Timestamp: 9}}
	var dump [][]byte
	for _, m := range messages {
		m.Payload = []byte("payload")
		dump = append(dump, m.Append(nil))
	}
	for _, v := range []iggytest.Version{iggytest.V09Prerelease, iggytest.V09, iggytest.V010} {
		server := iggytest.StandIn(t, iggytest.At(v))
		require.NoError(t, server.Load(standintest.StoredTopic{Stream: "s", Name: "t", ID: 2, CreatedAt: 3, Expiry: never, MaxSize: unlimited, Partitions: [][][]byte{dump}}))
		p := newPeer(t, server)
		require.Equal(t, described{id: 2, created: 3}, describe(p.ok(wiretest.GetTopic, names("s", "t"))), v)
		p.send("next")
		p.polled(wiretest.ByOffset, 5, 9, 70_001, 5, 6, 70_000, 70_001)
		p.polled(wiretest.ByTimestamp, 8, 1, 70_001, 6)
	}
}
