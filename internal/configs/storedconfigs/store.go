// Package storedconfigs holds the configs that clients set on resources other than topics: the
// broker's topic defaults, group configs and client metrics subscriptions.
package storedconfigs

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/telemetry"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Deps are the dependencies of a Store.
type Deps struct {
	Backend   backend.Backend
	Catalog   *topicconfig.Catalog
	Broker    settings.Broker
	Topics    settings.Topics
	Groups    coordinator.Config
	Telemetry *telemetry.Store
	Log       *zap.Logger // may be nil
}

// Store implements topicadmin.StoredConfigs and coordinator.GroupSettings. It is safe for
// concurrent use.
type Store struct {
	broker broker
	groups coordinator.Config
	tables map[kmsg.ConfigResourceType]*table
}

// New returns an empty store. Load fills it.
func New(d Deps) *Store {
	defaults, _ := backend.As[backend.TopicDefaults](d.Backend)
	s := &Store{
		broker: broker{d.Catalog, defaults, d.Topics, d.Backend},
		groups: d.Groups,
		tables: map[kmsg.ConfigResourceType]*table{
			kmsg.ConfigResourceTypeGroupConfig:   newTable(d.Backend, groupSchema(d.Groups, d.Broker)),
			kmsg.ConfigResourceTypeClientMetrics: newTable(d.Backend, metricsSchema(d.Telemetry)),
		},
	}
	if d.Log != nil {
		for _, t := range s.tables {
			t.reloader.Log = d.Log.Named("configs")
		}
	}
	return s
}

// Load reads the stored configs. The backend has already loaded the topic defaults.
func (s *Store) Load(ctx context.Context) error {
	for _, t := range s.tables {
		if err := t.reloader.Load(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Close stops background work.
func (s *Store) Close() {
	for _, t := range s.tables {
		t.reloader.Close()
	}
}

// Describe implements topicadmin.StoredConfigs.
func (s *Store) Describe(kind kmsg.ConfigResourceType, name string) ([]topicconfig.Entry, topicadmin.Fault) {
	t := s.tables[kind]
	switch {
	case t == nil:
		return s.broker.describe(name), topicadmin.Fault{}
	case name == "":
		return nil, topicadmin.Refuse(kerr.InvalidRequest, "%s name must not be empty", t.noun)
	}
	return t.describe(name)
}

// Alter implements topicadmin.StoredConfigs.
func (s *Store) Alter(ctx context.Context, e topicadmin.Edit) topicadmin.Fault {
	if t := s.tables[e.Type]; t != nil {
		return t.alter(ctx, e)
	}
	return s.broker.alter(ctx, e)
}

// Names implements topicadmin.StoredConfigs.
func (s *Store) Names(kind kmsg.ConfigResourceType) []string {
	if t := s.tables[kind]; t != nil {
		return t.names()
	}
	return nil
}

// Dynamic implements topicadmin.StoredConfigs.
func (s *Store) Dynamic(name string) bool {
	_, ok := s.broker.catalog.LookupBroker(name)
	return ok && s.broker.store != nil
}

// faultOf reports an invalid config with the given code, and any other error as the backend's.
func faultOf(err error, invalid *kerr.Error) topicadmin.Fault {
	if refused, ok := errors.AsType[topicconfig.Error](err); ok {
		return topicadmin.Refuse(invalid, "%v", refused)
	}
	return topicadmin.Failed(err)
}
