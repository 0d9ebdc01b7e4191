package catalog

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas"
)

// Lookup returns the version of a subject that is closest to the schema, of those with its meaning.
func (c *Catalog) Lookup(ctx context.Context, subject string, s Schema, deleted bool) (*Version, error) {
	versions, err := c.Versions(subject, deleted)
	if err != nil {
		return nil, err
	}
	fixed, err := c.candidate(s.withFixedLineEnds())
	if err != nil {
		return nil, err
	}
	slices.Reverse(versions)
	return c.lookupAmong(ctx, s, fixed, versions)
}

// superseded returns the version that a look-up of the schema finds, if the subject's latest version
// does not match the schema too. Otherwise it returns nil. Its arguments are those of lookupAmong.
//
// Such a registration comes from an application that was built before the latest version, and whose
// library prints the schema in its own way. As a new version, it would take the subject backwards:
// serializers that use the latest version would drop the newer fields, and later changes would be
// checked against a schema without them.
func (c *Catalog) superseded(ctx context.Context, s Schema, fixed candidate, versions []*Version) *Version {
	if len(versions) < 2 {
		return nil
	}
	found, _ := c.lookupAmong(ctx, s, fixed, versions) // Register reports the errors
	if found == nil || found == versions[0] {
		return nil
	}
	if latest, _ := c.lookupAmong(ctx, s, fixed, versions[:1]); latest != nil || ctx.Err() != nil {
		return nil
	}
	return found
}

// lookupAmong is Lookup for some versions, which have the newest first. fixed is s with its line ends
// fixed. The steps of a request share it, so that they parse the schema only once.
func (c *Catalog) lookupAmong(ctx context.Context, s Schema, fixed candidate, versions []*Version) (*Version, error) {
	v, err := c.search(ctx, fixed, versions)
	if fixed.Text == s.Text || v != nil && v.variant {
		return v, err
	}
	// A text that was stored with such line ends keeps its ID, until it is registered again.
	unfixed := slices.DeleteFunc(slices.Clone(versions), func(v *Version) bool { return schemas.FixLineEnds(v.Text) == v.Text })
	if asSent, err := c.candidate(s); err == nil {
		if old, _ := c.search(ctx, asSent, unfixed); old != nil {
			return old, nil
		}
	}
	return v, cmp.Or(ctx.Err(), err)
}

// search widens the match until it finds one of some versions, which have the newest first.
func (c *Catalog) search(ctx context.Context, wanted candidate, versions []*Version) (*Version, error) {
	v, err := c.find(ctx, wanted, slices.Values(versions))
	switch {
	case v != nil || ctx.Err() != nil:
	case len(wanted.References) > 0:
		v, err = c.findWithAlikeReferences(ctx, wanted, versions)
	case err == nil && wanted.Type == sr.TypeAvro:
		v, err = c.findOrigin(ctx, wanted, versions)
	}
	if v != nil {
		return v, nil
	}
	return nil, cmp.Or(ctx.Err(), err, Errorf(SchemaNotFound, "Schema not found."))
}

// findOrigin finds the Avro schema from which a class was generated, although the class includes the
// referenced types and may name Java's string type.
func (c *Catalog) findOrigin(ctx context.Context, s candidate, among []*Version) (*Version, error) {
	origins := slices.DeleteFunc(slices.Clone(among), func(v *Version) bool {
		return v.Type != s.Type || len(v.References) == 0 && v.outline != s.outline
	})
	v, err := c.closest(ctx, s, origins, schemas.Generated)
	if v == nil || !c.isAmbiguous(v) {
		return v, err
	}
	// A class from before an ambiguous version may have Java's reading of it. It keeps the ID of its own
	// version, with which every library reads its records correctly.
	origins = slices.DeleteFunc(origins, func(other *Version) bool {
		return ctx.Err() != nil || s.identify().Likeness(c.identityOf(other)) < schemas.Generated || c.isAmbiguous(other)
	})
	plain, err := c.closest(ctx, s, origins, schemas.Generated)
	if err != nil {
		return nil, err
	}
	return cmp.Or(plain, v), nil
}

func (c *Catalog) isAmbiguous(v *Version) bool {
	return c.readings(v.Schema).Ambiguity() != schemas.Ambiguity{}
}

// findWithAlikeReferences is find, but a reference may name another version with the same meaning.
//
// A serializer looks up each file that its schema imports, and then the schema with references to the
// versions that it has found. Once another application has registered its own spelling of an imported
// file, the serializer may find that version, while the stored schema still refers to the earlier one.
func (c *Catalog) findWithAlikeReferences(ctx context.Context, s candidate, among []*Version) (*Version, error) {
	m := referenceMatcher{catalog: c, known: map[[2]*Version]bool{}}
	similar := slices.DeleteFunc(slices.Clone(among), func(v *Version) bool {
		return v.Type != s.Type || v.outline != s.outline || !m.referAlike(ctx, s.Schema, v.Schema)
	})
	return c.closestValid(ctx, s, similar)
}

// referenceMatcher compares each pair of versions once, however many paths lead to it.
type referenceMatcher struct {
	catalog *Catalog
	known   map[[2]*Version]bool
}

func (m referenceMatcher) referAlike(ctx context.Context, a, b Schema) bool {
	if len(a.References) != len(b.References) {
		return false
	}
	for _, ref := range a.References {
		i := slices.IndexFunc(b.References, func(r sr.SchemaReference) bool { return r.Name == ref.Name && r.Subject == ref.Subject })
		if i < 0 {
			return false
		}
		ofA, errA := m.catalog.referenced(a, ref, true)
		ofB, errB := m.catalog.referenced(b, b.References[i], true)
		if cmp.Or(errA, errB, ctx.Err()) != nil || !m.alike(ctx, ofA, ofB) {
			return false
		}
	}
	return true
}

func (m referenceMatcher) alike(ctx context.Context, a, b *Version) bool {
	if a == b {
		return true
	}
	pair := [2]*Version{a, b}
	if _, ok := m.known[pair]; !ok {
		m.known[pair] = false // inherited references may form a cycle
		m.known[pair] = a.outline == b.outline && m.sameMeaning(a, b) && m.referAlike(ctx, a.Schema, b.Schema)
	}
	return m.known[pair]
}

func (m referenceMatcher) sameMeaning(a, b *Version) bool {
	ofA, ofB := m.catalog.identityOf(a), m.catalog.identityOf(b)
	return ofA.Likeness(ofB) >= schemas.SameMeaning || a.foreign && ofA.IsReprintOf(ofB) || b.foreign && ofB.IsReprintOf(ofA)
}
