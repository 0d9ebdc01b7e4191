package cli

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"
	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/app/internal/keystore"
	"github.com/iggykafka/gateway/internal/util/parse"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// This file reads the client properties file that --command-config names, and converts its TLS
// properties to connection settings. It knows Java's keystores, truststores and inline PEM, and
// librdkafka's equivalents. An ssl.endpoint.identification.algorithm that is empty or "none" disables
// host name verification. Apart from those in propertieslogin.go, all other properties are ignored.

// clientProperties are the settings of a Java client or of librdkafka.
type clientProperties map[string]string

// parseProperties reads the format of java.util.Properties.
func parseProperties(content []byte) (clientProperties, error) {
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	if !utf8.Valid(content) {
		loader.Encoding = properties.ISO_8859_1
	}
	// The library handles a continuation backslash only before \n, and rejects one at the end of the
	// file. So convert the line endings to LF, and append an empty line.
	parsed, err := loader.LoadBytes([]byte(string(smallfile.WithLF(content)) + "\n\n"))
	if err != nil {
		return nil, fmt.Errorf("is not a valid properties file: %s", strings.TrimPrefix(err.Error(), "properties: "))
	}
	p := clientProperties{}
	for key, value := range parsed.Map() {
		p[key] = strings.TrimSpace(value) // as Kafka's clients do
	}
	return p, p.checkLineEnds()
}

// quotedProperties are those whose values can appear in messages.
var quotedProperties = []string{
	"bootstrap.servers", "metadata.broker.list", "security.protocol", "sasl.mechanism", "sasl.mechanisms", "sasl.username",
	"ssl.ca.location", "ssl.certificate.location", "ssl.key.location", "ssl.keystore.location", "ssl.truststore.location",
}

// secretProperty matches the beginning of a property that has a secret.
var secretProperty = regexp.MustCompile(`(?i)(password|secret|token|user\.info|jaas\.config|\.key|\.pem)\s*=|\.(password|jaas\.config|user\.info)[:\s]`)

// checkLineEnds rejects a file in which a secret has become a part of another property, before any message can show it.
func (p clientProperties) checkLineEnds() error {
	for _, name := range quotedProperties {
		if secretProperty.MatchString(p[name]) {
			return fmt.Errorf("%s: its value contains another property; put each property on a line of its own", name)
		}
	}
	return nil
}

// brokers returns the bootstrap addresses in the properties, or nil if there are none.
func (p clientProperties) brokers() []string {
	if list := cmp.Or(p["bootstrap.servers"], p["metadata.broker.list"]); list != "" { // the latter is librdkafka's
		return strings.Fields(strings.ReplaceAll(list, ",", " "))
	}
	return nil
}

// ignoredPropertyFlags pairs client properties that the commands ignore with the flags to use instead.
// These properties would change which records are read or written, so ignoring them deserves a
// warning.
var ignoredPropertyFlags = [][2]string{{"group.id", "group"}, {"isolation.level", "read-committed"}, {"schema.registry.url", "registry"}}

// warnAboutIgnored warns about each of ignoredPropertyFlags that is set, if the command has the
// corresponding flag and it was not given.
func (p clientProperties) warnAboutIgnored(c *cobra.Command) {
	for _, pair := range ignoredPropertyFlags {
		value, flag := p[pair[0]], c.Flags().Lookup(pair[1])
		// read_uncommitted is the default isolation level, so ignoring it changes nothing.
		if value != "" && value != "read_uncommitted" && flag != nil && !flag.Changed {
			fmt.Fprintf(c.ErrOrStderr(), "kafka-gateway: warning: %s in --command-config is ignored; use --%s\n", pair[0], pair[1])
		}
	}
}

// propertiesFile is a client's properties file, with what its security.protocol enables.
type propertiesFile struct {
	properties clientProperties
	usesTLS    bool
	login      *loginSettings // nil without SASL
}

// readProperties reads a client's properties file.
func readProperties(name string) (file propertiesFile, err error) {
	content, err := readFile(name)
	if err != nil {
		return file, errors.New(strings.TrimPrefix(err.Error(), name+" ")) // the caller names the file
	}
	p, err := parseProperties(content)
	if err != nil {
		return file, err
	}
	protocol, err := parse.Enum(cmp.Or(p["security.protocol"], "PLAINTEXT"), "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
	if err != nil {
		return file, errors.New("security.protocol: is not one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL")
	}
	file = propertiesFile{properties: p, usesTLS: strings.HasSuffix(protocol, "SSL")}
	if strings.HasPrefix(protocol, "SASL") {
		file.login = p.login(content)
	}
	return file, nil
}

// without returns a copy that lacks the named properties.
func (p clientProperties) without(names []string) clientProperties {
	rest := maps.Clone(p)
	for _, name := range names {
		delete(rest, name)
	}
	return rest
}

// tls builds the TLS configuration from the ssl.* properties.
func (p clientProperties) tls() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	var err error
	if c.RootCAs, err = p.truststore(); err != nil {
		return nil, err
	}
	if c.Certificates, err = p.keystore(); err != nil {
		return nil, err
	}
	if err := p.librdkafkaTLS(c); err != nil {
		return nil, err
	}
	if algorithm, set := p["ssl.endpoint.identification.algorithm"]; set && (algorithm == "" || algorithm == "none") {
		skipHostnameCheck(c)
	}
	return c, nil
}

// librdkafkaTLS applies the CA and client certificate properties of librdkafka and kcat, whose
// names differ from those of the Java client.
func (p clientProperties) librdkafkaTLS(c *tls.Config) error {
	if file := p["ssl.ca.location"]; file != "" && file != "probe" { // "probe" means the system's CAs
		pem, err := readFile(file)
		if err == nil {
			c.RootCAs, err = certPool(pem)
		}
		if err != nil {
			return fmt.Errorf("ssl.ca.location: %w", err)
		}
	}
	if text := p["ssl.ca.pem"]; text != "" { // librdkafka trusts these as well
		c.RootCAs = cmp.Or(c.RootCAs, x509.NewCertPool())
		if !c.RootCAs.AppendCertsFromPEM(inlinePEM(text)) {
			return errors.New("ssl.ca.pem: contains no PEM certificate; end each of its lines but the last with a backslash")
		}
	}
	if !p.hasCertificate() {
		return nil
	}
	certificate, key := p.inlineOrFile("ssl.certificate"), p.inlineOrFile("ssl.key")
	pair, err := p.librdkafkaKeyPair(certificate, key)
	if err != nil {
		return fmt.Errorf("%s and %s: %w", certificate, key, err)
	}
	c.Certificates = []tls.Certificate{pair}
	return nil
}

// hasCertificate reports whether librdkafka's properties have a client certificate.
func (p clientProperties) hasCertificate() bool { return p[p.inlineOrFile("ssl.certificate")] != "" }

// replaceKey makes librdkafka's client certificate use the private key in file.
func (p clientProperties) replaceKey(file string) {
	delete(p, "ssl.key.pem")
	p["ssl.key.location"] = file
}

// inlineOrFile returns the name of the property that applies: prefix.pem if that is set, or else prefix.location.
func (p clientProperties) inlineOrFile(prefix string) string {
	if p[prefix+".pem"] != "" {
		return prefix + ".pem"
	}
	return prefix + ".location"
}

// librdkafkaKeyPair loads a client certificate and its private key. The arguments are the names of the properties
// that have them, as inlineOrFile returns them. If the key's property is not set, the key is read from the same PEM
// text as the certificate.
func (p clientProperties) librdkafkaKeyPair(certificateName, keyName string) (tls.Certificate, error) {
	read := func(name string) ([]byte, error) {
		if strings.HasSuffix(name, ".pem") {
			return inlinePEM(p[name]), nil
		}
		content, err := readFile(p[name])
		if keystore.Is(content) && name == certificateName {
			return nil, fmt.Errorf("%s %w", p[name], errKeystore)
		}
		return content, err
	}
	if p[keyName] == "" {
		keyName = certificateName
	}
	certificate, certificateErr := read(certificateName)
	key, keyErr := read(keyName)
	if err := cmp.Or(certificateErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return smallfile.KeyPair(certificate, key)
}

// truststore returns the CA certificates of the ssl.truststore.* properties, or nil if none are
// configured.
func (p clientProperties) truststore() (*x509.CertPool, error) {
	content, err := p.readStore("ssl.truststore")
	switch {
	case err != nil || len(content) == 0:
		return nil, err
	case keystore.Is(content):
		roots, err := keystore.Trusted(content, p["ssl.truststore.password"])
		return roots, p.storeError("ssl.truststore", err)
	}
	roots, err := certPool(content)
	if err != nil {
		return nil, fmt.Errorf("ssl.truststore %w", err)
	}
	return roots, nil
}

// keystore returns the client's certificate, if it has one.
func (p clientProperties) keystore() ([]tls.Certificate, error) {
	content, err := p.readStore("ssl.keystore")
	if chain, key := p["ssl.keystore.certificate.chain"], p["ssl.keystore.key"]; chain != "" && key != "" {
		content = inlinePEM(chain + "\n" + key)
	}
	switch {
	case err != nil || len(content) == 0:
		return nil, err
	case keystore.Is(content):
		pair, err := keystore.KeyPair(content, p["ssl.keystore.password"], p["ssl.key.password"])
		return []tls.Certificate{pair}, p.storeError("ssl.keystore", err)
	case p["ssl.key.password"] != "":
		return nil, errors.New("ssl.key.password: encrypted keys are not supported in PEM; use a PKCS12 keystore, or decrypt the key")
	}
	pair, err := smallfile.KeyPair(content, content)
	if err != nil {
		return nil, fmt.Errorf("ssl.keystore: %w", err)
	}
	return []tls.Certificate{pair}, nil
}

// readStore returns the content of the keystore or truststore whose properties start with name, or
// nothing if it is not configured. The format (PEM, PKCS12 or JKS) is detected from the content, so
// the type property is ignored.
func (p clientProperties) readStore(name string) ([]byte, error) {
	location := p[name+".location"]
	if location == "" {
		return inlinePEM(p[name+".certificates"]), nil
	}
	content, err := readFile(location)
	if err != nil {
		return nil, fmt.Errorf("%s.location: %w", name, err)
	}
	if !keystore.Is(content) && !bytes.Contains(content, []byte("-----BEGIN ")) {
		return nil, p.storeError(name, errors.New(notPEM(content)))
	}
	return content, nil
}

var pemBoundary = regexp.MustCompile(`\s*(-----(?:BEGIN|END) [^-]+-----)\s*`)

// inlinePEM puts the boundaries of the PEM text in a property on lines of their own. A value that is
// continued with backslashes has lost its line ends.
func inlinePEM(value string) []byte { return []byte(pemBoundary.ReplaceAllString(value, "\n$1\n")) }

// storeError adds the store's file name to err and, if a password was wrong, the property to check.
func (p clientProperties) storeError(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, keystore.ErrPassword):
		err = fmt.Errorf("%w; %s", err, p.passwordHint(name+".password"))
	case errors.Is(err, keystore.ErrKeyPassword):
		err = fmt.Errorf("%w; %s", err, p.passwordHint("ssl.key.password"))
	}
	return fmt.Errorf("%s.location: %s %w", name, p[name+".location"], err)
}

// notPEM describes a file without PEM blocks, for an error message.
func notPEM(content []byte) string {
	if _, err := x509.ParseCertificate(content); err == nil {
		return "is a DER certificate, not PEM; convert it with openssl x509 -inform DER"
	}
	return "contains no PEM certificate, and is not a PKCS12 or JKS store"
}

// skipHostnameCheck verifies the server's certificate chain but not its host name, as an empty
// ssl.endpoint.identification.algorithm specifies.
func skipHostnameCheck(c *tls.Config) {
	c.InsecureSkipVerify = true // #nosec G402 -- VerifyConnection does all of it but the name, as the properties ask
	c.VerifyConnection = func(state tls.ConnectionState) error {
		opts := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()} // --ca may have set the roots since
		for _, intermediate := range state.PeerCertificates[1:] {
			opts.Intermediates.AddCert(intermediate)
		}
		_, err := state.PeerCertificates[0].Verify(opts)
		return err
	}
}

// passwordHint returns the advice for a property whose password a store has rejected.
func (p clientProperties) passwordHint(property string) string {
	if configProvider.MatchString(p[property]) {
		return property + " " + refersToProvider + "; write the password itself"
	}
	return "check " + property
}
