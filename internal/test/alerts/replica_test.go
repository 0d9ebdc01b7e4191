//go:build synctests

package alerts

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate"
	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/test/sim"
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
				Time: now, Commits: now, Problems: general,
				Topics: []assess.Topic{{Name: "orders", Complete: now, Problems: onTopic}}, Groups: []assess.Group{{Problems: onGroup}},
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
			{&onTopic, assess.Stale, "ReplicaStale"}, {&onTopic, assess.Unknown, "ReplicaUnknown"}, {&general, assess.Vanished, "ReplicaTopicVanished"},
			{&onGroup, assess.Unknown, "ReplicaUnknown"}, {&onGroup, assess.Skipped, "ReplicaSkipsGroups"}, {&general, assess.Differs, "ReplicaDiffers"},
		} {
			*c.problems = []assess.Problem{{Kind: c.kind, Severity: assess.Warning}}
			s.expect(11*time.Minute, c.alert)
			*c.problems = nil
			s.expect(time.Minute)
		}
	})
}
