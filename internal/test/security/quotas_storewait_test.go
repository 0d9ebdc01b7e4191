//go:build synctests

package security

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// Computing takes no virtual time, so any charge is one for waiting.
func TestRequestPercentageChargesNoWaitForTheStore(t *testing.T) {
	const delay, rounds = 20 * time.Millisecond, 100
	for name, spec := range map[string]sim.Spec{
		"slow disk":    {Embedded: true},
		"distant Iggy": {Latency: delay},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				spec.Mode, spec.Gateways, spec.Log = sim.Single, 1, io.Discard
				spec.Configure = func(c *app.Config) { c.Storage.Sync, c.Quotas.RequestPercentage = spec.Embedded, 2 }
				d := sim.Start(t, spec)
				admin := d.Client(kgo.ClientID("admin"))
				defer admin.Close()
				_, err := kadm.NewClient(admin).CreateTopics(t.Context(), 1, 1, nil, "in", "out")
				require.NoError(t, err)
				if spec.Embedded {
					defer d.Controller().DelaySyncs(delay)()
				}

				var throttled throttles
				team := []kgo.Opt{kgo.ClientID("team"), kgo.WithHooks(&throttled), kgo.ProducerLinger(0)}
				plain := d.Client(append(team, kgo.ConsumeTopics("in"))...)
				defer plain.Close()
				// This version adds partitions and groups to a transaction with requests of their own.
				session, err := kgo.NewGroupTransactSession(append(admin.Opts(), append(team,
					kgo.MaxVersions(kversion.V3_7_0()), kgo.TransactionalID("copier"), kgo.ConsumerGroup("copier"), kgo.ConsumeTopics("in"))...)...)
				require.NoError(t, err)
				defer session.Close()
				// Metadata, ListOffsets and the other requests of a client's start are charged in full.
				copyOneRecord(t, plain, session)
				time.Sleep(20 * time.Second)
				throttled.count.Store(0)
				for range rounds {
					copyOneRecord(t, plain, session)
				}
				require.Zero(t, throttled.count.Load())
			})
		})
	}
}

// copyOneRecord produces, fetches and commits a record, and then copies it in a transaction.
func copyOneRecord(t *testing.T, plain *kgo.Client, session *kgo.GroupTransactSession) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, plain.ProduceSync(ctx, &kgo.Record{Topic: "in"}).FirstErr())
	fetched := plain.PollFetches(ctx)
	require.NoError(t, fetched.Err())
	require.NoError(t, kadm.NewClient(plain).CommitAllOffsets(ctx, "plain", kadm.OffsetsFromFetches(fetched)))

	require.NoError(t, session.PollFetches(ctx).Err())
	require.NoError(t, session.Begin())
	require.NoError(t, session.ProduceSync(ctx, &kgo.Record{Topic: "out"}).FirstErr())
	committed, err := session.End(ctx, kgo.TryCommit)
	require.NoError(t, err)
	require.True(t, committed)
}
