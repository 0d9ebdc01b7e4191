package doctor

import (
	"context"
	"io"
	"net/http"
)

// following reports whether the gateway on this machine is a standby that follows the active
// one. It has no Kafka listener then, so only its admin listener can tell.
func (s Setup) following(ctx context.Context) bool {
	if !s.Standby || s.Admin == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+reachable(s.Admin)+"/readyz?standby=ok", nil)
	if err != nil {
		return false
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 64))
	return string(body) == "standby\n"
}

var standingBy = found("reachable", Note, "this gateway is a standby and follows the active one, so it refuses Kafka connections",
	"to check what clients find, name all gateways with --bootstrap")

// standbys checks the configuration of a gateway that has standbys.
func (s Setup) standbys() (findings []Finding) {
	if s.Standby && s.Forgets {
		findings = append(findings, found("standby", Warn, "consumer groups have to rejoin after every takeover", "set groups.coordinator to durable"))
	}
	if s.Standby && s.Admin == "" {
		findings = append(findings, found("standby", Note, "without an admin listener, a standby looks like a gateway that is down", "set admin.listen"))
	}
	return findings
}
