//go:build synctests

package alerts

import (
	"fmt"
	"testing"
	"time"
)

func TestStandbyCannotRelay(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		failing := 0
		s.targets = append(s.targets, target{"kafka-gateway", "standby", "", func() (string, error) {
			return fmt.Sprintf("kafka_gateway_relay_failing{listener=\"listen\"} 0\nkafka_gateway_relay_failing{listener=\"registry.listen\"} %d\n", failing), nil
		}})
		s.expectNoneSoFar(2 * time.Minute)
		failing = 1
		s.expect(2*time.Minute, "RelayFailing")
		failing = 0
		s.expect(time.Minute)
	})
}
