//go:build synctests

package alerts

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/sim"
)

// backlog is a deployment with records that nobody has consumed.
type backlog struct {
	*sim.Deployment
	t     *testing.T
	admin *kadm.Client
}

// newBacklog writes 1,000 records to each topic, and commits the first for each of the groups. Their timestamps are two hours
// old, and a restart makes the gateways believe that.
func newBacklog(t *testing.T, spec sim.Spec, topics []string, groups ...string) backlog {
	b := backlog{Deployment: sim.Start(t, spec), t: t}
	client := b.Client()
	t.Cleanup(client.Close)
	b.admin = kadm.NewClient(client)
	for _, name := range topics {
		_, err := b.admin.CreateTopic(t.Context(), 1, 1, nil, name)
		require.NoError(t, err)
		var records []*kgo.Record
		for range 1000 {
			records = append(records, &kgo.Record{Topic: name, Timestamp: time.Now().Add(-2 * time.Hour)})
		}
		require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
		for _, group := range groups {
			require.NoError(t, b.admin.CommitAllOffsets(t.Context(), group, kadm.OffsetsFromRecords(*records[0])))
		}
	}
	for _, g := range b.Gateways {
		b.restart(g)
	}
	return b
}

func (b backlog) restart(g *sim.Gateway) {
	g.Stop()
	g.Start()
	b.Settle()
}

// join adds a member that processes nothing by itself.
func (b backlog) join(group, topic string) *kgo.Client {
	member := b.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.FetchMaxWait(time.Minute), kgo.HeartbeatInterval(14*time.Second))
	b.t.Cleanup(member.Close)
	return member
}

// process lets a member commit some records every minute, until the test ends.
func (b backlog) process(member *kgo.Client, perMinute int) {
	background(b.t, func(ctx context.Context) {
		for ; ctx.Err() == nil; time.Sleep(time.Minute) {
			_ = member.CommitRecords(ctx, member.PollRecords(ctx, perMinute).Records()...) // it fails when the test ends
		}
	})
}

func TestFrozenConsumerIsLateAcrossAFailover(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		b := newBacklog(t, specOf(sim.Active), []string{topic}, "billing")
		s.watch(b.Deployment)
		member := b.join("billing", topic)
		s.expectNoneSoFar(15 * time.Minute)
		controller := b.Controller()
		controller.Stop()
		s.scrapeFor(scrapeInterval)
		controller.Start()
		b.Settle()
		s.expect(17*time.Minute, "ConsumerLate")
		b.process(member, 1000)
		s.expect(7 * time.Minute)
	})
}

func TestOldRecordsAloneRaiseNoAlert(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		const dropped = "dropped"
		b := newBacklog(t, embedded(), []string{topic, dropped}, "abandoned", "nightly", "replaying")
		s.watch(b.Deployment)
		replaying := b.join("replaying", topic) // it no longer reads the other topic
		b.process(replaying, 5)
		s.expectNoneSoFar(20 * time.Minute)
		b.process(b.join("nightly", topic), 20)
		s.expectNoneSoFar(40 * time.Minute)
	})
}
