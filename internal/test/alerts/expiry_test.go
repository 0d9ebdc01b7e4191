//go:build synctests

package alerts

import (
	"fmt"
	"testing"
	"time"
)

// promtool's clock starts at 0, so an expiry time is also the time left.
func TestExpiryAlerts(t *testing.T) {
	for alert, series := range map[string]string{
		"CertificateExpiring": `tls_certificate_expires_timestamp_seconds{certificate="tls.crt"}`,
		"ClientCAExpiring":    `tls_client_ca_expires_timestamp_seconds{client_ca="ca.crt"}`,
		"CredentialExpiring":  `credential_expires_timestamp_seconds{key="iggy.tls",name="certificate"}`,
	} {
		evaluate(t, func(t *testing.T, s *scraper) {
			days := 8
			s.targets = []target{{"kafka-gateway", "gateway", "", func() (string, error) {
				return fmt.Sprintf("kafka_gateway_%s %d\n", series, days*86400), nil
			}}}
			s.expectNoneSoFar(time.Minute)
			days = 6
			s.expect(time.Minute, alert)
		})
	}
}

func TestFailingExpiryCheckAlertsUnlessItIsBrief(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		s.targets = []target{{"kafka-gateway", "gateway", "", func() (string, error) {
			return `kafka_gateway_credential_check_failing{key="iggy.token"} 1` + "\n", nil
		}}}
		s.expectNoneSoFar(20 * time.Minute)
		s.expect(11*time.Minute, "CredentialUnchecked")
	})
}

func TestFailingReloadAlerts(t *testing.T) {
	for alert, series := range map[string]string{"UsersFileReloadFailing": "users_file_reload_failing", "JWKSReloadFailing": "jwks_reload_failing"} {
		evaluate(t, func(t *testing.T, s *scraper) {
			failing := 0
			s.targets = []target{{"kafka-gateway", "gateway", "", func() (string, error) {
				return fmt.Sprintf("kafka_gateway_%s %d\n", series, failing), nil
			}}}
			s.expectNoneSoFar(6 * time.Minute)
			failing = 1
			s.expect(6*time.Minute, alert)
		})
	}
}
