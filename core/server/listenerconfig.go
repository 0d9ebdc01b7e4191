package server

import (
	"maps"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"

	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/proxyheader"
)

// DefaultListener is the name of the listener defined by the top-level keys
// listen, advertise, protocol and mechanisms.
const DefaultListener = "default"

// ListenerConfig is one listener, a section of "listeners" named after it.
type ListenerConfig struct {
	// Listen is the address to listen on, as host:port (default "": none; every
	// listener must set it). Port 0 picks a free port.
	Listen string `config:"listen"`
	// Advertise is the address that this listener's clients are told to connect to, as
	// host, host:port, from:connection or from:http (default "": the address that the
	// listener is bound to).
	Advertise string `config:"advertise"`
	// Protocol is the security protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	// (default PLAINTEXT).
	Protocol string `config:"protocol"`
	// Mechanisms lists the SASL mechanisms that this listener offers, a subset of
	// sasl.mechanisms (default "": all of them).
	Mechanisms []string `config:"mechanisms"`
	// Certificate is the PEM file with this listener's certificate chain (default "":
	// use tls.certificate).
	Certificate string `config:"certificate,path"`
	// Key is the PEM file with this listener's private key (default "": use tls.key
	// or, if the listener has its own certificate, the key in that file).
	Key string `config:"key,path"`
	// ClientCA is the PEM file with the CA certificates that this listener uses to
	// verify client certificates (default "": use tls.client_ca).
	ClientCA string `config:"client_ca,path"`
	// ClientAuth controls whether this listener asks for a client certificate: none,
	// requested or required (default "": use tls.client_auth).
	ClientAuth string `config:"client_auth"`
	// MaxConnections is the maximum number of open connections on this listener
	// (default 0: only the top-level max_connections applies).
	MaxConnections int `config:"max_connections,zero"`
	// ConnectionRate is the maximum number of connections accepted per second on this
	// listener, with an equal burst size (default 0: unlimited). Further connections
	// wait.
	ConnectionRate float64 `config:"connection_rate"`
	// ProxyProtocol configures the PROXY protocol on this listener.
	ProxyProtocol ListenerProxyProtocolConfig `config:"proxy_protocol"`
}

// Default returns a listener's default settings.
func (ListenerConfig) Default() ListenerConfig { return ListenerConfig{Protocol: Plaintext} }

// NamedListener is a listener with its configured name.
type NamedListener struct {
	Name string
	// Section is the prefix of its keys: "listeners.external.", or "" for the
	// default listener.
	Section string
	ListenerConfig
}

// All returns the configured listeners: the default one, if any, and then those
// of the listeners section, sorted by name.
func (c Config) All() []NamedListener {
	var all []NamedListener
	if c.Listen != "" {
		all = append(all, NamedListener{DefaultListener, "", ListenerConfig{
			Listen: c.Listen, Advertise: c.Advertise, Protocol: c.Protocol, Mechanisms: c.Mechanisms,
		}})
	}
	for _, name := range slices.Sorted(maps.Keys(c.Listeners)) {
		all = append(all, NamedListener{name, "listeners." + name + ".", c.Listeners[name]})
	}
	for i := range all {
		if all[i].Protocol == "" {
			all[i].Protocol = Plaintext
		}
	}
	return all
}

// listenerNames matches names that also work in environment variables.
var listenerNames = regexp.MustCompile(`^[a-z][a-z0-9_-]*$`)

// checkListeners validates each listener and checks for conflicts.
func (c Config) checkListeners(fault func(format string, args ...any)) {
	all := c.All()
	if len(all) == 0 {
		fault(`listen: "" leaves no listener; set it to host:port, or add a section to listeners`)
	}
	for i, l := range all {
		l.check(fault)
		if l.Section != "" && l.Name == DefaultListener && c.Listen != "" {
			fault(`%slisten: the top-level listen setting already defines the listener "default"; rename this listener, or set listen to ""`, l.Section)
		}
		secured := slices.IndexFunc(all, func(other NamedListener) bool { return other.Protocol != Plaintext })
		if l.Advertise == AdvertiseFromHTTP && secured >= 0 {
			fault("%sadvertise: %s lets anyone redirect the clients, so it needs PLAINTEXT on every listener, but %sprotocol is %s; set it to host:port",
				l.Section, l.Advertise, all[secured].Section, all[secured].Protocol)
		}
		for _, before := range all[:i] {
			if AddressesConflict(before.Listen, l.Listen) {
				fault("%slisten: %q uses the same port as %slisten, %q; each listener needs its own port", l.Section, l.Listen, before.Section, before.Listen)
			}
		}
	}
}

// check validates one listener.
func (l NamedListener) check(fault func(format string, args ...any)) {
	if !listenerNames.MatchString(l.Name) {
		fault("%slisten: %q is not a valid listener name; use lower-case letters, digits, - and _, starting with a letter", l.Section, l.Name)
	}
	host, _, err := splitAddress(l.Listen, 0)
	switch {
	case l.Listen == "":
		fault("%slisten: is missing; set the address to listen on, host:port", l.Section)
	case err != nil:
		fault("%slisten: %w", l.Section, err)
	}
	if l.Advertise == "" {
		if err == nil && network.Wildcard(host) {
			fault("%slisten: wildcard address %q cannot be advertised to clients; set %sadvertise to the host:port they connect to",
				l.Section, l.Listen, l.Section)
		}
	} else if _, _, err := parseAdvertise(l.Advertise); err != nil && !l.AdvertisesDynamically() {
		fault("%sadvertise: %w", l.Section, err)
	}
	if l.MaxConnections < 0 {
		fault("%smax_connections: %d is negative", l.Section, l.MaxConnections)
	}
	checkRate(fault, l.Section+"connection_rate", l.ConnectionRate)
	if _, err := proxyheader.ParseNetworks(l.ProxyProtocol.Trusted); err != nil {
		fault("%sproxy_protocol.trusted: %w", l.Section, err)
	}
}

func checkRate(fault func(format string, args ...any), key string, rate float64) {
	if !(rate >= 0) || math.IsInf(rate, 0) {
		fault("%s: %v is not a valid number of connections per second", key, rate)
	}
}

// AddressesConflict reports whether two listen addresses conflict. Port 0 never
// conflicts. Host names are compared without being resolved.
func AddressesConflict(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil {
		return false
	}
	numberA, _ := strconv.Atoi(portA)
	numberB, _ := strconv.Atoi(portB)
	return numberA != 0 && numberA == numberB && (hostA == hostB || network.Wildcard(hostA) || network.Wildcard(hostB))
}
