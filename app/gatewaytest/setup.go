package gatewaytest

import (
	"errors"
	"path/filepath"
	"slices"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/chosen"
)

// setup is what a gateway is built from.
type setup struct {
	config app.Config
	// plugins is the list of modules. It is nil unless Plugins is used.
	plugins fx.Option
	// coordinator replaces the coordinator in that list. It is nil unless Coordinator is used.
	coordinator *fixedCoordinator
	// modules are added to the list.
	modules  []fx.Option
	adminURL *string // receives the URL of the admin listener; nil unless Admin is used
	// registryURL receives the URL of the schema registry. It is nil unless Registry is used.
	registryURL *string
	// listenerAddrs holds the variables that receive the addresses of named listeners.
	listenerAddrs []namedAddr
}

type namedAddr struct {
	name string
	addr *string
}

// newSetup applies the options, in order, to the defaults for tests.
func newSetup(opts []fx.Option) setup {
	s := setup{config: app.DefaultConfig()}
	s.config.Server.Listen = "127.0.0.1:0"
	s.config.Admin.Listen = ""
	s.config.Storage.Backend = string(chosen.Memory)
	s.config.Groups.InitialRebalanceDelay = 0
	dev := slices.ContainsFunc(opts, isDev)
	if dev { // clear both, so that chooseDevStore can tell which of them the options have set
		s.config.Storage.Backend = ""
		s.config.Storage.Dir = ""
	}
	for _, opt := range opts {
		if own, ok := opt.(option); ok {
			own.change(&s)
		} else {
			s.modules = append(s.modules, opt)
		}
	}
	if dev {
		s.chooseDevStore()
	}
	return s
}

// chooseDevStore keeps the data in memory, unless an option has named a backend or a directory.
func (s *setup) chooseDevStore() {
	storage := &s.config.Storage
	if storage.Dir == "" {
		storage.Dir = app.DefaultConfig().Storage.Dir
		if storage.Backend == "" {
			storage.Backend = string(chosen.Memory)
		}
		return
	}
	// Development mode treats a key that has its default value as not set. The test's directory may happen to be the
	// default one, so make the path absolute, which differs from the default.
	if absolute, err := filepath.Abs(storage.Dir); err == nil {
		storage.Dir = absolute
	}
	if storage.Backend == "" {
		storage.Backend = string(chosen.Embedded)
	}
}

// graph holds the fx options of a gateway.
type graph struct {
	base  fx.Option   // the configuration and the logger
	list  fx.Option   // the gateway's modules; nil stands for gateway.Plugins()
	added []fx.Option // the modules that the test adds
}

// graph returns the options of a gateway that writes to log.
func (s *setup) graph(log *zap.Logger) graph {
	g := graph{base: app.Options(s.config, log), list: s.plugins, added: s.modules}
	if s.coordinator != nil {
		return s.coordinator.in(g)
	}
	if g.list == nil {
		g.list = gateway.Plugins()
	}
	return g
}

// option implements fx.Option only so that it can be passed to Start, which applies it itself and
// does not pass it to fx.
type option struct {
	fx.Option
	change func(*setup)
	dev    bool // the option is Dev
}

// newOption returns an option that causes an error if it reaches fx. That happens if it is nested
// in fx.Options or fx.Module, where Start would silently miss it.
func newOption(change func(*setup)) option {
	nested := errors.New("options of gatewaytest are passed to Start itself, not inside other options")
	return option{Option: fx.Error(nested), change: change}
}

func isDev(opt fx.Option) bool {
	own, ok := opt.(option)
	return ok && own.dev
}
