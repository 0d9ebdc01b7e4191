package iggy

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/vsrtest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

// refuseTopic makes the server answer some kinds of requests for a topic with "not accepted", until serve is called.
func refuseTopic(server *iggytest.Standin, topic string, codes ...uint32) (serve func()) {
	const notAccepted = 58
	var faults []*standintest.Injected
	for _, code := range codes {
		faults = append(faults, server.Inject(standintest.Fault{Code: code, Topic: topic, Times: -1, Kind: standintest.Refuse, Status: notAccepted}))
	}
	return func() {
		for _, f := range faults {
			f.Release()
		}
	}
}

func (b *box) refusedPartitions() (ids []backend.Partition) {
	for _, o := range b.store.Outages() {
		if o.Kind == problem.RefusedByStorage {
			ids = append(ids, o.Partition)
		}
	}
	return ids
}

func TestRefusedPartitionHarmsOnlyItself(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t, func(c *Config) { c.RequestTimeout = time.Second })
	broken, healthy := b.create("broken"), b.create("healthy")
	b.insistOn(broken, recordtest.Values("before"))
	serve := refuseTopic(server, "broken", wiretest.SendMessages, wiretest.PollMessages, vsrtest.StoreConsumerOffset, vsrtest.DeleteConsumerOffset)
	b.reopen()

	// No client has asked for the partition.
	require.Eventually(t, func() bool { return slices.Equal(b.refusedPartitions(), []backend.Partition{broken}) }, soon, time.Millisecond)
	_, err := b.store.Bounds(t.Context(), broken)
	require.ErrorIs(t, err, driver.ErrRefused)
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.ErrorIs(t, b.appendTo(broken, recordtest.Values("refused"), soon).Err, driver.ErrRefused)
	_, err = b.store.AcceptLoss(t.Context(), broken, "admin")
	require.ErrorIs(t, err, backend.ErrStorage)
	require.ErrorIs(t, err, driver.ErrRefused)
	b.insistOn(healthy, recordtest.Values("served"))

	serve()
	require.Eventually(t, func() bool { return b.refusedPartitions() == nil }, soon, time.Millisecond)
	b.insistOn(broken, recordtest.Values("after"))
	require.Equal(t, []string{"before", "after"}, b.readValues(broken))
}

func TestRefusedSendsAloneRefuseNoPartition(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t, func(c *Config) { c.RequestTimeout = time.Second })
	p := b.create("busy")
	defer refuseTopic(server, "busy", wiretest.SendMessages)()
	for range 2 { // each lasts for a request timeout
		err := b.appendTo(p, recordtest.Values("refused"), soon).Err
		require.ErrorIs(t, err, backend.ErrUnavailable)
		require.False(t, errors.Is(err, driver.ErrRefused))
	}
	require.Empty(t, b.refusedPartitions())
}
