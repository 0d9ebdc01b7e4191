package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/iggykafka/gateway/app/internal/container"
	"github.com/iggykafka/gateway/app/internal/keystore"
	"github.com/iggykafka/gateway/app/internal/slowlink"
	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/protocol/certname"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// Connection holds the TLS settings and credentials for a cluster. The zero value is an
// unauthenticated plaintext connection. Secrets are read from files, because every user of a
// machine can see a command line.
type Connection struct {
	// TLS enables encryption. CA is a PEM or JKS file with the CA certificates to trust instead of
	// the system's. Certificate and Key are the PEM files of a client certificate.
	TLS                  bool
	CA, Certificate, Key string
	// User is the SASL user, whose password is in PasswordFile. Mechanism is PLAIN, SCRAM-SHA-256 or
	// SCRAM-SHA-512 (default).
	User, PasswordFile, Mechanism string
	// TokenFile holds an OAUTHBEARER token. It is read again for each authentication.
	TokenFile string
	// CommandConfig is a client properties file, as used by Kafka's tools. The other fields override
	// it.
	CommandConfig string
}

// AddFlags adds the flags of a connection to a command.
func (c *Connection) AddFlags(set *pflag.FlagSet) {
	set.BoolVar(&c.TLS, "tls", false, "connect with TLS (implied by --ca and --cert)")
	set.StringVar(&c.CA, "ca", "", "PEM or JKS `file` with the CA certificates to trust instead of the system's")
	set.StringVar(&c.Certificate, "cert", "", "PEM `file` with the client certificate")
	set.StringVar(&c.Key, "key", "", "PEM `file` with the client's private key, if it is not in the --cert file")
	set.StringVar(&c.User, "user", "", "SASL user `name`; requires --password-file")
	set.StringVar(&c.PasswordFile, "password-file", "", "`file` that contains only the password")
	set.StringVar(&c.TokenFile, "token-file", "", "`file` that contains an OAUTHBEARER token")
	set.StringVar(&c.Mechanism, "mechanism", "", "SASL mechanism: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512 (default)")
	set.StringVar(&c.CommandConfig, "command-config", "", "client properties `file`, as used by Kafka's tools; flags override it")
}

// Given reports whether any field is set.
func (c Connection) Given() bool { return c != Connection{} }

// The supported SASL mechanisms. All but OAUTHBEARER use a password.
const (
	mechanismPlain  = "PLAIN"
	mechanismSHA256 = "SCRAM-SHA-256"
	mechanismSHA512 = "SCRAM-SHA-512"
	mechanismOAuth  = "OAUTHBEARER"
)

// connectionAttempt is one attempt to connect to a cluster. It records what is needed to explain a
// failure.
type connectionAttempt struct {
	Connection
	connectionSettings
	network  network.Network // nil, except in a simulation
	usedTLS  atomic.Bool     // a server responded with a TLS handshake, even if the connection failed later
	shortcut shortcut
}

// newAttempt reads the connection's files and prepares an attempt. It returns the same errors as
// [Connection.Settle].
func (c Connection) newAttempt(ctx context.Context) (*connectionAttempt, error) {
	s, err := c.resolve()
	if err != nil {
		return nil, err
	}
	a := &connectionAttempt{Connection: c, connectionSettings: s, network: network.From(ctx)}
	a.shortcut.local = container.LocalGateway(ctx)
	if s.tls == nil {
		return a, nil
	}
	verify := s.tls.VerifyConnection
	s.tls.VerifyConnection = func(state tls.ConnectionState) error {
		a.usedTLS.Store(true)
		if verify == nil {
			return nil
		}
		return verify(state)
	}
	return a, nil
}

// options returns the franz-go options for TLS and SASL. wrapConn, if not nil, wraps each connection
// above TLS, so it sees unencrypted bytes.
func (a *connectionAttempt) options(wrapConn func(net.Conn) net.Conn) (opts []kgo.Opt) {
	opts = append(opts, kgo.Dialer(func(ctx context.Context, protocol, address string) (net.Conn, error) {
		conn, err := a.dial(ctx, protocol, address)
		if err != nil || wrapConn == nil {
			return conn, err
		}
		return wrapConn(conn), nil
	}))
	if a.connectionSettings.login != nil {
		opts = append(opts, kgo.SASL(a.connectionSettings.login))
	}
	return opts
}

func (a *connectionAttempt) dial(ctx context.Context, protocol, address string) (net.Conn, error) {
	conn, err := network.RedialIfRefused(a.dialOnce)(ctx, protocol, a.shortcut.resolve(address))
	if err != nil {
		return nil, err
	}
	return slowlink.Wrap(conn), nil
}

func (a *connectionAttempt) dialOnce(ctx context.Context, protocol, address string) (net.Conn, error) {
	tcp := &net.Dialer{Timeout: dialTimeout}
	if a.tls == nil {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return network.Dial(ctx, a.network, tcp, address)
	}
	return (&tls.Dialer{NetDialer: tcp, Config: a.tls}).DialContext(ctx, protocol, address)
}

// Settle resolves the connection's settings: it reads their files, and returns the TLS configuration
// and the SASL mechanism. Each is nil if it is not used. Errors are of type UsageError, name the
// flag or property, and contain no secret.
func (c Connection) Settle() (*tls.Config, sasl.Mechanism, error) {
	s, err := c.resolve()
	return s.tls, s.login, err
}

// Brokers returns the bootstrap.servers of CommandConfig, or nil. Its errors are those of Settle.
func (c Connection) Brokers() ([]string, error) {
	s, err := c.resolve()
	return s.properties.brokers(), err
}

// connectionSettings is the result of applying the flags on top of the --command-config file.
type connectionSettings struct {
	properties clientProperties // nil without --command-config

	tls   *tls.Config    // nil for plaintext
	login sasl.Mechanism // the SASL mechanism; nil without SASL
	user  string         // the SASL user, or "" if only the server can determine it
	// loginHint names a likely mistake in the credentials and its remedy, for use if authentication
	// fails. It may be empty.
	loginHint string
}

// resolve combines the flags with the --command-config file, if there is one. Properties that a flag
// overrides are not checked, so they may be incomplete or name missing files.
func (c Connection) resolve() (s connectionSettings, err error) {
	var file propertiesFile
	if c.CommandConfig != "" {
		if file, err = readProperties(c.CommandConfig); err != nil {
			return connectionSettings{}, UsageError{c.propertiesError(err)}
		}
	}
	s.properties = file.properties
	if file.usesTLS {
		if c.Key != "" && c.Certificate == "" && file.properties.hasCertificate() {
			file.properties.replaceKey(c.Key)
			c.Key = ""
		}
		s.tls, err = file.properties.without(c.overriddenTLS()).tls()
		if err != nil {
			return connectionSettings{}, UsageError{c.propertiesError(err)}
		}
	}
	if err := errors.Join(c.applyTLSFlags(&s), c.applySASL(&s, file.login)); err != nil {
		return connectionSettings{}, UsageError{err}
	}
	return s, nil
}

// propertiesError adds the name of the --command-config file to an error in it.
func (c Connection) propertiesError(err error) error {
	return fmt.Errorf("--command-config %s: %w", c.CommandConfig, err)
}

// overriddenTLS returns the properties that the TLS flags replace.
func (c Connection) overriddenTLS() (names []string) {
	if c.CA != "" {
		names = append(names, "ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem")
	}
	if c.Certificate != "" {
		names = append(names, "ssl.keystore.location", "ssl.keystore.certificate.chain", "ssl.certificate.location", "ssl.certificate.pem")
	}
	return names
}

// describeUser describes the client's identity for error messages. The principal may differ,
// because the server derives it from a certificate or token by its own rules.
func (c Connection) describeUser() string {
	s, err := c.resolve()
	switch {
	case err != nil: // the files have changed since the client connected
		return "an unknown user"
	case s.user != "":
		return fmt.Sprintf("user %s, authenticated with %s", s.user, s.login.Name())
	case s.login != nil:
		return "the user of the token in " + c.TokenFile
	case s.tls != nil && len(s.tls.Certificates) > 0 && s.tls.Certificates[0].Leaf != nil:
		name, err := certname.Of(s.tls.Certificates[0].Leaf.RawSubject)
		if err != nil {
			name = err.Error() // no server will accept this certificate
		}
		return "the owner of the certificate " + name + ", if the listener asks for one"
	}
	return "an unauthenticated user"
}

// applyTLSFlags sets s.tls from the TLS flags, which override the properties.
func (c Connection) applyTLSFlags(s *connectionSettings) error {
	if !c.TLS && c.CA == "" && c.Certificate == "" && c.Key == "" {
		return nil
	}
	if s.tls == nil {
		s.tls = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if c.CA != "" {
		pem, err := readFile(c.CA)
		if err != nil {
			return fmt.Errorf("--ca: %w", err)
		}
		if s.tls.RootCAs, err = certPool(pem); err != nil {
			return fmt.Errorf("--ca %s %w", c.CA, err)
		}
	}
	switch {
	case c.Certificate != "":
		pair, err := loadKeyPair(c.Certificate, c.Key)
		switch {
		case errors.Is(err, errKeystore):
			return fmt.Errorf("--cert: %w", err)
		case err != nil && c.Key == "":
			return fmt.Errorf("--cert: %w; if its private key is in another file, pass that file with --key", err)
		case err != nil:
			return fmt.Errorf("--cert and --key: %w", err)
		}
		s.tls.Certificates = []tls.Certificate{pair}
	case c.Key != "":
		return errors.New("--key needs --cert")
	}
	return nil
}

// maxFileSize limits the files of a connection: certificates, keys, secrets and properties.
const maxFileSize = 1 << 20

// readFile reads one of a connection's files, up to maxFileSize. The file may be a pipe.
func readFile(name string) ([]byte, error) {
	path, err := config.ExpandPath(name, os.Environ())
	if err != nil {
		return nil, err
	}
	content, err := rereadStream(path)
	if err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	return smallfile.Text(content), nil
}

var errKeystore = errors.New("is a keystore, not PEM; set ssl.keystore.location and ssl.keystore.password in --command-config")

// loadKeyPair reads a certificate and its key. Without a key file, both are in one file.
func loadKeyPair(certificateFile, keyFile string) (tls.Certificate, error) {
	certificate, err := readFile(certificateFile)
	key := certificate
	if err == nil && keyFile != "" {
		key, err = readFile(keyFile)
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	if keystore.Is(certificate) {
		return tls.Certificate{}, fmt.Errorf("%s %w", certificateFile, errKeystore)
	}
	return smallfile.KeyPair(certificate, key)
}

// certPool returns the CA certificates in content, which is PEM or a Java truststore that needs no
// password.
func certPool(content []byte) (*x509.CertPool, error) {
	if keystore.Is(content) {
		p, err := keystore.Trusted(content, "")
		if errors.Is(err, keystore.ErrPassword) {
			err = errors.New("needs a password; set ssl.truststore.location and ssl.truststore.password in --command-config")
		}
		return p, err
	}
	p, err := smallfile.CertPool(content)
	if err != nil {
		return nil, errors.New(notPEM(content))
	}
	return p, nil
}
