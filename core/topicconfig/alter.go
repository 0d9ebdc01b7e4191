package topicconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Change is one operation of an IncrementalAlterConfigs request (KIP-339).
type Change struct {
	Name string
	Op   kmsg.IncrementalAlterConfigOp
	// Value is ignored by a delete.
	Value string
}

// Apply applies changes, in order, to a copy of a topic's present overrides, and returns the copy. If a change or the
// result is invalid, it returns only an [Error]. Deleting a config that is not set is no error. Append and subtract
// work on list configs, and start from the default if the topic has no override.
func (c *Catalog) Apply(present map[string]string, changes []Change) (map[string]string, error) {
	after, err := ApplyChanges(present, changes, c.Lookup)
	if err == nil {
		err = c.ValidateAll(after)
	}
	if err != nil {
		return nil, err
	}
	return after, nil
}

// ApplyChanges is [Catalog.Apply] for any set of definitions. It does not validate the result.
func ApplyChanges(present map[string]string, changes []Change, lookup func(name string) (Definition, bool)) (map[string]string, error) {
	after := maps.Clone(present)
	if after == nil {
		after = map[string]string{}
	}
	for _, ch := range changes {
		switch ch.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			after[ch.Name] = ch.Value
		case kmsg.IncrementalAlterConfigOpDelete:
			delete(after, ch.Name)
		case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
			d, ok := lookup(ch.Name)
			if !ok || d.Type != list {
				return nil, Error(fmt.Sprintf("Can't %s to key %s because its type is not LIST.", ch.Op, ch.Name))
			}
			value, ok := after[ch.Name]
			if !ok {
				value = d.Default
			}
			after[ch.Name] = alterList(value, ch)
		}
	}
	return after, nil
}

// alterList applies an append or a subtract to a list value. An append adds the given items that the list lacks. A
// subtract removes one occurrence for each given item. A list can be as long as a request, so both use maps to take
// linear time.
func alterList(value string, ch Change) string {
	items, given := splitList(value), splitList(ch.Value)
	if ch.Op == kmsg.IncrementalAlterConfigOpAppend {
		present := make(map[string]bool, len(items))
		for _, item := range items {
			present[item] = true
		}
		for _, item := range given {
			if !present[item] {
				present[item] = true
				items = append(items, item)
			}
		}
		return strings.Join(items, ",")
	}
	remove := make(map[string]int, len(given))
	for _, item := range given {
		remove[item]++
	}
	items = slices.DeleteFunc(items, func(item string) bool {
		remove[item]--
		return remove[item] >= 0
	})
	return strings.Join(items, ",")
}
