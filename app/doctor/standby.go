package doctor

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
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

// following reports whether the gateway on this machine is currently a standby. A standby has no
// Kafka listener, so following asks its admin listener. s.Standby only means that failover is enabled.
func (s Setup) following(ctx context.Context) bool {
	if !s.Standby || s.Admin == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := s.probe(ctx, "/readyz?standby=ok")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 64))
	return string(body) == "standby\n"
}

// standingBy is reported instead of the client checks if this gateway is a standby.
var standingBy = found("reachable", Note, "this gateway is a standby and follows the active one, so it refuses Kafka connections",
	"to check what clients find, name all gateways with --bootstrap")

// standbys checks the configuration of a gateway that has standbys.
func (s Setup) standbys() (findings []Finding) {
	// Forgets is set if groups.coordinator is "memory", which does not store groups.
	if s.Standby && s.Forgets {
		findings = append(findings, found("standby", Warn, "consumer groups have to rejoin after every takeover", "set groups.coordinator to durable"))
	}
	if s.Standby && s.Admin == "" {
		findings = append(findings, found("standby", Note, "without an admin listener, a standby looks like a gateway that is down", "set admin.listen"))
	}
	return findings
}
