package v08_test

import (
	"errors"
	"net"
	"sync/atomic"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// Settle waits for a server that is away.
func TestSettleWaits(t *testing.T) {
	t.Parallel()
	var away atomic.Bool
	f := newFake(t, func(_ *fake, _ net.Conn, code uint32, _ []byte) (bool, bool) {
		if code == cmdSend {
			away.Store(true)
		}
		return away.Load(), !away.Load()
	})
	c := start(t, small(f.address()))
	lost := driver.AsUnanswered(c.send(t.Context(), anywhere, 0, messages(1)))
	require.NotNil(t, lost)
	f.cut()
	require.Eventually(t, func() bool { return !c.Up() }, soon, tick)
	settled := make(chan error, 1)
	go func() { settled <- lost.Settle(t.Context()) }()
	require.Eventually(t, func() bool { return redials(t, c) > 10 }, soon, tick)
	require.Empty(t, settled)
	away.Store(false)
	require.NoError(t, <-settled)
}

const cmdCreateTopic, cmdDeleteTopic, cmdPartitions, cmdTopic = 302, 303, 402, 300

// described answers for a topic with so many partitions.
func described(partitions *atomic.Uint32) []byte {
	b := make([]byte, 51)
	b[12], b[13] = byte(partitions.Load()), byte(partitions.Load()>>8)
	return b
}

// growing is a server whose topic gets the partitions that it is asked for, until
// broken is called for more.
func growing(partitions *atomic.Uint32, deleted *atomic.Bool, broken handler) handler {
	return func(f *fake, conn net.Conn, code uint32, body []byte) (bool, bool) {
		switch code {
		case cmdCreateTopic, cmdTopic:
			if code == cmdCreateTopic {
				partitions.Store(maxPartitions)
			}
			answer(conn, 0, described(partitions))
		case cmdPartitions:
			if handled, keep := broken(f, conn, code, body); handled {
				return true, keep
			}
			partitions.Add(maxPartitions)
			answer(conn, 0, nil)
		case cmdDeleteTopic:
			deleted.Store(true)
			answer(conn, 0, nil)
		default:
			return false, true
		}
		return true, true
	}
}

// A topic that cannot get all of its partitions is deleted again.
func TestCreateTopicCleansUp(t *testing.T) {
	t.Parallel()
	var partitions atomic.Uint32
	var deleted atomic.Bool
	full := on(cmdPartitions, reply(uint32(ierror.CannotCreatePartitionCode), nil), true)
	c := start(t, small(newFake(t, growing(&partitions, &deleted, full)).address()))
	err := c.CreateTopic(t.Context(), anywhere, driver.TopicSettings{Partitions: 3 * maxPartitions, Retention: driver.Retention{Expiry: iggcon.IggyExpiryNeverExpire}})
	require.Equal(t, ierror.CannotCreatePartitionCode, driver.Code(err))
	require.True(t, deleted.Load())
}

// Partitions that are lost on the way are counted, not made twice.
func TestCreateTopicGoesOnAfterALoss(t *testing.T) {
	t.Parallel()
	var partitions atomic.Uint32
	var deleted atomic.Bool
	lose := once(func(_ *fake, _ net.Conn, code uint32, _ []byte) (bool, bool) {
		partitions.Add(maxPartitions)
		return true, false
	})
	c := start(t, small(newFake(t, growing(&partitions, &deleted, lose)).address()))
	var err error
	require.Eventually(t, func() bool {
		err = c.CreateTopic(t.Context(), anywhere, driver.TopicSettings{Partitions: 3 * maxPartitions})
		return err == nil || !backendAway(err)
	}, soon, tick)
	require.NoError(t, err)
	require.EqualValues(t, 3*maxPartitions, partitions.Load())
}

// A server that says that it has made partitions, and does not have them, is not asked
// for ever.
func TestCreateTopicThatDoesNotGrow(t *testing.T) {
	t.Parallel()
	var partitions, asked atomic.Uint32
	var deleted atomic.Bool
	idle := func(_ *fake, conn net.Conn, _ uint32, _ []byte) (bool, bool) {
		asked.Add(1)
		answer(conn, 0, nil)
		return true, true
	}
	c := start(t, small(newFake(t, growing(&partitions, &deleted, idle)).address()))
	err := c.CreateTopic(t.Context(), anywhere, driver.TopicSettings{Partitions: 2 * maxPartitions})
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.ErrorContains(t, err, "gets no more")
	require.EqualValues(t, growTries, asked.Load())
	require.True(t, deleted.Load())
}

func backendAway(err error) bool { return errors.Is(err, backend.ErrUnavailable) }

func TestValidate(t *testing.T) {
	t.Parallel()
	require.NoError(t, driver.DefaultConfig().Validate())
	_, err := v08.New(driver.Config{Address: "nowhere", TLS: driver.TLS{CAFile: "x", ServerName: "y"}}, driver.Options{})
	for _, key := range []string{"address", "username", "password", "connections.send", "connections.poll", "connections.admin",
		"request_timeout", "connect_timeout", "max_backoff", "max_reply_bytes", "tls.ca_file", "tls.server_name"} {
		require.ErrorContains(t, err, "iggy."+key+": ")
	}
	for _, address := range []string{"host:0", "host:65536", "host:99999", "host:x", "host", ":1"} {
		cfg := driver.DefaultConfig()
		cfg.Address, cfg.Connections.Poll = address, 1001
		require.ErrorContains(t, cfg.Validate(), "iggy.address: ", address)
		require.ErrorContains(t, cfg.Validate(), "iggy.connections.poll: ")
	}
	cfg := driver.DefaultConfig()
	cfg.TLS = driver.TLS{Enabled: true, CAFile: "absent.pem"}
	_, err = v08.New(cfg, driver.Options{})
	require.ErrorContains(t, err, "iggy.tls.ca_file: ")
}
