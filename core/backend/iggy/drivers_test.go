package iggy

import (
	"errors"
	"fmt"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/client"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/standintest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// eachDriver runs a test with the driver of every version. The stream has a topic with 20 partitions.
func eachDriver(t *testing.T, test func(t *testing.T, d driver.Driver, at driver.Topic)) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		d, at := startDriver(t, start(t))
		test(t, d, at)
	})
}

func startDriver(t *testing.T, server iggytest.Addressed) (driver.Driver, driver.Topic) {
	cfg := DefaultConfig()
	cfg.Address, cfg.Username, cfg.Password = server.Address(), iggytest.Username, iggytest.Password
	cfg.RequestTimeout, cfg.ConnectTimeout, cfg.Connections = soon, soon, client.Connections{Send: 2, Poll: 2, Admin: 1}
	d, err := dial(t.Context(), cfg, Options{Log: zap.NewNop()})
	require.NoError(t, err)
	require.NoError(t, d.Start(t.Context()))
	t.Cleanup(d.Close)
	at := driver.Topic{Stream: "s", Name: "t"}
	_, err = d.EnsureStream(t.Context(), at.Stream)
	require.NoError(t, err)
	require.NoError(t, d.CreateTopic(t.Context(), at, driver.TopicSettings{Partitions: 20, Retention: driver.KeepAll, SegmentSize: 1}))
	return d, at
}

func TestDriversDeleteStreams(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver.Driver, at driver.Topic) {
		require.NoError(t, d.DeleteStream(t.Context(), at.Stream))
		_, err := d.Stream(t.Context(), at.Stream)
		require.True(t, driver.IsMissing(err), err)
		require.True(t, driver.IsMissing(d.DeleteStream(t.Context(), at.Stream)))
	})
}

// Each partition has its own result, and the runs of a send become consecutive messages.
func TestDriversServeManyPartitions(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver.Driver, at driver.Topic) {
		const missing = 20
		run := func(payload string) *driver.Run {
			return driver.Encode(d.Capabilities().Layout, []iggcon.IggyMessage{{Payload: []byte(payload)}})
		}
		for id := range uint32(missing + 1) {
			_, sendErr := d.Send(t.Context(), at, id, run("a"), run("b"), run(fmt.Sprint(id)))
			polled, pollErr := d.Poll(t.Context(), at, id, iggcon.OffsetPollingStrategy(1), 100)
			if id == missing {
				require.Equal(t, ierror.PartitionNotFoundCode, driver.Code(sendErr))
				require.Equal(t, ierror.PartitionNotFoundCode, driver.Code(pollErr))
				break
			}
			require.NoError(t, errors.Join(sendErr, pollErr))
			require.Equal(t, []uint64{1, 2, 2}, []uint64{polled.First, polled.Current, uint64(polled.Count)})
			messages := polled.Decode().Messages
			require.Equal(t, fmt.Sprint("b", id), string(messages[0].Payload)+string(messages[1].Payload))
		}
	})
}

// expecting returns a run with a message for each ID.
func expecting(d driver.Driver, offset uint64, ids ...byte) *driver.Run {
	run := driver.NewRun(d.Capabilities().Layout)
	for _, id := range ids {
		run.Append(&iggcon.IggyMessage{Header: iggcon.MessageHeader{Id: iggcon.MessageID{id}}, Payload: []byte("p")})
	}
	run.Expect(offset)
	return run
}

// A right expectation yields the offset on every server. A wrong one never yields a wrong offset.
func TestDriversConfirmAnExpectedOffset(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver.Driver, at driver.Topic) {
		for i, send := range []struct {
			expected uint64
			ids      []byte
			base     uint64
		}{
			{0, []byte{1}, 0},
			{1, []byte{2, 3}, 1},
			{1, []byte{2, 3}, 3}, // an earlier copy is at the expected offset
			{4, []byte{4}, 5},    // another message is
			{9, []byte{5}, 6},    // the log is shorter
			{7, []byte{6}, 7},
		} {
			receipt, err := d.Send(t.Context(), at, 0, expecting(d, send.expected, send.ids...))
			require.NoError(t, err)
			if receipt.HasOffset || send.expected == send.base {
				require.Equal(t, driver.Receipt{BaseOffset: send.base, HasOffset: true}, receipt, "send %d", i)
			}
		}
	})
}

// The poll that follows a send on Iggy 0.8 does not change the send's outcome.
func TestFailedReadBackLeavesASendAcknowledged(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]standintest.Fault{
		"refused":  {Code: wiretest.PollMessages, Kind: standintest.Refuse, Status: uint32(ierror.UnauthorizedCode)},
		"cut":      {Code: wiretest.PollMessages, Kind: standintest.CutBefore},
		"cut late": {Code: wiretest.PollMessages, Kind: standintest.CutWithin, Bytes: 30},
	} {
		t.Run(name, func(t *testing.T) {
			server := iggytest.StandIn(t, iggytest.At(iggytest.V08))
			d, at := startDriver(t, server)
			server.Inject(fault)
			receipt, err := d.Send(t.Context(), at, 0, expecting(d, 0, 1))
			require.NoError(t, err)
			require.False(t, receipt.HasOffset)
		})
	}
}

// The response to that poll is not taken for the response to the next request.
func TestRejectedSendKeepsItsConnectionInStep(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V08))
	d, at := startDriver(t, server)
	torn := d.Capabilities().TornWrites
	_, connection, err := torn.SendOn(t.Context(), 0, at, 0, expecting(d, 0, 1))
	require.NoError(t, err)
	server.Inject(standintest.Fault{Code: wiretest.SendMessages, Kind: standintest.Refuse, Status: uint32(ierror.UnauthorizedCode)})
	receipt, _, err := torn.SendOn(t.Context(), connection, at, 0, expecting(d, 0, 1))
	require.Equal(t, ierror.UnauthorizedCode, driver.Code(err))
	require.False(t, receipt.HasOffset)
	receipt, _, err = torn.SendOn(t.Context(), connection, at, 0, expecting(d, 1, 2))
	require.NoError(t, err)
	require.Equal(t, driver.Receipt{BaseOffset: 1, HasOffset: true}, receipt)
}
