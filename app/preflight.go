package app

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// preflight implements "serve --check". It finds errors that would prevent a start, but opens no port or store and
// contacts no server, so it can run beside the gateway that it would replace. The keys themselves were checked when
// l was loaded.
func (p program) preflight(l loaded) error {
	if _, err := tableOf(l, p.modules); err != nil {
		return err
	}
	// Building the gateway opens no files.
	problems := []error{l.SASL.Users.Check(), l.SASL.OAuthBearer.Check()}
	for _, listener := range l.listeners() {
		problems = append(problems, listener.Err)
	}
	if l.Admin.Listen != "" && l.Admin.Certificate != "" {
		problems = append(problems, l.checkHTTPS("admin.", l.Admin.Certificate, l.Admin.Key))
	}
	if l.Registry.Listen != "" && cmp.Or(l.Registry.Certificate, l.TLS.Certificate) != "" {
		problems = append(problems, l.checkHTTPS("registry.", l.Registry.Certificate, l.Registry.Key))
	}
	if l.Storage.Backend == string(chosen.Iggy) && l.Iggy.TLS.Enabled && l.Iggy.TLS.CAFile != "" {
		problems = append(problems, checkIggyCA(l.Iggy.TLS.CAFile))
	}
	if err := errors.Join(problems...); err != nil {
		return l.cause(err)
	}
	for _, f := range l.registryWarnings() {
		fmt.Fprintf(p.err, "kafka-gateway: warning: %s; %s\n", f.Text, f.Remedy)
	}
	_, err := fmt.Fprintln(p.out, "The configuration is valid.")
	return err
}

// checkIggyCA checks iggy.tls.ca_file, which the Iggy store itself reads only when it connects.
func checkIggyCA(file string) error {
	if _, err := smallfile.ReadCertPool(file); err != nil {
		return fmt.Errorf("iggy.tls.ca_file: %s %w", file, err)
	}
	return nil
}

// checkHTTPS reads the certificate and key of the HTTP listener in a section.
func (l loaded) checkHTTPS(section, certificate, key string) error {
	_, err := l.TLS.Ends(server.NamedListener{
		Section: section, ListenerConfig: server.ListenerConfig{Certificate: certificate, Key: key, ClientAuth: "none"},
	})
	return err
}
