//go:build synctests

package alerts

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/util/network"
)

// Each kind of problem in a run's verdict reaches its alert through the metrics.
func TestAlertsOfAReplicasVerdict(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := sim.New(t, embedded())
		g := d.Add()
		g.Start()
		d.Await("the gateway", func() bool { return g.Backend() != nil })
		s.watch(d)
		var onTopic, onGroup, general []assess.Problem
		s.targets = append(s.targets, target{"kafka-gateway-replica", "migrate", "", func() (string, error) {
			var progress migrate.Progress
			now, response := time.Now(), httptest.NewRecorder()
			progress.Verdict.Store(&assess.Verdict{
				ObservedAt: now, CommitsAsOf: now, Problems: general,
				Topics: []assess.Topic{{Name: "orders", RecordsAsOf: now, Problems: onTopic}}, Groups: []assess.Group{{Problems: onGroup}},
			})
			progress.Handler().ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
			return response.Body.String(), nil
		}})
		s.expectNoneSoFar(3 * time.Minute)
		for _, c := range []struct {
			problems *[]assess.Problem
			kind     assess.Kind
			alert    string
		}{
			{&onTopic, assess.Stale, "ReplicaStale"}, {&onTopic, assess.Unknown, "ReplicaUnknown"}, {&general, assess.DeletedOnSource, "ReplicaTopicVanished"},
			{&onGroup, assess.Unknown, "ReplicaUnknown"}, {&onGroup, assess.CommitsSkipped, "ReplicaSkipsGroups"}, {&general, assess.Differs, "ReplicaDiffers"},
		} {
			*c.problems = []assess.Problem{{Kind: c.kind, Severity: assess.Warning}}
			s.expect(11*time.Minute, c.alert)
			*c.problems = nil
			s.expect(time.Minute)
		}
	})
}

// The scrape targets stay the same through two failovers.
func TestAlertsOfAPair(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := sim.New(t, embedded())
		primary, replica := d.Add(), d.Add()
		replica.Config.Replica.Source = []string{primary.Address()}
		primary.Start()
		replica.Start()
		d.Await("both gateways", func() bool { return primary.Backend() != nil && replica.Backend() != nil })
		s.watch(d)
		load(t, d, kgo.SeedBrokers(primary.Address()))
		s.expectNoneSoFar(3 * time.Minute)
		for round := range 2 {
			primary.Kill()
			s.expect(4*time.Minute, "Down", "ReplicaLagging")
			if round == 1 {
				replica.Stop()
				replica.Start()
				s.expect(4*time.Minute, "Down", "ReplicaLagging", "ReplicaFailing")
			}
			require.NoError(t, cli.Run(network.With(t.Context(), d.Clients), []string{"migrate", "promote", "--to", replica.Address()}, nil, io.Discard, io.Discard))
			s.expect(time.Minute, "Down")
			primary, replica = replica, primary
			replica.Config.Storage.Dir, replica.Config.Replica.Source = "/emptied", []string{primary.Address()}
			replica.Start()
			s.expect(11 * time.Minute)
		}
	})
}

func TestAlertIfOnlyAStandbyHasTheSource(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		spec := specOf(sim.Standby)
		spec.Gateways, spec.Iggy = 1, iggytest.V010
		d := sim.Start(t, spec)
		standby, source := d.Add(), d.Add()
		source.Config.Storage.Backend, source.Config.Storage.Dir, source.Config.Iggy.Standby = "embedded", "/data", false
		standby.Config.Replica.Source = []string{source.Address()}
		standby.Start()
		source.Start()
		s.watch(d)
		s.expect(3*time.Minute, "ReplicaIdle")
		d.Gateways[0].Stop()
		d.Gateways[0].Config.Replica = standby.Config.Replica
		d.Gateways[0].Start()
		s.expect(3 * time.Minute)
	})
}

func TestAlertsOfAPrimaryWithoutAReplica(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := sim.New(t, embedded())
		primary, replica := d.Add(), d.Add()
		replica.Config.Replica.Source = []string{primary.Address()}
		replica.Config.Authorization.CredentialReaders = []string{"User:replicator"}
		primary.Start()
		replica.Start()
		d.Await("both gateways", func() bool { return primary.Backend() != nil && replica.Backend() != nil })
		s.watch(d)
		load(t, d, kgo.SeedBrokers(primary.Address())) // it goes on after the promotion
		s.expectNoneSoFar(12 * time.Minute)
		require.NoError(t, cli.Run(network.With(t.Context(), d.Clients), []string{"migrate", "promote", "--to", replica.Address()}, nil, io.Discard, io.Discard))
		s.expect(12*time.Minute, "OldPrimaryDiverged", "ReplicaAbsent")
	})
}
