package app

import (
	"slices"
	"strings"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/core/server"
)

// registryWarnings reports that the schema registry demands more of its clients than some Kafka listener does. That
// happens while a gateway is secured in stages, because the registry has only one port.
func (l loaded) registryWarnings() doctor.Report {
	all := l.Server.All()
	isPlaintext := func(n server.NamedListener) bool { return !encrypted(n) }
	isAnonymous := func(n server.NamedListener) bool { return !l.authenticatesClients(n) }
	var demands []string
	if l.Registry.Certificate == "" && l.TLS.Certificate != "" && slices.ContainsFunc(all, isPlaintext) {
		demands = append(demands, "HTTPS")
	}
	if slices.ContainsFunc(all, l.authenticatesClients) && slices.ContainsFunc(all, isAnonymous) {
		demands = append(demands, "a password or a token")
	}
	if l.Registry.Listen == "" || demands == nil {
		return nil
	}
	return doctor.Report{{
		Check: "configuration", Status: doctor.Warn,
		Text:   "the schema registry requires " + strings.Join(demands, " and ") + " of all its clients, although a Kafka listener does not",
		Remedy: "change the registry settings of that listener's applications, as in docs/tasks/secure.md#secure-a-gateway-that-is-in-use",
	}}
}
