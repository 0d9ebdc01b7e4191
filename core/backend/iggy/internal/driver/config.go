package driver

import (
	"errors"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// MaxName is the maximum length of a name, a password or a token, in bytes.
const MaxName = 255

// Config says how to reach an Iggy server. It has those keys of the section "iggy" that
// are about connections.
type Config struct {
	// Address is the host:port of the Iggy server's TCP listener (default
	// 127.0.0.1:8090). For an Iggy cluster, list several nodes, separated by commas.
	// The gateway discovers the others.
	Address string `config:"address"`
	// Username is the Iggy user that the gateway authenticates as (default iggy, the
	// root user of a new Iggy server).
	Username string `config:"username"`
	// Password is the password for iggy.username (default iggy). It is never logged or
	// displayed.
	Password string `config:"password"`
	// Token is a personal access token to use instead of the username and password
	// (default "": none). It is never logged or displayed.
	Token string `config:"token"`
	TLS   TLS    `config:"tls"`
	// Connections are the connections to the server, by what they carry.
	Connections Connections `config:"connections"`
	// RequestTimeout is how long the Iggy server may take to respond to one request
	// before the connection is closed (default 5s). It starts again whenever 128 KiB of the
	// request or its response have moved. While the server responds on other connections, it
	// grows by 4s per MiB sent, which buffers may still hold. It also grows by 40ms for each
	// partition that the request, or a concurrent request, creates or deletes.
	RequestTimeout time.Duration `config:"request_timeout"`
	// ConnectTimeout is the timeout for connecting and authenticating to the Iggy
	// server (default 5s). After a slow login with a password, the next one gets twice
	// as long as that took, up to 30s.
	ConnectTimeout time.Duration `config:"connect_timeout"`
	// MaxBackoff is the maximum delay between connection attempts (default 1s).
	MaxBackoff time.Duration `config:"max_backoff"`
	// MaxReplyBytes is the maximum size of a response from the Iggy server (default
	// 128MiB). It must be large enough for the largest message that Iggy can store.
	MaxReplyBytes int64 `config:"max_reply_bytes"`
}

// TLS is the section "iggy.tls".
type TLS struct {
	// Enabled encrypts connections to the Iggy server with TLS (default false:
	// plaintext, suitable for loopback or a private network).
	Enabled bool `config:"enabled"`
	// CAFile is a PEM file with the CA certificates used to verify the Iggy server's
	// certificate (default "": the operating system's CAs).
	CAFile string `config:"ca_file,path"`
	// ServerName is the host name that the Iggy server's certificate must match
	// (default "": the host in iggy.address).
	ServerName string `config:"server_name"`
}

// Connections is the section "iggy.connections". Each connection has one
// request in flight.
type Connections struct {
	// Send is the maximum number of connections used to write records (default 16). Four
	// are always open, and the others are opened when requests have to wait.
	Send int `config:"send"`
	// Poll is the maximum number of connections used to read records (default 16). Four
	// are always open, and the others are opened when requests have to wait.
	Poll int `config:"poll"`
	// Admin is the number of connections used for topic management and all other
	// requests (default 2). Commits use a separate connection.
	Admin int `config:"admin"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		Address: "127.0.0.1:8090", Username: "iggy", Password: "iggy",
		Connections:    Connections{Send: 16, Poll: 16, Admin: 2},
		RequestTimeout: 5 * time.Second, ConnectTimeout: 5 * time.Second, MaxBackoff: time.Second,
		MaxReplyBytes: 128 << 20,
	}
}

// leastReply is the lowest valid MaxReplyBytes. It fits the largest message that Iggy
// stores, with its headers.
const leastReply = 65 << 20

// Validate returns all errors in the configuration, each with the key's full name.
func (c Config) Validate() error {
	var faults []error
	demand := func(ok bool, fault string) {
		if !ok {
			faults = append(faults, errors.New(fault))
		}
	}
	demand(c.validAddresses(), "iggy.address: must be host:port, with a port from 1 to 65535")
	if c.Token == "" {
		demand(c.Username != "" && len(c.Username) <= MaxName, "iggy.username: must have 1 to 255 bytes")
		demand(c.Password != "" && len(c.Password) <= MaxName, "iggy.password: must have 1 to 255 bytes")
	}
	demand(len(c.Token) <= MaxName, "iggy.token: must have at most 255 bytes")
	demand(c.Connections.Send >= 1 && c.Connections.Send <= maxConnections, "iggy.connections.send: must be from 1 to 1000")
	demand(c.Connections.Poll >= 1 && c.Connections.Poll <= maxConnections, "iggy.connections.poll: must be from 1 to 1000")
	demand(c.Connections.Admin >= 1 && c.Connections.Admin <= maxConnections, "iggy.connections.admin: must be from 1 to 1000")
	demand(c.RequestTimeout > 0, "iggy.request_timeout: must be above 0")
	demand(c.ConnectTimeout > 0, "iggy.connect_timeout: must be above 0")
	demand(c.MaxBackoff > 0, "iggy.max_backoff: must be above 0")
	demand(c.MaxReplyBytes >= leastReply && c.MaxReplyBytes <= math.MaxUint32,
		"iggy.max_reply_bytes: must be between 65MiB and 4GiB")
	demand(c.TLS.Enabled || c.TLS.CAFile == "", "iggy.tls.ca_file: is of no use unless iggy.tls.enabled is true")
	demand(c.TLS.Enabled || c.TLS.ServerName == "", "iggy.tls.server_name: is of no use unless iggy.tls.enabled is true")
	return errors.Join(faults...)
}

// maxConnections limits the connections of each kind. Each has one request in flight, and
// a server gains nothing from nearly that many concurrent requests.
const maxConnections = 1000

// Addresses returns the distinct entries of Address. Iggy 0.8 has no clusters, so it
// needs exactly one.
func (c Config) Addresses() []string {
	var addresses []string
	for entry := range strings.SplitSeq(c.Address, ",") {
		if entry = strings.TrimSpace(entry); entry != "" && !slices.Contains(addresses, entry) {
			addresses = append(addresses, entry)
		}
	}
	return addresses
}

// validAddresses reports whether Address has entries, and each is host:port.
func (c Config) validAddresses() bool {
	addresses := c.Addresses()
	return len(addresses) > 0 && !slices.ContainsFunc(addresses, func(address string) bool {
		host, port, err := net.SplitHostPort(address)
		number, notNumber := strconv.ParseUint(port, 10, 16)
		return err != nil || host == "" || notNumber != nil || number == 0
	})
}
