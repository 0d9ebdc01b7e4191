// Package registry is the gateway's schema registry. It serves Confluent's REST API on a listener of
// its own, with the gateway's certificate, users, ACLs and audit log.
//
// Package catalog has the registry's rules, store keeps their state in the topic _schemas, and rest
// is the API. Package schemas parses and compares the three formats.
//
// # Which schemas share an ID
//
// A registration reuses an ID only for the same tokens, or for the same JSON apart from the order of keys
// and escapes. A Protobuf descriptor also reuses the ID of source code that compiles to it.
//
// A look-up needs only the same meaning. So does a registration that would otherwise be refused, or that
// matches an older version and not the latest. docs/reference/schemas.md says what has the same meaning in
// each format, and lists the limits of schemas and records.
//
// # Rarer cases
//
//   - Karapace drops parts of Protobuf schemas, such as a descriptor's options and defaults. After a
//     move, a look-up still finds the old ID, also of a schema that cannot be parsed.
//   - A descriptor is stored as source code, which cannot have an option that no imported file defines.
//     A custom one is refused. One that is newer than the built-in files of Google and Confluent is dropped.
//   - A request may have 10,000 JSON values around its schema.
//   - An imported ID above two billion does not raise the next ID.
//   - Schemas in other contexts are not served.
//   - If references lead to several versions of one file, the most direct reference counts, and then
//     the highest version. For Avro, Java's choice counts too; see [schemas.Readings].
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
	Listen string `koanf:"listen"`
	// Certificate is the PEM file with the certificate chain of the registry (default "":
	// tls.certificate). With either, the registry serves HTTPS. It is reloaded when it changes.
	Certificate string `koanf:"certificate,path"`
	// Key is the PEM file with the private key of registry.certificate (default "": the key
	// is in the certificate's file).
	Key string `koanf:"key,path"`
	// ReadOnly makes the registry serve the topic _schemas without ever writing to it, so that
	// another registry can (default false: Kafka clients may not change that topic).
	ReadOnly bool `koanf:"read_only"`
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
