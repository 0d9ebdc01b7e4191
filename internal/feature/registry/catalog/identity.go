package catalog

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/feature/schemas"
)

// Define parses a schema with its references, which may be soft-deleted.
func (c *Catalog) Define(s Schema) (*schemas.Definition, error) {
	r := resolver{catalog: c, seen: map[string]bool{}}
	if err := r.collect(s); err != nil {
		return nil, err
	}
	d, err := schemas.Parse(s.Type, s.Text, r.found)
	if err != nil {
		return nil, invalid(s, err)
	}
	return d, nil
}

func invalid(s Schema, err error) error {
	return Errorf(InvalidSchema, "Invalid schema of type %s: %.1000s", s.Type, err)
}

// resolver collects the schemas that a schema refers to, directly or not.
type resolver struct {
	catalog *Catalog
	seen    map[string]bool
	found   []schemas.Reference // each after those that it refers to
	bytes   int
}

func (r *resolver) collect(s Schema) error {
	if r.bytes += len(s.Text); r.bytes > schemas.MaxBytes {
		return Errorf(TooLarge, "The schema and its references exceed %d MiB.", schemas.MaxBytes>>20)
	}
	for _, ref := range s.References {
		if r.seen[ref.Name] {
			continue
		}
		if r.seen[ref.Name] = true; len(r.seen) > schemas.MaxReferences {
			return errManyReferences
		}
		v, err := r.catalog.referenced(s, ref, true)
		if err == nil {
			err = r.collect(v.Schema)
		}
		if err != nil {
			return err
		}
		r.found = append(r.found, schemas.Reference{Name: ref.Name, Text: v.Text})
	}
	return nil
}

var errManyReferences = Errorf(TooLarge, "The schema has more than %d references.", schemas.MaxReferences)

func (c *Catalog) referenced(from Schema, ref sr.SchemaReference, deleted bool) (*Version, error) {
	v, err := c.Version(inDefaultContext(ref.Subject), ref.Version, deleted)
	switch {
	case inOtherContext(ref.Subject):
		return nil, Unsupported("contexts")
	case err != nil:
		return nil, invalid(from, fmt.Errorf("reference %.100q: subject %.100q has no version %d", ref.Name, ref.Subject, ref.Version))
	case v.Type != from.Type:
		return nil, invalid(from, fmt.Errorf("reference %.100q is a schema of type %s", ref.Name, v.Type))
	}
	return v, nil
}

// candidate is the schema of a request. It is parsed only if its text is not known.
type candidate struct {
	Schema
	define func() (*schemas.Definition, error)
}

// candidate checks the schema of a request, and pins its references to versions.
func (c *Catalog) candidate(s Schema) (candidate, error) {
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
		v, err := c.referenced(s, ref, ref.Version != Latest)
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
	return candidate{s, sync.OnceValues(func() (*schemas.Definition, error) { return c.Define(s) })}, nil
}

// find returns the first of some versions that has the same schema, or nil. It prefers the same text
// to the same parsed form.
func (c *Catalog) find(ctx context.Context, s candidate, among iter.Seq[*Version]) (*Version, error) {
	var similar []*Version
	for v := range among {
		if v.Type == s.Type && sameReferences(v.References, s.References) {
			if v.Text == s.Text {
				return v, nil
			}
			similar = append(similar, v)
		}
	}
	d, err := s.define()
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(similar, func(v *Version) bool { return v.Text == d.Text }); i >= 0 {
		return similar[i], nil
	}
	for _, v := range similar {
		if err := ctx.Err(); err != nil {
			return nil, err // the fingerprints so far are kept for the next attempt
		}
		if d.MayEqual(v.Text) && c.fingerprint(v) == d.Fingerprint {
			return v, nil
		}
	}
	return nil, nil
}

// fingerprint returns zeros for a stored schema that cannot be parsed.
func (c *Catalog) fingerprint(v *Version) (sum [sha256.Size]byte) {
	if known := v.fingerprint.Load(); known != nil {
		return *known
	}
	if d, err := c.Define(v.Schema); err == nil {
		sum = d.Fingerprint
	}
	v.fingerprint.Store(new(sum))
	return sum
}

func newestFirst(versions []*Version) iter.Seq[*Version] {
	versions = slices.Clone(versions)
	slices.Reverse(versions)
	return slices.Values(versions)
}

// Lookup returns the newest version of a subject that has the schema.
func (c *Catalog) Lookup(ctx context.Context, subject string, s Schema, deleted bool) (*Version, error) {
	versions, err := c.Versions(subject, deleted)
	if err != nil {
		return nil, err
	}
	wanted, err := c.candidate(s)
	if err != nil {
		return nil, err
	}
	v, err := c.find(ctx, wanted, newestFirst(versions))
	if v == nil && err == nil {
		err = Errorf(SchemaNotFound, "Schema not found.")
	}
	return v, err
}

// maxConflicts is how many conflicts are worth finding.
const maxConflicts = 10

// Check returns why a schema cannot follow a version of a subject, at the subject's compatibility
// level. With the version 0, it checks the versions that a registration would.
func (c *Catalog) Check(ctx context.Context, subject string, version int, s Schema) ([]string, error) {
	earlier := c.comparedVersions(subject)
	if version != 0 {
		v, err := c.Version(subject, version, false)
		if err != nil && version != Latest {
			return nil, Errorf(VersionNotFound, "Version %d not found.", version)
		} else if err != nil {
			return nil, err
		}
		earlier = []*Version{v}
	}
	updated, err := c.candidate(s)
	if err != nil {
		return nil, err
	}
	return c.conflicts(ctx, subject, updated, earlier)
}

func (c *Catalog) comparedVersions(subject string) []*Version {
	versions := c.versionsOf(subject, false)
	if strings.HasSuffix(c.Level(subject), "_TRANSITIVE") {
		return versions
	}
	return versions[max(len(versions)-1, 0):]
}

// conflicts fails if the schema is not valid for a new version.
func (c *Catalog) conflicts(ctx context.Context, subject string, s candidate, earlier []*Version) (found []string, err error) {
	updated, err := s.define()
	if err != nil {
		return nil, err
	}
	if updated.Flaw != nil {
		return nil, invalid(s.Schema, updated.Flaw)
	}
	level := strings.TrimSuffix(c.Level(subject), "_TRANSITIVE")
	for v := range newestFirst(earlier) {
		if level == "NONE" || len(found) >= maxConflicts || ctx.Err() != nil {
			break
		}
		old, err := c.Define(v.Schema)
		switch {
		case err != nil:
			found = append(found, fmt.Sprintf("version %d cannot be compared: %v", v.Version, err))
			continue
		case old.Fingerprint == updated.Fingerprint && sameReferences(v.References, s.References):
			continue
		}
		if level != "FORWARD" {
			if err := updated.Reads(old); err != nil {
				found = append(found, fmt.Sprintf("the new schema (reader) cannot read data of version %d (writer): %v", v.Version, err))
			}
		}
		if level != "BACKWARD" {
			if err := old.Reads(updated); err != nil {
				found = append(found, fmt.Sprintf("version %d (reader) cannot read data of the new schema (writer): %v", v.Version, err))
			}
		}
	}
	return found, ctx.Err()
}
