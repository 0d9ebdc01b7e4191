package console

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registryaddress"
)

// This file connects the console to a schema registry, and limits how long a page waits for schemas.

const (
	// schemaWait is how long a page waits for one schema. decodeTimeout is the time after the request's arrival at
	// which a page stops decoding records. Both leave time to show the raw records within pageTimeout.
	schemaWait    = 2 * time.Second
	decodeTimeout = 3500 * time.Millisecond
	// registryTimeout bounds a request to the registry, which may outlive the page.
	registryTimeout = 10 * time.Second
)

var errDecodeTimeout = errors.New("the page had no time left to decode it")

// openRegistry returns nil if no registry is configured or built in, or if the console is not served.
func openRegistry(config admin.Config, builtin *schemas.Local) (*schemas.Registry, error) {
	c := config.SchemaRegistry
	if c == (admin.SchemaRegistry{}) && builtin == nil || config.Listen == "" {
		return nil, nil
	}
	registry, err := schemas.Open(schemas.Settings{
		URL: c.URL, User: c.User, PasswordFile: c.PasswordFile, TokenFile: c.TokenFile, CA: c.CA, Certificate: c.Certificate, Key: c.Key,
		Local: builtin, Timeout: registryTimeout, Wait: schemaWait,
	})
	if err != nil {
		return nil, fmt.Errorf("admin.schema_registry.%w", err)
	}
	return registry, nil
}

// pageStart returns when the page's HTTP request arrived. ctx must be a builder's context, whose deadline is
// pageTimeout after that arrival. The time since then includes any wait for a slot.
func pageStart(ctx context.Context) time.Time {
	deadline, _ := ctx.Deadline()
	return deadline.Add(-pageTimeout)
}

// registryAddresses say where clients find schemas.
type registryAddresses struct {
	builtin    registryaddress.Source // may be nil
	configured string                 // admin.schema_registry.url, which has no credentials
}

// builtinAt returns the URL of the built-in registry, or "" if it is off. host replaces a wildcard address.
func (a registryAddresses) builtinAt(host string) string {
	if a.builtin == nil {
		return ""
	}
	return reachableURL(a.builtin(), host)
}
