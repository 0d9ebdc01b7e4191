package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

const (
	// schemaWait is how long "consume" waits for a schema before it prints records undecoded.
	schemaWait = 5 * time.Second
	// builtinRegistry takes the place of a URL, to read the topic _schemas of the cluster.
	builtinRegistry = "builtin"
)

// registryFlags holds the flags with the address and credentials of a schema registry.
type registryFlags struct {
	schemas.Settings
	prefix string // begins the names of the flags; empty means "registry"
}

func (r *registryFlags) flag() string { return cmp.Or(r.prefix, "registry") }

func (r *registryFlags) addFlags(f *pflag.FlagSet, usage string) {
	name := r.flag()
	f.StringVar(&r.URL, name, "", usage)
	f.StringVar(&r.User, name+"-user", "", "user `name` for the registry; requires --"+name+"-password-file")
	f.StringVar(&r.PasswordFile, name+"-password-file", "", "`file` that contains only the registry password")
	f.StringVar(&r.TokenFile, name+"-token-file", "", "`file` that contains a bearer token for the registry")
	f.StringVar(&r.CA, name+"-ca", "", "PEM `file` with the CA certificates to trust for the registry instead of the system's")
	f.StringVar(&r.Certificate, name+"-cert", "", "PEM `file` with the client certificate for the registry")
	f.StringVar(&r.Key, name+"-key", "", "PEM `file` with the private key, if it is not in the --"+name+"-cert file")
}

// open returns a client for the registry, or nil if none of the flags is set, and a function that
// closes it.
func (r registryFlags) open(ctx context.Context, o *options) (*schemas.Registry, func(), error) {
	if r.Settings == (schemas.Settings{}) {
		return nil, func() {}, nil
	}
	disconnect := func() {}
	if r.URL == builtinRegistry {
		if r.Settings != (schemas.Settings{URL: builtinRegistry}) {
			return nil, nil, UsageError{fmt.Errorf("--%s %s uses the cluster's connection, and takes no other --%[1]s flags", r.flag(), builtinRegistry)}
		}
		admin, err := o.connect(ctx)
		if err != nil {
			return nil, nil, err
		}
		r.URL, r.Local, disconnect = "", new(schemas.Local), admin.Close
		r.Local.Serve(rest.New(store.New(store.Kafka{Client: admin.kgoClient}, nil, zap.NewNop()), zap.NewNop()))
	}
	registry, err := r.client(o.timeout)
	if err != nil {
		disconnect()
		return nil, nil, err
	}
	return registry, func() { registry.Close(); disconnect() }, nil
}

// client checks the flags, and reads their files.
func (r registryFlags) client(timeout time.Duration) (registry *schemas.Registry, err error) {
	for _, file := range []*string{&r.PasswordFile, &r.TokenFile, &r.CA, &r.Certificate, &r.Key} {
		if *file == "" {
			continue
		}
		if *file, err = config.ExpandPath(*file, os.Environ()); err != nil {
			return nil, UsageError{err}
		}
	}
	r.Timeout, r.Wait = timeout, min(timeout, schemaWait)
	registry, err = schemas.Open(r.Settings)
	if invalid, ok := errors.AsType[*schemas.SettingError](err); ok {
		// Convert the name of the invalid setting to that of its flag, such as --registry-cert.
		suffix := strings.NewReplacer("-url", "", "_", "-", "certificate", "cert").Replace("-" + invalid.Setting)
		return nil, UsageError{fmt.Errorf("--%s%s: %w", r.flag(), suffix, invalid.Err)}
	}
	return registry, err
}

// check validates the flags without contacting the registry, before they are saved in a profile.
func (r registryFlags) check() error {
	if r.Settings == (schemas.Settings{}) || r.Settings == (schemas.Settings{URL: builtinRegistry}) {
		return nil
	}
	registry, err := r.client(0)
	if err == nil {
		registry.Close()
	}
	return err
}
