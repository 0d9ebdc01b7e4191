// Package topicdefaults is the part of backend.TopicDefaults that both stores share. The
// defaults are one JSON value in backend.Entries.
package topicdefaults

import (
	"encoding/json"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// The kind and name of the entry.
const (
	Kind = format.KindBrokerConfigs
	Name = "brokers"
)

type stored struct {
	Broker  map[string]string `json:"broker,omitempty"`
	Cluster map[string]string `json:"cluster,omitempty"`
}

// Resolver is a store's source of topic configs. Only a *topicconfig.Catalog has dynamic defaults.
type Resolver interface {
	Resolve(overrides map[string]string) topicconfig.Config
}

// Load passes a stored value, which is nil if there is none, to the catalog. It reports whether
// that changed the defaults.
func Load(configs Resolver, value []byte) (changed bool, err error) {
	catalog, ok := configs.(*topicconfig.Catalog)
	if !ok {
		return false, nil
	}
	var s stored
	if value != nil {
		if err := format.CheckEntry(Kind, Name, value); err != nil {
			return false, err
		}
		if err := json.Unmarshal(value, &s); err != nil {
			return false, fmt.Errorf("read the stored broker configs: %w", err)
		}
	}
	if catalog.Defaults().Equal(topicconfig.Defaults(s)) {
		return false, nil
	}
	next, err := catalog.With(topicconfig.Defaults(s))
	if err != nil {
		return false, fmt.Errorf("read the stored broker configs: %w", err)
	}
	catalog.Adopt(next)
	return true, nil
}

// Prepare applies a change to the present defaults, without putting it into effect. It returns a catalog with the
// result, and its encoded value. The caller stores that value, and then passes it to Load.
func Prepare(configs Resolver, change func(topicconfig.Defaults) (topicconfig.Defaults, error)) (*topicconfig.Catalog, []byte, error) {
	catalog, ok := configs.(*topicconfig.Catalog)
	if !ok {
		return nil, nil, &backend.ConfigError{Name: Name, Reason: "the store was created with fixed topic defaults"}
	}
	defaults, err := change(catalog.Defaults())
	if err != nil {
		return nil, nil, err
	}
	next, err := catalog.With(defaults)
	if err != nil {
		return nil, nil, err
	}
	value, err := json.Marshal(stored(defaults))
	return next, value, err
}
