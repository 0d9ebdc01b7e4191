//go:build synctests

package alerts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/sim"
)

func TestGatewayCannotReachTheController(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := deploy(t, s, specOf(sim.Active))
		s.expectNoneSoFar(time.Minute)
		controller, other := d.Gateways[0], d.Gateways[1]
		if d.Controller() != controller {
			controller, other = other, controller
		}
		heal := d.Network.Wall(other.IP, controller.IP)
		s.expect(2*time.Minute, "Excluded")
		_, err := get(d, other, "/readyz?standby=ok")
		require.ErrorContains(t, err, "store: excluded by process")
		require.ErrorContains(t, err, "cannot join the controller at "+controller.IP.String())
		alive, err := get(d, other, "/livez")
		require.NoError(t, err)
		require.Equal(t, "alive\n", alive)

		heal()
		s.expect(2 * time.Minute)
	})
}

func TestConversionToActiveGatewaysExcludesNone(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := sim.New(t, specOf(sim.Active))
		active, converted := d.Add(), d.Add()
		active.Config.ScaleOut.Enabled, active.Config.Iggy.Standby = false, true
		active.Start()
		d.Await("an active gateway", func() bool { _, serving := active.Membership(); return serving })
		converted.Start()
		time.Sleep(time.Minute)
		s.watch(d)
		s.scrapeFor(3 * time.Minute)
		s.check(`last_over_time(ALERTS{alertname="KafkaGatewayExcluded"}[1d])`, nil)
		state, err := get(d, converted, "/readyz?standby=ok")
		require.NoError(t, err)
		require.Equal(t, "standby\n", state)
	})
}
