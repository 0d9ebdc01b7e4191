package admin

import (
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
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Listen: "127.0.0.1:9644"} }

// Validate returns what is wrong with the configuration, with the name of the
// key; nil when nothing is.
func (c Config) Validate() error {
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
