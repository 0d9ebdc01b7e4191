package topicconfig

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Defaults are the topic defaults that clients have set as dynamic broker configs (KIP-226).
// The keys are broker config names, such as log.retention.ms. The maps are read-only.
type Defaults struct {
	// Broker is set for the gateway's node ID, and takes precedence over Cluster.
	Broker  map[string]string
	Cluster map[string]string
}

// Equal reports whether both have the same configs.
func (d Defaults) Equal(other Defaults) bool {
	return maps.Equal(d.Broker, other.Broker) && maps.Equal(d.Cluster, other.Cluster)
}

// coarser lists the broker configs in milliseconds that have no default in Kafka. Each falls back to a config in
// hours, which DescribeConfigs lists as a synonym.
var coarser = map[string]Synonym{
	"log.retention.ms":   {"log.retention.hours", "168", kmsg.ConfigSourceDefaultConfig},
	"log.roll.ms":        {"log.roll.hours", "168", kmsg.ConfigSourceDefaultConfig},
	"log.roll.jitter.ms": {"log.roll.jitter.hours", "0", kmsg.ConfigSourceDefaultConfig},
}

// current returns the catalog that has the adopted defaults.
func (c *Catalog) current() *Catalog {
	if adopted := c.adopted.Load(); adopted != nil {
		return adopted
	}
	return c
}

// Defaults returns the dynamic defaults that are in effect.
func (c *Catalog) Defaults() Defaults { return c.current().defaults }

// LookupBroker finds a topic config by the name of the broker config that sets its default. For example,
// log.retention.ms finds retention.ms. The result's Name is that of the broker config.
func (c *Catalog) LookupBroker(name string) (Definition, bool) {
	i := slices.IndexFunc(c.defs, func(d Definition) bool { return d.Broker == name })
	if i < 0 || name == "" {
		return Definition{}, false
	}
	d := c.defs[i]
	d.Name = name
	return d, true
}

// With returns a copy of c whose dynamic defaults are replaced by defaults. It does not change c; pass the result to
// [Catalog.Adopt] for that. If a default is invalid, it returns an [Error].
func (c *Catalog) With(defaults Defaults) (*Catalog, error) {
	if err := c.checkDefaults(defaults); err != nil {
		return nil, err
	}
	next := &Catalog{
		static:   c.static,
		defaults: defaults,
		defs:     slices.Clone(c.static), // starts without c's own dynamic defaults
		entries:  plainEntries(c.static),
		byName:   map[string]*Definition{},
	}
	addUnlisted(next.byName) // the configs that are not in defs, such as iggy.format; they have no dynamic defaults
	for i := range next.defs {
		d := &next.defs[i]
		next.byName[d.Name] = d
		d.dynamic = defaults.of(d)
		if len(d.dynamic) > 0 {
			d.Default = d.dynamic[0].Value
			next.entries[i].showDynamicDefaults(d)
		}
	}
	next.plain = next.resolve(nil)
	if err := next.ValidateAll(nil); err != nil { // checks the defaults against each other
		return nil, err
	}
	return next, nil
}

// checkDefaults checks the name and the value of each default.
func (c *Catalog) checkDefaults(defaults Defaults) error {
	for _, configs := range []map[string]string{defaults.Broker, defaults.Cluster} {
		for _, name := range slices.Sorted(maps.Keys(configs)) {
			d, ok := c.LookupBroker(name)
			if !ok {
				return Error("Cannot update these configs dynamically: [" + name + "]")
			}
			if _, err := d.Canonical(configs[name]); err != nil {
				return err
			}
		}
	}
	return nil
}

// of returns the dynamic defaults of one topic config. The first takes effect.
func (d Defaults) of(config *Definition) (found []Synonym) {
	if value, ok := d.Broker[config.Broker]; ok {
		found = append(found, Synonym{config.Broker, config.canonical(value), kmsg.ConfigSourceDynamicBrokerConfig})
	}
	if value, ok := d.Cluster[config.Broker]; ok {
		found = append(found, Synonym{config.Broker, config.canonical(value), kmsg.ConfigSourceDynamicDefaultBrokerConfig})
	}
	return found
}

// showDynamicDefaults changes the entry of a config's static default, so that DescribeConfigs shows the dynamic ones first.
func (e *Entry) showDynamicDefaults(d *Definition) {
	e.Value, e.Source = d.Default, d.dynamic[0].Source
	e.Synonyms = slices.Concat(d.dynamic, e.Synonyms)
	if inHours, ok := coarser[d.Broker]; ok {
		e.Synonyms = append(e.Synonyms, inHours)
	}
}

// Adopt makes c use the defaults of a catalog that [Catalog.With] has returned. Only the store
// calls it, because it must also apply the new values to its topics.
func (c *Catalog) Adopt(next *Catalog) { c.adopted.Store(next) }

// BrokerEntries returns the topic defaults as broker configs. The caller may modify the slice, but not the synonyms
// in it.
func (c *Catalog) BrokerEntries() []Entry {
	c = c.current()
	var entries []Entry
	for i, e := range c.entries {
		e.Name = c.defs[i].Broker
		if e.Name != "" {
			entries = append(entries, e)
		}
	}
	return entries
}
