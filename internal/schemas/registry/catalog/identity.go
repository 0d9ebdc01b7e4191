package catalog

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas"
)

// matcher finds the stored versions that match the schema of a request, by content or by meaning. It only reads the
// catalog. This file compares a schema with given versions, and lookup.go has the steps of a look-up.
type matcher struct{ catalog storedSchemas }

// storedSchemas is the part of a Catalog that a matcher uses.
type storedSchemas interface {
	Define(Schema) (*schemas.Definition, error)
	readings(Schema) schemas.Readings
	referenced(from Schema, ref sr.SchemaReference, deleted bool) (*Version, error)
	under(key string) iter.Seq[*Version]
}

func (c *Catalog) matcher() matcher { return matcher{catalog: c} }

// candidate is the schema of a request. Its functions parse it on first use and keep the result, so a request whose
// text is stored already may need no parsing.
type candidate struct {
	Schema
	define    func() (*schemas.Definition, error)
	identify  func() *schemas.Identity
	ambiguity func() schemas.Ambiguity
	outline   schemas.Outline
}

// candidate checks the schema of a request, and pins its references to versions.
func (m matcher) candidate(s Schema) (candidate, error) {
	switch {
	case schemas.IsSet(s.Metadata):
		return candidate{}, Unsupported("metadata")
	case schemas.IsSet(s.RuleSet):
		return candidate{}, Unsupported("rule sets")
	case strings.TrimSpace(s.Text) == "":
		return candidate{}, invalid(s, errors.New("the schema is empty"))
	case len(s.References) > schemas.MaxReferences:
		return candidate{}, errManyReferences
	}
	s.Metadata, s.RuleSet, s.References = nil, nil, slices.Clone(s.References)
	for i, ref := range s.References {
		v, err := m.catalog.referenced(s, ref, ref.Version != Latest)
		if err != nil {
			return candidate{}, err
		}
		if slices.ContainsFunc(s.References[:i], func(r sr.SchemaReference) bool {
			return r.Name == ref.Name && (r.Subject != v.Subject || r.Version != v.Version)
		}) {
			return candidate{}, invalid(s, fmt.Errorf("two references have the name %.100q", ref.Name))
		}
		s.References[i].Subject, s.References[i].Version = v.Subject, v.Version
	}
	return candidate{
		Schema:    s,
		define:    sync.OnceValues(func() (*schemas.Definition, error) { return m.catalog.Define(s) }),
		identify:  sync.OnceValue(func() *schemas.Identity { return m.identify(s) }),
		ambiguity: sync.OnceValue(func() schemas.Ambiguity { return m.catalog.readings(s).Ambiguity() }),
		outline:   schemas.OutlineOf(s.Type, s.Text),
	}, nil
}

// find returns the version in among that has the schema's meaning. If there is none, it returns nil, with an error if
// the schema cannot be parsed.
func (m matcher) find(ctx context.Context, s candidate, among iter.Seq[*Version]) (*Version, error) {
	return m.closestValid(ctx, s, s.similar(among))
}

// closestValid is like find, for versions whose references are known to match those of the schema.
func (m matcher) closestValid(ctx context.Context, s candidate, among []*Version) (*Version, error) {
	v, err := m.closest(ctx, s, among, schemas.Reprinted)
	if v == nil && err == nil {
		_, err = s.define()
	}
	return v, err
}

// shareable returns the similar versions of all subjects whose ID and text a new version may share. That excludes
// versions with metadata or rules.
func (m matcher) shareable(s candidate) []*Version {
	return slices.DeleteFunc(s.similar(m.catalog.under(outlineKey(s.outline))), func(v *Version) bool { return v.Metadata != nil || v.RuleSet != nil })
}

// similar returns the versions that may match the schema, because they have its format, outline and references. It
// parses nothing.
func (s candidate) similar(among iter.Seq[*Version]) (similar []*Version) {
	for v := range among {
		if v.Type == s.Type && v.outline == s.outline && sameReferences(v.References, s.References) {
			similar = append(similar, v)
		}
	}
	return similar
}

// encodedAlike drops the similar versions whose records would be encoded differently from the schema's. Similar
// versions may list the same references in another order. If an Avro schema reaches several versions of one type, that
// order decides which version a library uses: see [schemas.Readings].
func (m matcher) encodedAlike(ctx context.Context, s candidate, among []*Version) []*Version {
	if s.Type != sr.TypeAvro || len(s.References) == 0 {
		return among
	}
	known := map[string]bool{} // many subjects can have the same references
	return slices.DeleteFunc(slices.Clone(among), func(v *Version) bool {
		if slices.Equal(v.References, s.References) {
			return false
		}
		key := fmt.Sprintf("%#v", v.References)
		if _, ok := known[key]; !ok && ctx.Err() == nil {
			known[key] = m.catalog.readings(Schema{Type: s.Type, Text: s.Text, References: v.References}).Ambiguity() == s.ambiguity()
		}
		return !known[key]
	})
}

// withSameText returns the first version with the schema's text, or else with the text that would be stored.
func (s candidate) withSameText(among []*Version) *Version {
	for _, v := range among {
		if v.Text == s.Text {
			return v
		}
	}
	for _, v := range among {
		if d, err := s.define(); err == nil && v.Text == d.Text {
			return v
		}
	}
	return nil
}

// withSameContent returns one of the similar versions that has the schema's content, or nil.
func (m matcher) withSameContent(ctx context.Context, s candidate, among []*Version) (*Version, error) {
	// similar has compared the references in one direction only, in which a version with [A, A] matches a schema with
	// [A, B]. So compare them in the other direction too.
	among = slices.DeleteFunc(slices.Clone(among), func(v *Version) bool { return !sameReferences(s.References, v.References) })
	among = m.encodedAlike(ctx, s, among)
	if v := s.withSameText(among); v != nil {
		return v, nil
	}
	var same []*Version
	for v, stored := range m.identities(ctx, among) {
		if s.identify().SameContent(stored) {
			same = append(same, v)
		}
	}
	return m.breakTie(ctx, s, same)
}

// closest returns the version that is most like the schema, or nil if none has a likeness of at least least. Only a
// foreign version can match as a reprint by Karapace.
func (m matcher) closest(ctx context.Context, s candidate, among []*Version, least schemas.Likeness) (*Version, error) {
	among = m.encodedAlike(ctx, s, among)
	if v := s.withSameText(among); v != nil {
		return v, nil
	}
	var best []*Version
	for v, stored := range m.identities(ctx, among) {
		likeness := s.identify().Likeness(stored)
		if likeness < least || likeness == schemas.Reprinted && !v.foreign {
			continue
		}
		if likeness > least {
			best, least = nil, likeness
		}
		best = append(best, v)
		if likeness == schemas.SameFingerprint && !v.variant {
			break
		}
	}
	return m.breakTie(ctx, s, best)
}

// breakTie chooses among versions that are equally like the schema. tied has the newest first, and may be empty, in
// which case the result is nil.
//
// It takes the newest version that is not a variant, unless a variant that came after it is closer to the schema's
// text.
func (m matcher) breakTie(ctx context.Context, s candidate, tied []*Version) (best *Version, _ error) {
	if err := ctx.Err(); err != nil || len(tied) == 0 {
		return nil, err
	}
	if i := slices.IndexFunc(tied, func(v *Version) bool { return !v.variant }); i >= 0 {
		tied = tied[:i+1]
	}
	if len(tied) == 1 {
		return tied[0], nil
	}
	wanted, shortest := s.content(), math.MaxInt
	for _, v := range slices.Backward(tied) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if s.identify().SameContent(m.identityOf(v)) {
			return v, nil
		}
		if distance := wanted.Distance(schemas.ContentOf(v.Type, v.Text)); distance < shortest {
			best, shortest = v, distance
		}
	}
	return best, nil
}

// content returns the content of the schema. For a Protobuf descriptor, that is the content of its source code.
func (s candidate) content() schemas.Content {
	if d, err := s.define(); err == nil {
		return schemas.ContentOf(s.Type, d.Text)
	}
	return schemas.ContentOf(s.Type, s.Text)
}

// identities yields each version with its identity. It stops early if ctx ends. The versions cache their identities, so
// a request that is repeated after a timeout gets further.
func (m matcher) identities(ctx context.Context, versions []*Version) iter.Seq2[*Version, *schemas.Identity] {
	return func(yield func(*Version, *schemas.Identity) bool) {
		byGUID := map[string]*schemas.Identity{} // many subjects can share a schema
		for _, v := range versions {
			if ctx.Err() != nil {
				return
			}
			if byGUID[v.GUID] == nil {
				byGUID[v.GUID] = m.identityOf(v)
			}
			if !yield(v, byGUID[v.GUID]) {
				return
			}
		}
	}
}

// identityOf returns the identity of a stored version, and caches it there.
func (m matcher) identityOf(v *Version) *schemas.Identity {
	if known := v.identity.Load(); known != nil {
		return known
	}
	id := m.identify(v.Schema)
	v.identity.Store(id)
	return id
}

func (m matcher) identify(s Schema) *schemas.Identity {
	references, _ := m.catalog.readings(s).References() // a schema has an identity even if some are missing
	return schemas.Identify(s.Type, s.Text, references)
}

func newestFirst(versions []*Version) iter.Seq[*Version] {
	versions = slices.Clone(versions)
	slices.Reverse(versions)
	return slices.Values(versions)
}
