package ssl

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/server"
)

// Config is the section "tls".
type Config struct {
	// Certificate is the PEM file with the certificate chain for SSL and SASL_SSL
	// listeners (default "": none). Put the listener's certificate first, followed by
	// any intermediate certificates up to a CA that clients trust. This file and the
	// other TLS files are reloaded when they change.
	Certificate string `config:"certificate,path"`
	// Key is the PEM file with the certificate's unencrypted private key (default "":
	// the key is in the certificate file).
	Key string `config:"key,path"`
	// ClientCA is the PEM file with the CA certificates used to verify client
	// certificates (default "": none).
	ClientCA string `config:"client_ca,path"`
	// ClientAuth controls whether clients are asked for a certificate: none, requested
	// or required (default none). A certificate that a client presents must always be
	// valid.
	ClientAuth string `config:"client_auth"`
	// MinVersion is the minimum TLS version: TLSv1.2 or TLSv1.3 (default TLSv1.2).
	MinVersion string `config:"min_version"`
	// PrincipalMappingRules maps the subject of a client certificate to a user name,
	// like Kafka's ssl.principal.mapping.rules (default DEFAULT: the full
	// distinguished name, such as CN=alice,OU=dev,O=acme). The value is a
	// comma-separated list of rules. Each is either DEFAULT or
	// RULE:pattern/replacement/ with an optional L (lowercase) or U (uppercase)
	// suffix.
	PrincipalMappingRules string `config:"principal_mapping_rules"`
	// ExpiryWarning is how long before the certificate, or a CA in tls.client_ca,
	// expires that the gateway starts logging a daily warning (default 336h; 0: never
	// warn).
	ExpiryWarning time.Duration `config:"expiry_warning,zero"`
}

// DefaultConfig returns the defaults, which include no certificate.
func DefaultConfig() Config {
	return Config{ClientAuth: "none", MinVersion: "TLSv1.2", PrincipalMappingRules: "DEFAULT", ExpiryWarning: 14 * 24 * time.Hour}
}

// clientAuths are the values of client_auth. A certificate that a client
// presents is always verified.
var clientAuths = map[string]tls.ClientAuthType{
	"none":      tls.NoClientCert,
	"requested": tls.VerifyClientCertIfGiven,
	"required":  tls.RequireAndVerifyClientCert,
}

// versions are the values of min_version.
var versions = map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}

// Validate reports every invalid value, one per line. It does not read the
// files; that happens when a listener needs them.
func (c Config) Validate() error {
	_, rulesErr := parseMapping(c.PrincipalMappingRules)
	if rulesErr != nil {
		rulesErr = fmt.Errorf("tls.principal_mapping_rules: %w", rulesErr)
	}
	return errors.Join(
		oneOf("tls.client_auth", c.ClientAuth, clientAuths),
		oneOf("tls.min_version", c.MinVersion, versions),
		rulesErr,
	)
}

func oneOf[V any](key, value string, allowed map[string]V) error {
	if _, known := allowed[value]; known {
		return nil
	}
	return fmt.Errorf("%s: %q is none of %s", key, value, strings.Join(slices.Sorted(maps.Keys(allowed)), ", "))
}

// setting is a configuration value and the key that set it, for error messages.
type setting struct{ key, value string }

// listenerOrSection resolves the setting with the given name. It returns listenerValue if that is
// set, and otherwise sectionValue, which comes from the section "tls". prefix is the key prefix of
// the listener's own section.
func listenerOrSection(prefix, name, listenerValue, sectionValue string) setting {
	if listenerValue != "" {
		return setting{prefix + name, listenerValue}
	}
	return setting{"tls." + name, sectionValue}
}

// clientAuth resolves and validates a listener's client_auth.
func clientAuth(prefix, listenerValue, sectionValue string) (tls.ClientAuthType, setting, error) {
	c := listenerOrSection(prefix, "client_auth", listenerValue, cmp.Or(sectionValue, "none"))
	return clientAuths[c.value], c, oneOf(c.key, c.value, clientAuths)
}

// forListener returns a listener's files and client authentication mode. The listener's
// settings override those of the section tls.
func (c Config) forListener(l server.NamedListener) (f files, auth tls.ClientAuthType, err error) {
	prefix := l.Section
	auth, authSetting, err := clientAuth(prefix, l.ClientAuth, c.ClientAuth)
	f = files{certificate: listenerOrSection(prefix, "certificate", l.Certificate, c.Certificate), clientCA: listenerOrSection(prefix, "client_ca", l.ClientCA, c.ClientCA)}
	if l.Certificate != "" {
		f.key = setting{prefix + "key", l.Key} // tls.key would not match the listener's certificate
	} else {
		f.key = listenerOrSection(prefix, "key", l.Key, c.Key)
	}
	switch {
	case err == nil && auth == tls.NoClientCert:
		f.clientCA = setting{} // client certificates are not requested
	case f.clientCA.value == "" && err == nil:
		err = fmt.Errorf("%s: %s needs CA certificates to verify clients; set tls.client_ca to a PEM file that contains them", authSetting.key, authSetting.value)
	}
	if f.certificate.value == "" {
		err = errors.Join(err, errors.New("tls.certificate: is not set; a listener with TLS needs a certificate; set it to a PEM file"))
	}
	return f, auth, err
}

// Ends holds the expiry times of a listener's certificates: of its own chain, and of each CA with
// which it verifies clients.
type Ends struct {
	Certificate string      // path of the certificate file
	Expires     time.Time   // the earliest expiry in the chain
	ClientCA    string      // path of the CA file; "" if client certificates are not requested
	Authorities []Authority // the client CAs, sorted by expiry
	// ExpiredIssuer is a warning about an expired CA certificate in the chain, or "". Expires
	// ignores that certificate, because clients may reach a trusted root without it.
	ExpiredIssuer string
}

// Ends reads a listener's files and returns their expiry times. The error has
// one line for each invalid setting.
func (c Config) Ends(l server.NamedListener) (Ends, error) {
	f, _, err := c.forListener(l)
	ends := Ends{Certificate: f.certificate.value, ClientCA: f.clientCA.value}
	content, readErr := f.read()
	if err = errors.Join(err, readErr); err != nil {
		return ends, err
	}
	m, err := f.parse(content, time.Now())
	if err != nil {
		return ends, err
	}
	ends.Expires, ends.Authorities, ends.ExpiredIssuer = m.expiry, m.clientCAs, m.expiredIssuer
	return ends, nil
}
