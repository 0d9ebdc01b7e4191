package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/iggykafka/gateway/internal/feature/schemas"
	"github.com/iggykafka/gateway/internal/util/config"
)

// schemaWait is how long "consume" waits for a schema before it prints records undecoded.
const schemaWait = 5 * time.Second

// registryFlags holds the flags with the address and credentials of a schema registry.
type registryFlags struct{ schemas.Settings }

func (r *registryFlags) addFlags(f *pflag.FlagSet, usage string) {
	f.StringVar(&r.URL, "registry", "", usage)
	f.StringVar(&r.User, "registry-user", "", "user `name` for the registry; requires --registry-password-file")
	f.StringVar(&r.PasswordFile, "registry-password-file", "", "`file` that contains only the registry password")
	f.StringVar(&r.TokenFile, "registry-token-file", "", "`file` that contains a bearer token for the registry")
	f.StringVar(&r.CA, "registry-ca", "", "PEM `file` with the CA certificates to trust for the registry instead of the system's")
	f.StringVar(&r.Certificate, "registry-cert", "", "PEM `file` with the client certificate for the registry")
	f.StringVar(&r.Key, "registry-key", "", "PEM `file` with the private key, if it is not in the --registry-cert file")
}

// open returns a client for the registry, or nil if none of the flags is set.
func (r registryFlags) open(timeout time.Duration) (registry *schemas.Registry, err error) {
	if r == (registryFlags{}) {
		return nil, nil
	}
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
		return nil, UsageError{fmt.Errorf("--registry%s: %w", suffix, invalid.Err)}
	}
	return registry, err
}
