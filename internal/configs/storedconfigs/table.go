package storedconfigs

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/entrysync"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// The longest resource name and config value, in bytes.
const (
	maxName  = 1024
	maxValue = 4096
)

// configs are the values that are set on one resource, in canonical form.
type configs map[string]string

// schema describes one type of resource.
type schema struct {
	kind   string // in backend.Entries
	noun   string // in messages
	source kmsg.ConfigSource
	// limit is the maximum number of resources with configs.
	limit int
	// defaults are the entries of a resource without configs, sorted by name.
	defaults []topicconfig.Entry
	// unknown and emptyName are the faults for an unknown config and for an empty resource name.
	unknown   func(config string) topicadmin.Fault
	emptyName topicadmin.Fault
	// validate checks a resource's configs, whose types are right.
	validate func(configs) topicadmin.Fault
	// changed, which may be nil, receives all resources after each change.
	changed func(map[string]configs)
}

func (s *schema) lookup(name string) (topicconfig.Definition, bool) {
	for _, e := range s.defaults {
		if e.Name == name {
			return topicconfig.Definition{Name: name, Type: e.Type, Default: e.Value}, true
		}
	}
	return topicconfig.Definition{}, false
}

// table holds the resources of one type in memory, and writes changes through to the backend.
// Each resource is one entry, whose value is a JSON object.
type table struct {
	schema
	entries backend.Entries
	// reloader calls load if the stored entries may differ from all: after a change through another gateway, or after
	// a write whose outcome is unknown. Its lock is held during a change.
	reloader *entrysync.Reader
	all      atomic.Pointer[map[string]configs] // replaced, never modified
}

func newTable(entries backend.Entries, s schema) *table {
	t := &table{schema: s, entries: entries}
	t.reloader = entrysync.New(entries, s.kind, t.load)
	t.all.Store(&map[string]configs{})
	return t
}

// current returns all resources, after waiting for a reload that is under way. If a change cannot be loaded, the
// earlier configs stay in force, and the error says so.
func (t *table) current() (map[string]configs, error) {
	err := t.reloader.Await(context.Background())
	return *t.all.Load(), err
}

func (t *table) get(name string) configs {
	all, _ := t.current()
	return all[name]
}

func (t *table) names() []string {
	all, _ := t.current()
	return slices.Sorted(maps.Keys(all))
}

func (t *table) publish(all map[string]configs) {
	t.all.Store(&all)
	if t.changed != nil {
		t.changed(all)
	}
}

func (t *table) load(ctx context.Context) error {
	stored, err := t.entries.Entries(ctx, t.kind)
	if err != nil {
		return fmt.Errorf("read the stored %s: %w", t.kind, err)
	}
	all := make(map[string]configs, len(stored))
	for name, value := range stored {
		if err := format.CheckEntry(t.kind, name, value); err != nil {
			return err
		}
		var c configs
		if err := json.Unmarshal(value, &c); err != nil {
			return fmt.Errorf("read the stored %s of %q: %w", t.kind, name, err)
		}
		all[name] = c
	}
	t.publish(all)
	return nil
}

func (t *table) describe(name string) ([]topicconfig.Entry, topicadmin.Fault) {
	all, err := t.current()
	if err != nil {
		return nil, topicadmin.Failed(err)
	}
	entries, set := slices.Clone(t.defaults), all[name]
	for i := range entries {
		e := &entries[i]
		if value, ok := set[e.Name]; ok {
			e.Value, e.Source = value, t.source
			e.Synonyms = append([]topicconfig.Synonym{{Name: e.Name, Value: value, Source: t.source}}, e.Synonyms...)
		}
	}
	return entries, topicadmin.Fault{}
}

func (t *table) alter(ctx context.Context, e topicadmin.Edit) topicadmin.Fault {
	switch {
	case e.Name == "":
		return t.emptyName
	case len(e.Name) > maxName:
		return topicadmin.Refuse(kerr.InvalidRequest, "%s name must not be longer than %d bytes to have configs", t.noun, maxName)
	}
	if err := t.reloader.Lock(ctx); err != nil {
		return topicadmin.Failed(err)
	}
	defer t.reloader.Unlock()
	all := *t.all.Load()
	next, fault := t.apply(all[e.Name], e)
	switch {
	case !fault.OK():
		return fault
	case len(next) > 0 && all[e.Name] == nil && len(all) >= t.limit:
		return topicadmin.Refuse(kerr.PolicyViolation, "At most %d resources of this type can have configs.", t.limit)
	case e.ValidateOnly:
		return topicadmin.Fault{}
	}
	return topicadmin.Failed(t.store(ctx, e.Name, next))
}

// apply returns the validated configs after an edit.
func (t *table) apply(present configs, e topicadmin.Edit) (configs, topicadmin.Fault) {
	if e.Replace {
		present = nil
	}
	next, err := topicconfig.ApplyChanges(present, e.Changes, t.lookup)
	if err != nil {
		return nil, faultOf(err, kerr.InvalidConfig)
	}
	for _, name := range slices.Sorted(maps.Keys(next)) {
		d, known := t.lookup(name)
		switch {
		case !known:
			return nil, t.unknown(name)
		case len(next[name]) > maxValue || !utf8.ValidString(next[name]):
			return nil, topicadmin.Refuse(kerr.InvalidConfig, "The value of %s must be UTF-8 of at most %d bytes.", name, maxValue)
		}
		if next[name], err = d.Canonical(next[name]); err != nil {
			return nil, faultOf(err, kerr.InvalidConfig)
		}
	}
	return next, t.validate(next)
}

// store writes a resource, or deletes it if it has no configs; the lock is held.
func (t *table) store(ctx context.Context, name string, c configs) (err error) {
	all := maps.Clone(*t.all.Load())
	delete(all, name)
	var value []byte
	if len(c) > 0 {
		if value, err = json.Marshal(c); err != nil {
			return err
		}
		all[name] = c
	}
	if err := t.entries.ChangeEntries(ctx, t.kind, map[string][]byte{name: value}); err != nil {
		t.reloader.Ended(err) // reloads if the write may have been stored after all
		return err
	}
	t.publish(all)
	return nil
}
