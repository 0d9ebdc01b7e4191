package schemas

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// Reference is the text of a schema, and the name by which another one refers to it.
type Reference = syntax.Reference

// The errors of a Resolver for the limits.
var (
	ErrManyReferences error = refusal{fmt.Errorf("the schema has more than %d references", syntax.MaxReferences)}
	ErrLargeSchema    error = refusal{fmt.Errorf("the schema and its references exceed %d MiB", maxSchemaBytes>>20)}
)

// Resolver returns the schema that a reference names. Its methods collect all that a schema refers to, directly or not.
// They differ in which version they choose if one name stands for several: see [Readings].
type Resolver func(sr.SchemaReference) (sr.Schema, error)

// Nearest prefers a schema's own references to those of its references, and so on. Among equally near ones it takes the
// highest version, so the order in which they are listed never matters. The result has the nearest last.
func (r Resolver) Nearest(root sr.Schema) ([]Reference, error) {
	c := r.nearest(root)
	return c.found, c.err
}

func (r Resolver) nearest(root sr.Schema) *collection {
	c := newCollection(r, root)
	for level := slices.Clone(root.References); len(level) > 0; {
		slices.SortFunc(level, func(a, b sr.SchemaReference) int {
			return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(b.Version, a.Version), strings.Compare(a.Subject, b.Subject))
		})
		var next []sr.SchemaReference
		for _, ref := range level {
			if s, ok := c.fetch(ref); ok {
				c.found = append(c.found, Reference{Name: ref.Name, Text: s.Schema})
				next = append(next, s.References...)
			}
		}
		level = next
	}
	slices.Reverse(c.found)
	return c
}

// FirstListed takes the first version that a depth-first search meets, as Confluent's Java client and
// release 0.7.0 do. It is for stored schemas that are not valid with the nearest ones.
func (r Resolver) FirstListed(root sr.Schema) ([]Reference, error) {
	c := r.firstListed(root)
	return c.found, c.err
}

func (r Resolver) firstListed(root sr.Schema) *collection {
	c := newCollection(r, root)
	c.descend(root)
	return c
}

// lastListed takes, of the versions with one name, the one that a depth-first search finishes last. Confluent's Python
// client does the same.
func (r Resolver) lastListed(root sr.Schema) *collection {
	c := newCollection(r, root)
	c.descendBackward(root, map[sr.SchemaReference]bool{})
	slices.Reverse(c.found)
	return c
}

// collection has the references of one reading, as a search finds them. The search stops at the first error.
type collection struct {
	resolve Resolver
	chosen  map[string]sr.SchemaReference // by name
	mixed   bool                          // a name stands for several versions
	found   []Reference
	bytes   int
	err     error
}

func newCollection(resolve Resolver, root sr.Schema) *collection {
	c := &collection{resolve: resolve, chosen: map[string]sr.SchemaReference{}}
	c.count(root)
	return c
}

func (c *collection) count(s sr.Schema) {
	c.bytes += len(s.Schema)
	if c.bytes > maxSchemaBytes {
		c.err = ErrLargeSchema
	}
}

// fetch chooses ref for its name, and resolves it. It returns false if the name has a version already, or after an
// error.
func (c *collection) fetch(ref sr.SchemaReference) (s sr.Schema, ok bool) {
	earlier, seen := c.chosen[ref.Name]
	if seen && earlier != ref {
		c.mixed = true
	}
	if seen || c.err != nil {
		return s, false
	}
	c.chosen[ref.Name] = ref
	if len(c.chosen) > syntax.MaxReferences {
		c.err = ErrManyReferences
		return s, false
	}
	s, c.err = c.resolve(ref)
	c.count(s)
	return s, c.err == nil
}

// descend searches depth first, and adds each reference after those that it refers to.
func (c *collection) descend(from sr.Schema) {
	for _, ref := range from.References {
		if s, ok := c.fetch(ref); ok {
			c.descend(s)
			c.found = append(c.found, Reference{Name: ref.Name, Text: s.Schema})
		}
	}
}

// descendBackward runs Python's search in reverse, so that the first version that it meets is the one that Python
// takes. Unlike Java, Python also follows the references of versions that it does not use. passed has the unused
// versions that have been followed, up to a limit.
func (c *collection) descendBackward(from sr.Schema, passed map[sr.SchemaReference]bool) {
	for _, ref := range slices.Backward(from.References) {
		s, ok := c.fetch(ref)
		switch {
		case ok:
			c.found = append(c.found, Reference{Name: ref.Name, Text: s.Schema})
		case c.err != nil, c.chosen[ref.Name] == ref, passed[ref], len(passed) == syntax.MaxReferences:
			continue
		default:
			passed[ref] = true
			s, c.err = c.resolve(ref)
		}
		c.descendBackward(s, passed)
	}
}

// describe returns the version that was chosen for a name.
func (c *collection) describe(name string) string {
	ref, ok := c.chosen[name]
	if !ok {
		return "no version"
	}
	return fmt.Sprintf("version %d of subject %.200s", ref.Version, ref.Subject)
}
