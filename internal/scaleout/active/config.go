// Package active runs a gateway as one of several active ones. It opens the listener for other
// gateways, announces the gateway once it accepts clients, hands its partitions over before it
// stops, and forwards admin requests to the controller.
package active

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// Config is the section "scale_out".
type Config struct {
	// Enabled makes this one of several active gateways that share the partitions of the
	// same Iggy streams (default false). Each needs its own node_id and advertised address.
	Enabled bool `config:"enabled"`
	// SecretFile is the file with the secret by which the gateways authenticate each other
	// (default "": none). It must be the same on all of them, and have at least 32 bytes.
	SecretFile string `config:"secret_file,path"`
	// SecondSecretFile is the file with a secret that is accepted too, while a rolling restart
	// replaces it with that of scale_out.secret_file (default "": none).
	SecondSecretFile string `config:"second_secret_file,path"`
	// Listen is the address to listen on for other gateways, as host:port (default "": the
	// host of the first Kafka listener, and a free port). Its connections always use TLS.
	Listen string `config:"listen"`
	// Advertise is the address that other gateways connect to, as host or host:port
	// (default "": the address that is bound, or, if that is a wildcard address, its port and
	// the advertised host of the first Kafka listener).
	Advertise string `config:"advertise"`
}

// ErrBackend means that the mode is enabled with a backend that gateways cannot share.
var ErrBackend = errors.New("scale_out.enabled: several active gateways need the Iggy backend; set storage.backend to iggy")

// Validate reports every value that cannot work, one line each.
func (c Config) Validate() error {
	if !c.Enabled {
		return nil
	}
	_, _, err := c.secrets()
	return errors.Join(err, c.checkListen(), c.checkAdvertise())
}

func (c Config) checkListen() error {
	if c.Listen == "" {
		return nil
	}
	if _, _, err := parse.Address(c.Listen); err != nil {
		return fmt.Errorf("scale_out.listen: %w", err)
	}
	if _, port := split(c.Listen); port == "" {
		return fmt.Errorf("scale_out.listen: %q is not host:port; port 0 picks a free port", c.Listen)
	}
	return nil
}

func (c Config) checkAdvertise() error {
	if c.Advertise == "" {
		return nil
	}
	if _, _, err := parse.Address(c.Advertise); err != nil {
		return fmt.Errorf("scale_out.advertise: %w", err)
	}
	host, port := split(c.Advertise)
	portIsZero := port != "" && strings.Trim(port, "0") == ""
	if network.Wildcard(host) || portIsZero {
		return fmt.Errorf("scale_out.advertise: %q is not an address that other gateways can connect to", c.Advertise)
	}
	return nil
}

// listenAddress returns the address to bind, given the first Kafka listener.
func (c Config) listenAddress(kafka server.ListenerConfig) string {
	host, _ := split(kafka.Listen)
	return cmp.Or(c.Listen, net.JoinHostPort(host, "0"))
}

// advertisedAddress returns the address for other gateways, given the first Kafka listener.
func (c Config) advertisedAddress(kafka server.ListenerConfig, bound *net.TCPAddr) string {
	host, port := split(c.Advertise)
	switch {
	case host != "":
	case bound.IP.IsUnspecified():
		host, _ = split(cmp.Or(kafka.Advertise, kafka.Listen))
	default:
		host = bound.IP.String()
	}
	return net.JoinHostPort(host, cmp.Or(port, strconv.Itoa(bound.Port)))
}

// split reads host or host:port.
func split(address string) (host, port string) {
	if host, port, err := net.SplitHostPort(address); err == nil {
		return host, port
	}
	return strings.Trim(address, "[]"), ""
}
