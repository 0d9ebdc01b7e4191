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

// Resolver returns the schema that a reference names. Its methods collect all that a schema refers
// to, directly or not. They differ if one name stands for several versions.
type Resolver func(sr.SchemaReference) (sr.Schema, error)

// Nearest prefers a schema's own references to those of its references, and so on. Among equally
// near ones it takes the highest version, so their order never counts. The nearest come last.
func (r Resolver) Nearest(root sr.Schema) ([]Reference, error) {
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
	return c.found, c.err
}

// FirstListed takes the first version that a depth-first search meets, as release 0.7.0 did. It is
// for stored schemas that are not valid with the nearest ones.
func (r Resolver) FirstListed(root sr.Schema) ([]Reference, error) {
	c := newCollection(r, root)
	c.descend(root)
	return c.found, c.err
}

type collection struct {
	resolve Resolver
	seen    map[string]bool
	found   []Reference
	bytes   int
	err     error
}

func newCollection(resolve Resolver, root sr.Schema) *collection {
	c := &collection{resolve: resolve, seen: map[string]bool{}}
	c.count(root)
	return c
}

func (c *collection) count(s sr.Schema) {
	c.bytes += len(s.Schema)
	if c.bytes > maxSchemaBytes {
		c.err = ErrLargeSchema
	}
}

// fetch returns false for a name that it has seen, and after an error.
func (c *collection) fetch(ref sr.SchemaReference) (s sr.Schema, ok bool) {
	if c.err != nil || c.seen[ref.Name] {
		return s, false
	}
	c.seen[ref.Name] = true
	if len(c.seen) > syntax.MaxReferences {
		c.err = ErrManyReferences
		return s, false
	}
	s, c.err = c.resolve(ref)
	c.count(s)
	return s, c.err == nil
}

func (c *collection) descend(from sr.Schema) {
	for _, ref := range from.References {
		if s, ok := c.fetch(ref); ok {
			c.descend(s)
			c.found = append(c.found, Reference{Name: ref.Name, Text: s.Schema})
		}
	}
}
