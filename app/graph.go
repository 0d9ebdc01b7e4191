package app

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
	"github.com/iggykafka/gateway/internal/replication/replica"
	faultplugin "github.com/iggykafka/gateway/internal/requests/faults"
	"github.com/iggykafka/gateway/internal/scaleout/active"
	"github.com/iggykafka/gateway/internal/topics/startuptopics"
	"github.com/iggykafka/gateway/internal/util/memdisk"
)

// Options provides the dependencies of a gateway's modules: their configuration sections, the
// logger and the metrics registry. It serves nothing without the modules:
//
//	fx.New(app.Options(app.DefaultConfig(), log), gateway.Plugins()).Run()
//
// It lowers max_connections and storage.open_files to fit the limit on open files. With c.Dev, it
// changes keys that have their default value.
func Options(c Config, log *zap.Logger) fx.Option {
	l, err := fromGo(c, offer{})
	if err != nil {
		return fx.Error(err)
	}
	return l.options(log)
}

// build creates the fx application of a gateway from the loaded configuration l, without starting
// it. If the modules cannot be wired together, the error names the plugins involved.
func (l loaded) build(log *zap.Logger, modules ...fx.Option) (*fx.App, error) {
	hooks := fx.Decorate(func(life fx.Lifecycle) fx.Lifecycle { return cancelableHooks{life} })
	app, err := wiring.New(log, fxEvents(log), fx.Options(l.options(log), hooks), modules...)
	if err != nil {
		return nil, l.cause(err) // removes fx's wrapping, and adds where each key in the message was set
	}
	return app, nil
}

// rootCause removes fx's chain of dependencies from an error. That chain is of no use to operators.
func rootCause(err error) error { return wiring.Cause(err) }

// options returns the fx options that supply the configuration sections, the logger and the metrics
// registry to the modules.
func (l loaded) options(log *zap.Logger) fx.Option {
	c := l.fittedToFileLimit()
	if c.Storage.Backend == string(chosen.Memory) {
		c.Storage.Dir = "memory" // not a directory: the name only appears in messages
	}
	if c.Faults { // the fault plugin checks no records, so imports into mirrors may bypass it
		c.Mirror.ExemptPlugins = append(slices.Clip(c.Mirror.ExemptPlugins), faultplugin.Name)
	}
	return fx.Options(
		wiring.Logger(log, fxEvents(log)),
		fx.Supply(
			log,
			c.Server, c.Admin, c.Metrics, c.Tracing, c.Telemetry, c.Groups, c.Transactions, chosen.Choice(c.Storage.Backend), c.Storage.Config, c.Iggy,
			c.Topics, c.Fetch, c.Offsets, c.Authorization, c.Quotas, settings.Producer(c.Producer),
			c.TLS, c.Audit, c.Mirror, c.Registry, l.devMode(),
			c.SASL.Logins, c.SASL.Users, c.SASL.Plain, c.SASL.Iggy, c.SASL.OAuthBearer,
			settings.Describe{PartitionsMax: c.DescribePartitionsMax},
			&settings.Node{ID: c.NodeID, Rack: c.Rack},
		),
		fx.Provide(
			newRegistry,
			func(r *prometheus.Registry) prometheus.Registerer { return r },
			fx.Annotate(l.fallbackMetrics, fx.ParamTags(`optional:"true"`), fx.ResultTags(`name:"gateway.metrics.fallback"`)),
			l.topicConfigCatalog,
			l.brokerSettings,
			fx.Annotate(l.embeddedOptions, fx.ParamTags("", `optional:"true"`)),
			l.iggyOptions,
			strandedStore,
			fx.Annotate(func() bool { return c.Iggy.Standby }, fx.ResultTags(`name:"gateway.standby"`)),
		),
		l.watchExpiries(),
		// l.secrets is set if the secrets shared between gateways must outlive this fx application.
		c.switchedByKeys(cmp.Or(l.secrets, new(active.Secrets))),
	)
}

// switchedByKeys returns the parts that configuration keys add to any list of modules: injected faults, following a
// source as a replica, joining other gateways, and creating topics at startup. The keys decide which constructors the
// graph has, so plugins.go cannot list these parts.
func (c Config) switchedByKeys(secrets *active.Secrets) fx.Option {
	return fx.Options(
		faultplugin.Options(c.Faults), // before the modules, so that it is the outermost plugin
		replica.Options(c.Replica.settings(), c.ScaleOut.Enabled),
		active.Options(c.ScaleOut, secrets),
		startuptopics.Options(c.StartupTopics, c.Replica.enabled()),
	)
}

// topicConfigCatalog returns the definitions of the supported topic configs. The configuration key
// message.max_bytes sets the default of max.message.bytes.
func (l loaded) topicConfigCatalog() (*topicconfig.Catalog, error) {
	defaults := map[string]string{}
	if l.kafka != nil {
		for _, d := range l.kafka.TopicDefaults {
			defaults[d.Key] = d.Value
		}
	}
	if l.Message.MaxBytes != DefaultConfig().Message.MaxBytes {
		defaults[topicconfig.MaxMessageBytes] = fmt.Sprint(l.Message.MaxBytes)
	}
	return topicconfig.NewCatalog(defaults)
}

// embeddedOptions returns the options of the embedded store that do not come from the storage
// section. The memory backend is the embedded store on an in-memory file system. That is a new one,
// unless gatewaytest supplies the disk of a gateway that it restarts.
func (l loaded) embeddedOptions(log *zap.Logger, disk *memdisk.Disk) embedded.Options {
	options := embedded.Options{Log: log.Named("storage"), ProducerExpiration: l.Producer.IDExpiration}
	if l.Storage.Backend == string(chosen.Memory) {
		if disk == nil {
			disk = memdisk.New(memdisk.DefaultSize())
		}
		options.FS, options.Volatile = disk, true
	}
	if !options.Volatile {
		options.BackupFiles = l.wantedDescriptors().forBackups(l.limits.OpenFiles)
	}
	if l.kafka != nil {
		options.ClusterID = l.kafka.ClusterID.Value
	}
	return options
}
