package iggy

import (
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

func withStandby(cfg *Config) { cfg.Standby, cfg.LeaseTime = true, maxLeaseTime }

// Each journal counts its own terms, so the epochs of two deployments cannot be compared.
func TestDeploymentsShareAStream(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		a := newBox(t, server, withStandby)
		inA := a.create("t")
		a.reopen() // a later term than the other deployment's
		a.insistOn(inA, by(1, 0, "a"))

		b := newBox(t, server, withStandby, func(cfg *Config) { cfg.InternalStream = "other" })
		topic, err := b.store.Topic(t.Context(), "t")
		require.NoError(t, err)
		inB := backend.Partition{Topic: topic.ID}
		b.insistOn(inB, by(2, 0, "b"))
		a.insistOn(inA, by(1, 1, "c"))

		a.reopen()
		b.reopen()
		require.Equal(t, []string{"a", "b", "c"}, a.readValues(inA))
		require.Equal(t, []string{"a", "b", "c"}, b.readValues(inB))
	})
}

// lastMessage returns the newest message of a partition.
func (b *box) lastMessage(at driver.Topic) message.Message {
	b.Helper()
	polled, err := b.store.server.Poll(b.Context(), at, 0, iggcon.LastPollingStrategy(), 1)
	require.NoError(b, err)
	return polled.Messages[0]
}

// Sends name their topic, so one that is late can reach a new topic of the same name. Iggy 0.10 refuses such a send, so
// there the message can only be a native client's copy.
func TestLateWriteToARecreatedTopic(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.NoFsync()), withStandby)
		p, at := b.topic("t")
		for _, takeover := range []bool{true, false} {
			b.insistOn(p, by(2, 0, "old"))
			late, former := b.lastMessage(at), b.cached(p).At
			late.Header.Checksum, late.Header.Offset, late.Header.Timestamp = 0, 0, 0 // as it was sent
			if takeover {
				b.reopen()
			}
			require.NoError(t, b.store.DeleteTopic(t.Context(), p.Topic))
			p, _ = b.topic("t")
			want := []string{"native", "new"}
			if caps := b.store.server.Capabilities(); caps.Incarnations != nil {
				_, err := b.store.server.Send(t.Context(), former, 0, driver.Encode(caps.Layout, []message.Message{late}))
				require.True(t, driver.IsMissing(err), "%v", err)
				want = []string{"old", "native", "new"}
			}
			b.native(at, late, native("native", 1))
			b.insistOn(p, by(1, 0, "new"))
			require.Equal(t, want, b.readValues(p))
			b.reopen()
			require.Equal(t, want, b.readValues(p))
		}
	})
}

// A server that restarts can lose the journal's end. A gateway that starts then finds the
// lease released, long before the former owner's next renewal.
func TestOwnerWhoseClaimIsLostAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.ClusterVersion()))
	former := newBox(t, server, withStandby)
	defer former.drop()
	log := driver.Topic{Stream: former.cfg.InternalStream, Name: "state-1"}
	p, _ := former.topic("t")
	former.insistOn(p, by(1, 0, "a", "b"))
	reader := newBox(t, server, func(cfg *Config) { cfg.InternalStream = "reader" })
	former.close()
	released := reader.lastMessage(log).Header.Offset
	reader.close()
	former.open()
	former.insistOn(p, by(1, 2, "c"))
	require.Eventually(t, func() bool { // from now on, the gateway has nothing to store
		end, _ := former.store.meta.Number(metastore.PartitionKey(metastore.KeyEnd, p))
		return end == 3
	}, soon, time.Millisecond)

	lost := former.lastMessage(log).Header.Offset - released
	server.Kill()
	require.NoError(t, server.Lose(log.Stream, log.Name, 0, int(lost)))
	server.Start()
	newBox(t, server, withStandby)
	require.Eventually(t, func() bool {
		return !assert.Error(t, former.appendTo(p, by(1, 3, "d"), soon).Err) || former.store.LeaseLost()
	}, soon, time.Millisecond)
}
