package doctor

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"strings"
)

// This file has the checks for standby gateways. With the Iggy backend, one gateway is active and
// serves clients. A standby waits, and takes over if the active one fails.

// probe sends an HTTP GET for a health check path to the gateway's admin listener, at s.Admin.
func (s Setup) probe(ctx context.Context, path string) (*http.Response, error) {
	scheme := "http://"
	if s.AdminTLS {
		scheme = "https://"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+localAddress(s.Admin)+path, nil)
	if err != nil {
		return nil, err
	}
	unverified := &tls.Config{InsecureSkipVerify: true} // #nosec G402 -- a probe sends no secret, and the certificate need not name the local address
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: unverified}}
	return client.Do(request)
}

// readiness returns the lines of /readyz of the gateway on this machine, or "" if it does not respond.
func (s Setup) readiness(ctx context.Context) string {
	if s.Admin == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := s.probe(ctx, "/readyz?standby=ok")
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 4096))
	return string(body)
}

// withoutListener returns a finding if the gateway on this machine runs, but accepts no Kafka connections. On Iggy,
// that happens while it is a standby, waits for the Iggy server, or cannot join the controller.
func (s Setup) withoutListener(ctx context.Context) (_ Finding, ok bool) {
	if len(s.Bootstrap) > 0 || !s.Standby && s.Storage != "iggy" {
		return Finding{}, false
	}
	lines := s.readiness(ctx)
	if lines == "standby\n" {
		return standingBy, true
	}
	reasons, unready := strings.CutPrefix(lines, "not ready\nlistener: ")
	remedy := "see the iggy check and the gateway's log; a gateway that waits for Iggy continues by itself"
	if strings.Contains(reasons, "\nstore: excluded") { // it reaches Iggy, and waiting does not help
		remedy = "check the network from here to the controller; if all other gateways are excluded too, stop the controller, so that one of them takes over"
	}
	text := "the gateway is running, but refuses Kafka connections: " + strings.ReplaceAll(strings.TrimSpace(reasons), "\n", "; ")
	return found("reachable", Fail, text, remedy), unready
}

// standingBy is reported instead of the client checks if this gateway is a standby.
var standingBy = found("reachable", Note, "this gateway is a standby and follows the active one, so it serves no clients itself",
	"to check what clients find, name all gateways with --bootstrap")

// standbys checks the configuration of a gateway that has standbys.
func (s Setup) standbys() (findings []Finding) {
	// Forgets is set if groups.coordinator is "memory", which does not store groups.
	if s.Standby && s.Forgets {
		findings = append(findings, found("standby", Warn, "consumer groups have to rejoin after every takeover", "set groups.coordinator to durable"))
	}
	if s.Standby && s.Admin == "" {
		findings = append(findings, found("standby", Note, "without an admin listener, a standby or a gateway that waits for Iggy looks like a gateway that is down", "set admin.listen"))
	}
	return findings
}
