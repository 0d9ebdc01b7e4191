package startuptopics

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/core/topicname"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// Config is the section "startup_topics". It has an entry for each topic.
type Config map[string]Topic

// Topic is a topic that exists once the gateway is ready.
type Topic struct {
	// Name is the name of a topic to create at startup, unless it exists (default "":
	// NAME). A variable needs it for a name with a dot or a capital letter, and a flag
	// for one with a dot.
	Name string `config:"name"`
	// Partitions is the number of partitions that the topic is created with (default 0:
	// topics.default_partitions).
	Partitions int32 `config:"partitions,zero"`
	// Configs are the configs that the topic is created with, as a YAML mapping or as
	// name=value items (default "": none).
	Configs []string `config:"configs"`
}

// wanted is a valid Topic.
type wanted struct {
	key, name  string // key is that of its entry
	partitions int32
	configs    map[string]string
}

// Validate reports every invalid value with its key, one per line.
func (c Config) Validate() error {
	_, err := c.topics()
	return err
}

// topics returns the topics in the order of their entries.
func (c Config) topics() (all []wanted, err error) {
	catalog, err := topicconfig.NewCatalog(nil)
	if err != nil {
		return nil, err
	}
	keys := map[string]string{} // by name, with the dots and underscores that Kafka takes as equal
	for _, entry := range slices.Sorted(maps.Keys(c)) {
		t := wanted{key: "startup_topics." + entry, name: cmp.Or(c[entry].Name, entry), partitions: c[entry].Partitions}
		invalid, unique := topicname.Check(t.name), strings.ReplaceAll(t.name, ".", "_")
		switch {
		case topicname.Reserved(t.name):
			invalid = fmt.Errorf("%s is an internal topic", t.name)
		case keys[unique] != "":
			invalid = fmt.Errorf("%s collides with the topic of %s", t.name, keys[unique])
		}
		if invalid != nil {
			err = errors.Join(err, fmt.Errorf("%s.name: %w", t.key, invalid))
		}
		if t.configs, invalid = parseConfigs(c[entry].Configs, catalog); invalid != nil {
			err = errors.Join(err, fmt.Errorf("%s.configs: %w", t.key, invalid))
		}
		keys[unique] = t.key
		all = append(all, t)
	}
	return all, err
}

func parseConfigs(items []string, catalog *topicconfig.Catalog) (configs map[string]string, err error) {
	configs = map[string]string{}
	for _, item := range items {
		name, value, found := strings.Cut(item, "=")
		if _, repeated := configs[name]; repeated {
			return nil, fmt.Errorf("%s is set twice", name)
		}
		if !found {
			return nil, fmt.Errorf(`%q is not name=value; if a value has a comma, write a list such as ["cleanup.policy=compact,delete"]`, item)
		}
		if configs[name], err = parse.KafkaConfig(name, value); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return configs, catalog.ValidateAll(configs)
}
