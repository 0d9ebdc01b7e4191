// Package registry is the gateway's schema registry. It serves Confluent's REST API on a listener of its own, with the
// gateway's certificate, users, ACLs and audit log.
//
// Package catalog has the registry's rules, store keeps their state in the topic _schemas, and rest is the API. Package
// schemas parses and compares the three formats.
//
// # Which schemas share an ID
//
// A registration must lose nothing of a schema. So it reuses an ID only if the stored schema has the same content: the
// same tokens, or the same JSON apart from escapes and the order of keys. A Protobuf descriptor also reuses the ID of
// source code that compiles to it.
//
// A look-up is more lenient, because client libraries print a schema in their own ways. It finds any version with the
// same meaning. docs/reference/schemas.md defines that for each format, and lists the limits of schemas and records. In
// two cases, the same meaning suffices for a registration too:
//
//   - The registration would otherwise be refused, for example as incompatible, and the subject has a version with the
//     same meaning. For an invalid schema, an inherited version of any subject will do.
//   - The schema matches an older version of the subject, and not the latest. A new version would undo the later
//     changes.
//
// # Rarer cases
//
//   - Karapace drops parts of Protobuf schemas, such as a descriptor's options and defaults. After a migration from
//     Karapace, a look-up of the whole schema still finds the old ID, even if the schema cannot be parsed.
//   - A Protobuf descriptor is stored as source code, and source code can use only the options that an imported file
//     defines. A descriptor with an undefined custom option is refused. An option that is newer than the built-in files
//     of Google and Confluent is dropped.
//   - Apart from its schema, a request may have 10,000 JSON values.
//   - An imported ID above two billion does not raise the next ID.
//   - Only the schemas of the default context are served.
//   - If references lead to several versions of one file, the most direct reference counts, and then the highest
//     version. For Avro, the version that Java's client would choose counts too; see [schemas.Readings].
//   - A comparison of two schemas may take 2 million steps, and evaluate 16 MiB of compiled patterns of each.
//   - During a storage outage, the last known users and ACLs apply.
package registry

import (
	"errors"
	"fmt"
	"net"
	"strconv"
)

// Config is the section "registry".
type Config struct {
	// Listen is the host:port of the built-in schema registry, such as 127.0.0.1:8081
	// (default "": disabled). Port 0 picks a free port. If the gateway authenticates clients,
	// the registry asks for the password or token of a Kafka user.
	Listen string `config:"listen"`
	// Certificate is the PEM file with the certificate chain of the registry (default "":
	// tls.certificate). With either, the registry serves HTTPS. It is reloaded when it changes.
	Certificate string `config:"certificate,path"`
	// Key is the PEM file with the private key of registry.certificate (default "": the key
	// is in the certificate's file).
	Key string `config:"key,path"`
	// ReadOnly makes the registry serve the topic _schemas without ever writing to it, so that
	// another registry can (default false: Kafka clients may not change that topic).
	ReadOnly bool `config:"read_only"`
}

// Validate returns all configuration errors, each prefixed with its key, or nil.
func (c Config) Validate() error {
	var errs []error
	_, port, _ := net.SplitHostPort(c.Listen)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil && c.Listen != "" {
		errs = append(errs, fmt.Errorf(`registry.listen: %q is not an address; write host:port, such as 127.0.0.1:8081, or "" for none`, c.Listen))
	}
	if c.Key != "" && c.Certificate == "" {
		errs = append(errs, errors.New("registry.key: has no effect without a certificate; set registry.certificate"))
	}
	return errors.Join(errs...)
}
