package catalog

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas"
)

// Lookup returns the version of a subject that has the schema's meaning. Of several, it returns the closest. deleted
// includes the soft-deleted versions.
func (c *Catalog) Lookup(ctx context.Context, subject string, s Schema, deleted bool) (*Version, error) {
	versions, err := c.Versions(subject, deleted)
	if err != nil {
		return nil, err
	}
	m := c.matcher()
	fixed, err := m.candidate(s.withFixedLineEnds())
	if err != nil {
		return nil, err
	}
	slices.Reverse(versions)
	return m.lookupAmong(ctx, s, fixed, versions)
}

// superseded returns the older version that a look-up of the schema finds, provided that the subject's latest version
// does not match too. Otherwise it returns nil. Its arguments are those of lookupAmong.
//
// A registration of such a schema comes from an application that was built before the latest version, and whose library
// prints the schema in its own way. As a new version, it would take the subject backwards: serializers that use the
// latest version would drop the newer fields, and later changes would be checked against a schema without them.
func (m matcher) superseded(ctx context.Context, s Schema, fixed candidate, versions []*Version) *Version {
	if len(versions) < 2 {
		return nil
	}
	found, _ := m.lookupAmong(ctx, s, fixed, versions) // Register reports the errors
	if found == nil || found == versions[0] {
		return nil
	}
	if latest, _ := m.lookupAmong(ctx, s, fixed, versions[:1]); latest != nil || ctx.Err() != nil {
		return nil
	}
	return found
}

// lookupAmong is Lookup among some versions, which have the newest first. s is the schema as it was sent. fixed is its
// candidate after schemas.FixLineEnds, which the steps of a request share, so that it is parsed only once.
//
// A lone CR does not end a // comment for parsers, so such a comment hides the lines after it. FixLineEnds then
// converts the line ends to LF. A subject may still have a version with the unfixed text. The lookup prefers
// that version, so that its clients keep their ID. Once the schema is registered again, the subject gets the
// fixed text as a variant, and the lookup returns that instead.
func (m matcher) lookupAmong(ctx context.Context, s Schema, fixed candidate, versions []*Version) (*Version, error) {
	v, err := m.search(ctx, fixed, versions)
	// Nothing needed fixing, or the search has found a variant.
	if fixed.Text == s.Text || v != nil && v.variant {
		return v, err
	}
	// Look for the text as it was sent, among the versions that were stored with unfixed line ends.
	unfixed := slices.DeleteFunc(slices.Clone(versions), func(v *Version) bool { return schemas.FixLineEnds(v.Text) == v.Text })
	if asSent, err := m.candidate(s); err == nil {
		if old, _ := m.search(ctx, asSent, unfixed); old != nil {
			return old, nil
		}
	}
	return v, cmp.Or(ctx.Err(), err)
}

// search looks for the schema among some versions, which have the newest first. It tries those with the same references
// first. Then it tries equivalent references or, for Avro without references, the origin of a generated class.
func (m matcher) search(ctx context.Context, wanted candidate, versions []*Version) (*Version, error) {
	v, err := m.find(ctx, wanted, slices.Values(versions))
	switch {
	case v != nil || ctx.Err() != nil:
	case len(wanted.References) > 0:
		v, err = m.findWithAlikeReferences(ctx, wanted, versions)
	case err == nil && wanted.Type == sr.TypeAvro:
		v, err = m.findOrigin(ctx, wanted, versions)
	}
	if v != nil {
		return v, nil
	}
	return nil, cmp.Or(ctx.Err(), err, Errorf(SchemaNotFound, "Schema not found."))
}

// findOrigin finds the Avro schema from which a Java class was generated. s is the schema in the class, which differs
// from its origin: it includes the referenced types, and may name Java's string type.
//
// It accepts the likeness schemas.Generated, which is the weakest match on the scale of schemas.Likeness.
func (m matcher) findOrigin(ctx context.Context, s candidate, among []*Version) (*Version, error) {
	origins := slices.DeleteFunc(slices.Clone(among), func(v *Version) bool {
		return v.Type != s.Type || len(v.References) == 0 && v.outline != s.outline
	})
	v, err := m.closest(ctx, s, origins, schemas.Generated)
	if v == nil || !m.isAmbiguous(v) {
		return v, err
	}
	// v is ambiguous: libraries read it differently. The class may have been generated from an earlier version that
	// equals Java's reading of v. Prefer such a version, because with its ID every library reads the records correctly.
	origins = slices.DeleteFunc(origins, func(other *Version) bool {
		return ctx.Err() != nil || s.identify().Likeness(m.identityOf(other)) < schemas.Generated || m.isAmbiguous(other)
	})
	plain, err := m.closest(ctx, s, origins, schemas.Generated)
	if err != nil {
		return nil, err
	}
	return cmp.Or(plain, v), nil
}

func (m matcher) isAmbiguous(v *Version) bool {
	return m.catalog.readings(v.Schema).Ambiguity() != schemas.Ambiguity{}
}

// findWithAlikeReferences is find, but a reference may name another version with the same meaning.
//
// A serializer looks up each file that its schema imports, and then the schema with references to the
// versions that it has found. Once another application has registered its own spelling of an imported
// file, the serializer may find that version, while the stored schema still refers to the earlier one.
func (m matcher) findWithAlikeReferences(ctx context.Context, s candidate, among []*Version) (*Version, error) {
	references := referenceMatcher{matcher: m, known: map[[2]*Version]bool{}}
	similar := slices.DeleteFunc(slices.Clone(among), func(v *Version) bool {
		return v.Type != s.Type || v.outline != s.outline || !references.referAlike(ctx, s.Schema, v.Schema)
	})
	return m.closestValid(ctx, s, similar)
}

// referenceMatcher decides whether the references of two schemas have the same meaning. It compares each pair of
// versions once, however many paths lead to it.
type referenceMatcher struct {
	matcher matcher
	known   map[[2]*Version]bool
}

// referAlike reports whether each reference of a has a counterpart in b, with the same name and subject, whose version
// is alike.
func (rm referenceMatcher) referAlike(ctx context.Context, a, b Schema) bool {
	if len(a.References) != len(b.References) {
		return false
	}
	for _, ref := range a.References {
		i := slices.IndexFunc(b.References, func(r sr.SchemaReference) bool { return r.Name == ref.Name && r.Subject == ref.Subject })
		if i < 0 {
			return false
		}
		ofA, errA := rm.matcher.catalog.referenced(a, ref, true)
		ofB, errB := rm.matcher.catalog.referenced(b, b.References[i], true)
		if cmp.Or(errA, errB, ctx.Err()) != nil || !rm.alike(ctx, ofA, ofB) {
			return false
		}
	}
	return true
}

// alike reports whether two versions have the same meaning, and so do their references.
func (rm referenceMatcher) alike(ctx context.Context, a, b *Version) bool {
	if a == b {
		return true
	}
	pair := [2]*Version{a, b}
	if _, ok := rm.known[pair]; !ok {
		rm.known[pair] = false // ends a cycle, which references from another registry may form
		rm.known[pair] = a.outline == b.outline && rm.sameMeaning(a, b) && rm.referAlike(ctx, a.Schema, b.Schema)
	}
	return rm.known[pair]
}

func (rm referenceMatcher) sameMeaning(a, b *Version) bool {
	ofA, ofB := rm.matcher.identityOf(a), rm.matcher.identityOf(b)
	return ofA.Likeness(ofB) >= schemas.SameMeaning || a.foreign && ofA.IsReprintOf(ofB) || b.foreign && ofB.IsReprintOf(ofA)
}
