package variables

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/util/network"
)

const (
	defaultPort = "9092"
	protocolMap = "listener.security.protocol.map"
)

// endpoint is an item of listeners or advertised.listeners.
type endpoint struct {
	name, host, port string // the name is in upper case
	from             variable
}

func (e endpoint) sameName(other endpoint) bool { return e.name == other.name }

var endpointItem = regexp.MustCompile(`^([\w-]+)://\[?([\w.:%-]*)\]?:(\d+)$`)

// endpoints returns the listeners in a variable that are meant for clients.
func (t *translator) endpoints(v variable) (all []endpoint) {
	controllers := append(t.env.take("controller.listener.names").items(","), "CONTROLLER")
	for _, item := range v.items(",") {
		parts := endpointItem.FindStringSubmatch(item)
		if parts == nil {
			t.refuse(v, "%q is not NAME://host:port", item)
			continue
		}
		e := endpoint{name: strings.ToUpper(parts[1]), host: parts[2], port: parts[3], from: v}
		if slices.ContainsFunc(all, e.sameName) {
			t.refuse(v, "there are two listeners named %s", e.name)
		}
		if slices.ContainsFunc(controllers, func(name string) bool { return strings.EqualFold(name, e.name) }) {
			t.requirePlaintext(e, server.Plaintext)
			continue
		}
		t.requirePlaintext(e, e.name)
		all = append(all, e)
	}
	return all
}

// requirePlaintext refuses a listener whose protocol is not PLAINTEXT, because the image sets up neither TLS nor
// SASL from Kafka's settings. unmapped is the listener's protocol if listener.security.protocol.map lacks it.
func (t *translator) requirePlaintext(e endpoint, unmapped string) {
	protocols := map[string]variable{}
	t.env.take(protocolMap)
	for _, v := range t.env.spellings(protocolMap) {
		for _, item := range v.items(",") {
			if name, protocol, _ := strings.Cut(strings.ToUpper(item), ":"); strings.TrimSpace(name) == e.name {
				protocols[strings.TrimSpace(protocol)] = v
			}
		}
	}
	if len(protocols) == 0 {
		protocols[unmapped] = e.from
	}
	for protocol, from := range protocols {
		switch protocol {
		case server.Plaintext:
		case "SSL":
			t.refuse(from, "the listener %s %s", e.name, asksForTLS)
		case "SASL_PLAINTEXT", "SASL_SSL":
			t.refuse(from, "the listener %s %s", e.name, asksForSASL)
		default:
			t.refuse(from, "the listener %s has no known protocol; give it one in KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", e.name)
		}
	}
}

// listeners translates Kafka's listeners to the gateway's. The listener on port 9092, or else the first one, becomes
// the gateway's default listener.
func (t *translator) listeners() {
	// A setting can have two variables, with and without CFG_, and only one of them is used. Check the listeners of
	// both, so that TLS or SASL is refused even in the variable that is overridden.
	for _, v := range slices.Concat(t.env.spellings("listeners"), t.env.spellings("advertised.listeners")) {
		t.endpoints(v)
	}
	advertised := t.endpoints(t.env.take("advertised.listeners"))
	bound := t.boundEndpoints(advertised)
	for _, e := range advertised {
		if !slices.ContainsFunc(bound, e.sameName) {
			t.refuse(e.from, "the listener %s is missing from KAFKA_LISTENERS", e.name)
		}
	}
	main := max(slices.IndexFunc(bound, func(e endpoint) bool { return e.port == defaultPort }), 0)
	for i, e := range bound {
		section := ""
		if i != main {
			section = "listeners." + sectionName(e.name) + "."
		}
		public := t.publicEndpoint(e, advertised)
		t.set(section+"listen", net.JoinHostPort(cmp.Or(e.host, "0.0.0.0"), e.port), e.from)
		t.set(section+"advertise", net.JoinHostPort(cmp.Or(public.host, t.host.Name), public.port), public.from)
	}
}

// boundEndpoints returns the addresses to listen on. If KAFKA_LISTENERS is not set, it does what Kafka's images do:
// Confluent's and Apache's listen on the advertised ports, whereas Bitnami's stays on its default port.
func (t *translator) boundEndpoints(advertised []endpoint) (bound []endpoint) {
	if v := t.env.take("listeners"); v.isSet() {
		bound = t.endpoints(v)
		if len(bound) == 0 {
			t.refuse(v, "there is no listener for clients")
		}
		return bound
	}
	if len(advertised) == 0 || t.env.bitnami && len(advertised) == 1 && advertised[0].name == server.Plaintext {
		t.requirePlaintext(endpoint{name: server.Plaintext}, server.Plaintext)
		host, port := t.env.take("host.name"), t.env.take("port")
		return []endpoint{{name: server.Plaintext, host: host.value, port: cmp.Or(port.value, defaultPort), from: cmp.Or(host, port)}}
	}
	for _, e := range advertised {
		e.host = ""
		bound = append(bound, e)
	}
	return bound
}

// publicEndpoint returns what a listener advertises. An empty host stands for the container's name.
func (t *translator) publicEndpoint(e endpoint, advertised []endpoint) endpoint {
	if i := slices.IndexFunc(advertised, e.sameName); i >= 0 {
		return advertised[i]
	}
	if network.Wildcard(e.host) {
		e.host = ""
		if !e.from.isSet() && !t.env.bitnami {
			e.host = "localhost" // as in Apache's image
		}
	}
	host, port := t.env.take("advertised.host.name"), t.env.take("advertised.port")
	return endpoint{host: cmp.Or(host.value, e.host), port: cmp.Or(port.value, e.port), from: cmp.Or(host, port, e.from)}
}

// sectionName returns a listener's name in the gateway's configuration.
func sectionName(name string) string {
	name = strings.ToLower(name)
	if name == server.DefaultListener || name[0] < 'a' {
		return "kafka_" + name
	}
	return name
}
