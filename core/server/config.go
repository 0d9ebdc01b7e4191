package server

import (
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/parse"
	"github.com/iggykafka/gateway/internal/util/proxyheader"
)

// Config holds the top-level configuration keys for connections and requests.
// The limits protect against hostile clients, so zero is invalid rather than
// unlimited, unless a field says otherwise.
type Config struct {
	// Listen is the address to listen on, as host:port (default 127.0.0.1:9092). Port
	// 0 picks a free port. The keys listen, advertise, protocol and mechanisms define
	// the listener named "default". Set listen to "" to use only the listeners in the
	// listeners section. The default address and localhost also accept on [::1],
	// except with an authorizer, a trusted proxy or iggy.standby.
	Listen string `config:"listen"`
	// Advertise is the address that clients are told to connect to, as host or
	// host:port (default "": the address that the listener is bound to). It is
	// required when listen is a wildcard address such as 0.0.0.0:9092. With
	// from:connection, each client gets the local address of its own connection. With
	// from:http, clients wait for the first HTTP request GET /advertise to this listener, and
	// get its Host header; that needs a single gateway without TLS, SASL or an authorizer.
	Advertise string `config:"advertise"`
	// Protocol is the security protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	// (default PLAINTEXT).
	Protocol string `config:"protocol"`
	// Mechanisms lists the SASL mechanisms that this listener offers, a subset of
	// sasl.mechanisms (default "": all of them).
	Mechanisms []string `config:"mechanisms"`
	// MaxFrameSize is the maximum size of a request or response (default 100MiB). A
	// client that sends a larger request is disconnected. A Fetch response may have
	// one batch of up to this size in addition.
	MaxFrameSize int `config:"max_frame_size"`
	// MaxConnections is the maximum number of open connections across all listeners
	// (default 10000). At the limit, a new connection replaces one that has not sent a
	// request or authenticated yet, if that one is 5s old or its address has many such
	// connections. Otherwise the new connection is closed immediately. The maximum is
	// lowered if the limit on open files (ulimit -n) is too low.
	MaxConnections int `config:"max_connections"`
	// MaxConnectionsPerAddress is the maximum number of open connections from one IP
	// address (default 0: unlimited). An IPv6 /64 network counts as one address.
	// At the limit, a new connection replaces one that has sent nothing for
	// first_request_timeout. Otherwise it is closed immediately.
	MaxConnectionsPerAddress int `config:"max_connections_per_address,zero"`
	// ConnectionRate is the maximum number of connections accepted per second across
	// all listeners, with an equal burst size (default 0: unlimited). Further
	// connections wait. To limit the rate per IP address, use
	// quotas.connection_creation_rate.
	ConnectionRate float64 `config:"connection_rate"`
	// FirstRequestTimeout is how long a new connection has for any TLS handshake and
	// SASL authentication before it is closed (default 30s). It also limits the wait
	// for the first byte from a trusted proxy, or on a listener that advertises
	// from:http. Without SASL, a connection may then be silent for idle_timeout. Its
	// first request gets this timeout anew, counted from its first byte and extended
	// while it keeps arriving at 8 KiB/s or more.
	FirstRequestTimeout time.Duration `config:"first_request_timeout"`
	// IdleTimeout is how long a connection may be idle, with no request in flight or
	// arriving, before it is closed (default 10m).
	IdleTimeout time.Duration `config:"idle_timeout"`
	// ReadTimeout is how long a request may take to arrive, counted from its first
	// byte, before the connection is closed (default 15s). The timeout grows by 1s per
	// MiB of request size, and is extended while the request keeps arriving at 8 KiB/s
	// or more.
	ReadTimeout time.Duration `config:"read_timeout"`
	// WriteTimeout is how long a client may take to read a response before the
	// connection is closed (default 10s). The timeout grows by 1s per MiB of response
	// size, and is extended while the client keeps reading at 8 KiB/s or more.
	WriteTimeout time.Duration `config:"write_timeout"`
	// ShutdownDrain is how long in-flight requests may continue during shutdown
	// (default 25s; 0: cancel them immediately).
	ShutdownDrain time.Duration `config:"shutdown_drain,zero"`
	// MemoryBudget is the memory available to all in-flight requests together, for
	// large frames, decoded request bodies and the estimated size of responses
	// (default 512MiB). That value is lowered to half of a cgroup memory limit if
	// that is less. On a machine with under 2.25 GiB, three quarters of its memory
	// count as such a limit. The first 64 KiB of each request are not counted. Up to one
	// eighth of the budget is reserved for reading pipelined requests ahead, as long
	// as the rest still fits the largest request and the largest response. Fetch
	// responses use at most half of the rest, and get smaller when memory is scarce.
	MemoryBudget int64 `config:"memory_budget"`
	// BudgetWait is how long a request waits for memory when memory_budget is
	// exhausted, before its connection is closed (default 5s; 0: do not wait). A Fetch
	// that waits this long for other Fetch responses returns no records instead. A
	// Produce request that has not been read yet waits for read_timeout longer.
	BudgetWait time.Duration `config:"budget_wait,zero"`
	// RequestMemory is the maximum size of one request body after decoding (default
	// 64MiB). A larger request is treated as malformed.
	RequestMemory int64 `config:"request_memory"`
	// ProxyProtocol configures the PROXY protocol.
	ProxyProtocol ProxyProtocolConfig `config:"proxy_protocol"`
	// Listeners holds additional listeners by name.
	Listeners map[string]ListenerConfig `config:"listeners"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		Listen:              "127.0.0.1:9092",
		Protocol:            Plaintext,
		MaxFrameSize:        100 << 20,
		MaxConnections:      10_000,
		FirstRequestTimeout: 30 * time.Second,
		IdleTimeout:         10 * time.Minute,
		ReadTimeout:         15 * time.Second,
		WriteTimeout:        10 * time.Second,
		ShutdownDrain:       25 * time.Second,
		MemoryBudget:        512 << 20,
		BudgetWait:          5 * time.Second,
		RequestMemory:       64 << 20,
	}
}

// minFrameSize is the minimum max_frame_size. It fits the responses that every
// client needs to start.
const minFrameSize = 1 << 10

// Validate joins all configuration errors, each prefixed with its key. It
// returns nil if there are none.
func (c Config) Validate() error {
	var errs []error
	fault := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	c.checkListeners(fault)
	if _, err := proxyheader.ParseNetworks(c.ProxyProtocol.Trusted); err != nil {
		fault("proxy_protocol.trusted: %w", err)
	}
	if c.MaxFrameSize < minFrameSize || int64(c.MaxFrameSize) > math.MaxInt32 {
		fault("max_frame_size: %d is outside %d to %d bytes", c.MaxFrameSize, minFrameSize, math.MaxInt32)
	}
	if c.MaxConnections < 1 {
		fault("max_connections: %d is not positive", c.MaxConnections)
	}
	if c.MaxConnectionsPerAddress < 0 {
		fault("max_connections_per_address: %d is negative", c.MaxConnectionsPerAddress)
	}
	checkRate(fault, "connection_rate", c.ConnectionRate)
	for _, d := range []struct {
		key   string
		value time.Duration
	}{
		{"first_request_timeout", c.FirstRequestTimeout}, {"idle_timeout", c.IdleTimeout},
		{"read_timeout", c.ReadTimeout}, {"write_timeout", c.WriteTimeout},
	} {
		if d.value <= 0 {
			fault("%s: %v is not positive", d.key, d.value)
		}
	}
	if c.ShutdownDrain < 0 {
		fault("shutdown_drain: %v is negative", c.ShutdownDrain)
	}
	if c.BudgetWait < 0 {
		fault("budget_wait: %v is negative", c.BudgetWait)
	}
	if c.RequestMemory < 1 {
		fault("request_memory: %d is not positive", c.RequestMemory)
	}
	if least := int64(c.MaxFrameSize) + c.RequestMemory; c.MemoryBudget < least {
		fault("memory_budget: %d is below max_frame_size + request_memory (%d), so a request of the maximum size could never be served",
			c.MemoryBudget, least)
	}
	return errors.Join(errs...)
}

// maxHostName is the maximum length of a DNS name, in bytes.
const maxHostName = 253

// splitAddress parses host:port with a port of at least min.
func splitAddress(s string, min int) (host string, port int, err error) {
	host, p, err := net.SplitHostPort(s)
	if err != nil {
		return "", 0, fmt.Errorf("%q is not host:port", s)
	}
	port, err = strconv.Atoi(p)
	if err != nil || port < min || port > math.MaxUint16 {
		return "", 0, fmt.Errorf("%q: the port is not a number from %d to %d", s, min, math.MaxUint16)
	}
	return host, port, nil
}

// parseAdvertise parses host or host:port; the port is 0 when there is none.
func parseAdvertise(s string) (host string, port int, err error) {
	if err := parse.CheckAddressCharacters(s); err != nil {
		return "", 0, err
	}
	host = s
	if _, _, err := net.SplitHostPort(s); err == nil {
		if host, port, err = splitAddress(s, 1); err != nil {
			return "", 0, err
		}
	} else if len(s) > 2 && s[0] == '[' && s[len(s)-1] == ']' {
		host = s[1 : len(s)-1]
	}
	if network.Wildcard(host) {
		return "", 0, fmt.Errorf("%q is not an address that clients can connect to", s)
	}
	address, _, _ := strings.Cut(host, "%") // without the zone of an IPv6 address
	invalidIPv6 := strings.Contains(host, ":") && net.ParseIP(address) == nil
	if strings.ContainsAny(host, "/[]") || len(host) > maxHostName || invalidIPv6 {
		return "", 0, fmt.Errorf("%q is not a host or host:port", s)
	}
	return host, port, nil
}
