package topicadmin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// StoredConfigs holds the dynamic configs of the broker, of groups and of client metrics
// subscriptions. Callers check authorization and the broker's name first.
type StoredConfigs interface {
	// Describe returns the configs of a resource. For the broker these are the topic defaults;
	// for the empty broker name, only those that are set for the cluster.
	Describe(kind kmsg.ConfigResourceType, name string) ([]topicconfig.Entry, Fault)
	// Alter changes one resource atomically.
	Alter(ctx context.Context, e Edit) Fault
	// Names returns the groups or subscriptions that have configs, sorted.
	Names(kind kmsg.ConfigResourceType) []string
	// Dynamic reports whether a broker config can be changed.
	Dynamic(brokerConfig string) bool
}

// Edit is a change of one resource's configs.
type Edit struct {
	Type    kmsg.ConfigResourceType
	Name    string
	Changes []topicconfig.Change
	// Replace deletes the configs that Changes does not name.
	Replace      bool
	ValidateOnly bool
}

// StaticEntry returns a broker config from the gateway's configuration, without its type.
func StaticEntry(b settings.Broker, name string) topicconfig.Entry {
	e := topicconfig.Entry{Name: name, Value: b.Values[name], Source: kmsg.ConfigSourceDefaultConfig}
	if b.Set[name] {
		e.Source = kmsg.ConfigSourceStaticBrokerConfig
	}
	e.Synonyms = []topicconfig.Synonym{{Name: name, Value: e.Value, Source: e.Source}}
	if value, ok := b.Defaults[name]; ok {
		e.Synonyms = append(e.Synonyms, topicconfig.Synonym{Name: name, Value: value, Source: kmsg.ConfigSourceDefaultConfig})
	}
	return e
}
