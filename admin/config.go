package admin

import (
	"errors"
	"fmt"
	"net"
	"strconv"
)

// Config is the section "admin".
type Config struct {
	// Listen is the host:port of the admin HTTP listener, which serves metrics, health
	// checks and the web console (default 127.0.0.1:9644; "": disabled). Port 0 picks
	// a free port. The listener has no authentication, so bind it to an address that
	// only operators can reach.
	Listen string `koanf:"listen"`
	// Pprof serves Go runtime profiles at /debug/pprof/ on the admin listener (default
	// false). Profiling costs CPU time, and profiles reveal file names and
	// command-line flags.
	Pprof bool `koanf:"pprof"`
	// SensitivePages controls whether the console shows record contents, ACLs, users and
	// quotas: true, false or auto (default auto: only if admin.listen is a loopback
	// address and the gateway has neither authentication nor an authorizer). The admin
	// listener does not check ACLs, so with true, anyone who can reach it can read every
	// topic.
	SensitivePages string `koanf:"sensitive_pages"`
}

// The values of Config.SensitivePages. An empty value means SensitiveAuto.
const (
	SensitiveAuto = "auto"
	SensitiveOn   = "true"
	SensitiveOff  = "false"
)

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Listen: "127.0.0.1:9644", SensitivePages: SensitiveAuto} }

// Validate returns what is wrong with the configuration, with the name of the
// key; nil when nothing is.
func (c Config) Validate() error {
	switch c.SensitivePages {
	case "", SensitiveAuto, SensitiveOn, SensitiveOff:
		return c.validateListen()
	}
	return errors.Join(c.validateListen(), fmt.Errorf("admin.sensitive_pages: %q is not valid; use auto, true or false", c.SensitivePages))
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
