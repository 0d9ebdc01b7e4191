package admin

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// Config is the section "admin".
type Config struct {
	// Listen is the host:port of the admin HTTP listener, which serves metrics, health
	// checks and the web console (default 127.0.0.1:9644; "": disabled). Port 0 picks
	// a free port. If the gateway has authentication or an authorizer, the console needs
	// admin.basic_auth on any address but loopback.
	Listen string `config:"listen"`
	// Certificate is the PEM file with a certificate chain that makes the admin listener
	// serve HTTPS, also to probes and scrapers (default "": plain HTTP). It is reloaded
	// when it changes.
	Certificate string `config:"certificate,path"`
	// Key is the PEM file with the private key of admin.certificate (default "": the key
	// is in the certificate's file).
	Key string `config:"key,path"`
	// BasicAuth makes the console ask for the name and password of a Kafka user, and show
	// only what the user's ACLs allow (default false). Health checks and metrics need no
	// password. Set admin.certificate too, because browsers send the password with every
	// request.
	BasicAuth bool `config:"basic_auth"`
	// Pprof serves Go runtime profiles at /debug/pprof/ on the admin listener (default
	// false). Profiling costs CPU time, and profiles reveal file names and
	// command-line flags.
	Pprof bool `config:"pprof"`
	// SensitivePages controls whether the console shows record contents, ACLs, users, clients and
	// quotas: true, false or auto (default auto: with admin.basic_auth, or if admin.listen
	// is a loopback address and the gateway has neither authentication nor an authorizer).
	// With true and without admin.basic_auth, anyone who can open the console can
	// read every topic.
	SensitivePages string `config:"sensitive_pages"`
	// Actions lets the console produce records, create, change and delete topics, reset
	// offsets and delete groups (default false: it is read-only). Each action is a Kafka
	// request of the console's user. It needs admin.basic_auth too, unless admin.listen is a
	// loopback address and the gateway has neither authentication nor an authorizer.
	Actions bool `config:"actions"`
	// ActionHosts lists the host names under which browsers reach the console, with commas
	// between them (default "": none). An action is accepted only for these, an IP address,
	// localhost and the name in admin.listen. On a loopback address, that holds for every page,
	// and for the schema registry.
	ActionHosts string `config:"action_hosts"`
	// SchemaRegistry configures how the console decodes records.
	SchemaRegistry SchemaRegistry `config:"schema_registry"`
}

// SchemaRegistry is the section "admin.schema_registry".
type SchemaRegistry struct {
	// URL is the address of a Confluent-compatible schema registry, or several with commas
	// between them. The console uses it to show Avro, Protobuf and JSON Schema records as
	// JSON (default "": the built-in registry, if registry.listen is set).
	URL string `config:"url"`
	// User is the user name for basic authentication at the registry (default "": none).
	User string `config:"user"`
	// PasswordFile is a file that contains only the password of admin.schema_registry.user.
	// It is reread for each request (default "": none).
	PasswordFile string `config:"password_file,path"`
	// TokenFile is a file that contains a bearer token for the registry. It is reread for
	// each request (default "": none).
	TokenFile string `config:"token_file,path"`
	// CA is a PEM file with the CA certificates to trust for the registry (default "": those
	// of the system).
	CA string `config:"ca,path"`
	// Certificate is a PEM file with the client certificate for the registry (default "":
	// none).
	Certificate string `config:"certificate,path"`
	// Key is a PEM file with the private key of admin.schema_registry.certificate (default
	// "": the key is in the certificate's file).
	Key string `config:"key,path"`
}

// The values of Config.SensitivePages. An empty value means SensitiveAuto.
const (
	SensitiveAuto = "auto"
	SensitiveOn   = "true"
	SensitiveOff  = "false"
)

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Listen: "127.0.0.1:9644", SensitivePages: SensitiveAuto} }

// Validate returns all configuration errors, each prefixed with its key, or
// nil.
func (c Config) Validate() error {
	errs := []error{c.validateListen()}
	switch c.SensitivePages {
	case "", SensitiveAuto, SensitiveOn, SensitiveOff:
	default:
		errs = append(errs, fmt.Errorf("admin.sensitive_pages: %q is not valid; use auto, true or false", c.SensitivePages))
	}
	if strings.ContainsAny(c.ActionHosts, ":/*") {
		errs = append(errs, fmt.Errorf("admin.action_hosts: %q is not a list of host names; write them without a scheme, port or wildcard", c.ActionHosts))
	}
	if c.Key != "" && c.Certificate == "" {
		errs = append(errs, errors.New("admin.key: has no effect without a certificate; set admin.certificate"))
	}
	if strings.Contains(c.SchemaRegistry.URL, "@") { // the console checks the rest, but only after the configuration can be printed
		errs = append(errs, errors.New("admin.schema_registry.url: must not contain credentials; set user and password_file"))
	}
	return errors.Join(errs...)
}

func (c Config) validateListen() error {
	if c.Listen == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(c.Listen)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return fmt.Errorf("admin.listen: %q is not an address; write host:port, such as 127.0.0.1:9644, or \"\" for none", c.Listen)
	}
	return nil
}
