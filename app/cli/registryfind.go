package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registryaddress"
	"github.com/iggykafka/gateway/internal/util/network"
)

// This file finds the listener of a cluster's built-in registry, for the commands that change it.

// passwordLogin is a SASL mechanism whose credentials the built-in registry accepts too.
type passwordLogin struct {
	sasl.Mechanism
	user, password string
}

// find sets the URL to that of the cluster's registry. The cluster's credentials and TLS settings
// apply, unless the flags have others.
func (r *registryFlags) find(ctx context.Context, o *options) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	admin, err := o.connect(ctx)
	if err != nil {
		return err
	}
	defer admin.Close()
	seeds, _ := admin.kgoClient.OptValue(kgo.SeedBrokers).([]string)
	var errs []error
	for i, broker := range admin.kgoClient.SeedBrokers() {
		found, err := r.at(ctx, o, broker, hostOfSeed(seeds[i]))
		if err == nil {
			*r = found
			return nil
		}
		errs = append(errs, err)
	}
	return fmt.Errorf("%s needs the registry's URL, in --registry or in a profile: %w", nameOf(o.runningCommand), errors.Join(errs...))
}

func hostOfSeed(seed string) string {
	if host, _, err := net.SplitHostPort(seed); err == nil {
		return host
	}
	return strings.Trim(seed, "[]")
}

// at asks one broker for the address of its registry, and returns the flags for that registry.
//
// The broker also returns a digest. at probes the address without credentials, and accepts it only if the response
// has the same digest. If the registry requires authentication and the flags have no credentials, it gets those of
// the cluster, but only over HTTPS or on loopback.
func (r registryFlags) at(ctx context.Context, o *options, broker *kgo.Broker, host string) (registryFlags, error) {
	address, digest, err := registryaddress.Ask(ctx, broker, host)
	if err != nil {
		return r, err
	}
	r.URL = address.String()
	r.Inherited = &schemas.Inherited{TLS: o.attempt.tls.Clone()}
	probe, err := registryFlags{Settings: schemas.Settings{URL: r.URL, CA: r.CA, Inherited: r.Inherited}}.client(o.timeout)
	if err != nil {
		return r, err
	}
	defer probe.Close()
	status, header, err := probe.Probe(ctx)
	switch {
	case err != nil:
		return r, err
	case header.Get(registryaddress.Header) != digest:
		return r, fmt.Errorf("%s is not the registry of this cluster", r.URL)
	case status != http.StatusUnauthorized || r.User+r.PasswordFile+r.TokenFile != "":
		return r, nil
	case address.Scheme != "https" && !network.Loopback(host):
		return r, fmt.Errorf("%s would get the cluster's credentials in plaintext", r.URL)
	}
	r.TokenFile = o.connection.TokenFile
	if login, ok := o.attempt.login.(passwordLogin); ok {
		r.Inherited.User, r.Inherited.Password = login.user, login.password
	}
	return r, nil
}
