package iggy

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

func eachSingle010(t *testing.T, test func(*testing.T, iggytest.Server)) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V010}, func(t *testing.T, start iggytest.Start) { test(t, start(t)) })
}

// shortPolls is a driver whose polls return at most one message, as if all were large.
type shortPolls struct{ driver.Driver }

func (d shortPolls) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := d.Driver.Poll(ctx, t, partition, from, count)
	polled.Messages = polled.Messages[:min(len(polled.Messages), 1)]
	return polled, err
}

func TestNoCallerTakesAShortPollForTheEnd(t *testing.T) {
	for _, format := range iggytest.Formats(iggytest.V010) {
		t.Run(string(format), func(t *testing.T) {
			t.Parallel()
			b := newBox(t, iggytest.StandIn(t, iggytest.At(iggytest.V010)), withFormat(format))
			p, rewritten := b.create("orders"), b.createRewritten("state", string(format))
			batch := func(i int) recordtest.Batch {
				return recordtest.Values(fmt.Sprint(i), "x").At(time.Now().UnixMilli()).From(7, 0, int32(2*i))
			}
			for i := range 10 {
				b.produce(p, batch(i))
			}
			b.put(rewritten, bytes.Repeat([]byte("v"), 100<<10), "k1", "k2", "k3", "k4") // for several pages of the base
			b.churn(rewritten)
			b.rewrite(rewritten)
			values, keys := b.readValues(p), b.keys(rewritten)
			require.Len(t, values, 20)

			b.dial = func(ctx context.Context, cfg Config, opts Options) (driver.Driver, error) {
				d, err := dial(ctx, cfg, opts)
				return shortPolls{d}, err
			}
			b.killGateway()
			require.EqualValues(t, 18, b.produce(p, batch(9)), "the retry is recognized")
			require.Equal(t, values, b.readValues(p))
			require.Equal(t, keys, b.keys(rewritten))
			require.Empty(t, b.problems())

			at := driver.Topic{Stream: b.cfg.Stream, Name: "orders"}
			details, err := b.store.server.Topic(t.Context(), at)
			require.NoError(t, err)
			sample, err := catalog.SamplePartition(t.Context(), b.store.server, at, details.Partitions[0])
			require.NoError(t, err)
			if format == iggytest.BatchFormat {
				require.EqualValues(t, 20, sample.Next)
			}
		})
	}
}

// The gateway knows nothing of a native client's large messages in the middle of a log.
func TestUnforeseenLargeMessagesComeInLimitedPolls(t *testing.T) {
	eachSingle010(t, func(t *testing.T, server iggytest.Server) {
		b := newBox(t, server, withFormat(iggytest.RecordFormat))
		p := b.create("t")
		b.fill(p, true, 500, 10)
		b.fill(p, true, 24, 900_000)
		b.fill(p, true, 200_000, 10)
		polls := b.reopenWithPollLog()
		require.Len(t, b.consume(p, 0, 50<<20), 200_524)
		require.LessOrEqual(t, polls.largest, int64(driver.MaxPollBytes+1<<20), "the gateway's estimate of a response has larger headers")
	})
}

func TestNoPlaceholderStreamOn010(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V010))
	listings := server.Inject(standintest.Fault{Code: wiretest.GetUsers, Kind: standintest.Refuse, Status: uint32(ierror.UnauthorizedCode), Times: -1})
	b := newBox(t, server)
	b.createRewritten("state", topicconfig.FormatBatch)
	require.Len(t, b.baseStreams(), 1)
	require.Zero(t, listings.Hits(), "the permissions of other users do not matter")
}
