package catalog

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas"
)

// Define parses a schema with its references, which may be soft-deleted.
func (c *Catalog) Define(s Schema) (*schemas.Definition, error) {
	readings, err := c.resolver(s).Readings(s.plain())
	switch {
	case errors.Is(err, schemas.ErrLargeSchema):
		return nil, Errorf(TooLarge, "The schema and its references exceed %d MiB.", schemas.MaxBytes>>20)
	case errors.Is(err, schemas.ErrManyReferences):
		return nil, errManyReferences
	case err != nil:
		return nil, err
	}
	d, flaw := readings.Parse()
	if flaw == nil {
		return d, nil
	}
	// The schema may be valid only with the references that Java's client chooses, which depend on their order. Flaw
	// keeps such a schema from being registered, but one that is stored already stays usable.
	if references, err := c.resolver(s).FirstListed(s.plain()); err == nil && len(references) > 1 {
		if d, err := schemas.Parse(s.Type, s.Text, references); err == nil {
			d.Flaw = flaw
			return d, nil
		}
	}
	return nil, invalid(s, flaw)
}

// LargestSource returns the largest SourceSize among a schema and the versions of a subject. A request for that subject
// may have to parse any of them.
func (c *Catalog) LargestSource(subject string, s Schema) int {
	largest := c.SourceSize(s)
	for _, v := range c.versionsOf(subject, true) {
		largest = max(largest, c.SourceSize(v.Schema))
	}
	return largest
}

// SourceSize returns the size in bytes of a schema with its references.
func (c *Catalog) SourceSize(s Schema) int {
	if len(s.References) == 0 {
		return len(s.Text)
	}
	return c.readings(s).SourceSize()
}

// Warning is [schemas.Readings.Warning] for a schema.
func (c *Catalog) Warning(s Schema) string { return c.readings(s).Warning() }

// readings collects the references of a schema. It ignores errors, which Define reports, so some may be missing.
func (c *Catalog) readings(s Schema) schemas.Readings {
	readings, _ := c.resolver(s).Readings(s.plain())
	return readings
}

// Serialized returns a stored Protobuf schema as a descriptor in base64, even if it is not valid.
func (c *Catalog) Serialized(s Schema) (string, error) {
	d, err := c.Define(s)
	if err == nil {
		return d.Serialized(), nil
	}
	if references, err := c.resolver(s).Nearest(s.plain()); err == nil {
		if text, err := schemas.SerializeInvalid(s.Text, references); err == nil {
			return text, nil
		}
	}
	return "", err
}

// Unparsed is a stored version that this registry cannot parse, although another registry has accepted it. Err is the
// error of Define.
type Unparsed struct {
	*Version
	Err error
}

// Unparsed returns, for each subject, the newest live version that cannot be parsed, if there is one. It parses the
// whole registry. If ctx ends first, it returns the versions found so far, and the error.
func (c *Catalog) Unparsed(ctx context.Context) (found []Unparsed, _ error) {
	byID := map[int]error{}
	for v := range c.All("") {
		if err := ctx.Err(); err != nil {
			return found, err
		}
		if v.Deleted {
			continue
		}
		if _, parsed := byID[v.ID]; !parsed {
			_, byID[v.ID] = c.Define(v.Schema)
		}
		if byID[v.ID] == nil {
			continue
		}
		if last := len(found) - 1; last >= 0 && found[last].Subject == v.Subject {
			found = found[:last]
		}
		found = append(found, Unparsed{v, byID[v.ID]})
	}
	return found, nil
}

func invalid(s Schema, err error) error {
	return Errorf(InvalidSchema, "Invalid schema of type %s: %.1000s", s.Type, err)
}

func (s Schema) plain() sr.Schema {
	return sr.Schema{Type: s.Type, Schema: s.Text, References: s.References}
}

// resolver finds the references of root in the catalog, including soft-deleted versions.
func (c *Catalog) resolver(root Schema) schemas.Resolver {
	return func(ref sr.SchemaReference) (sr.Schema, error) {
		v, err := c.referenced(root, ref, true)
		if err != nil {
			return sr.Schema{}, err
		}
		return v.plain(), nil
	}
}

var errManyReferences = Errorf(TooLarge, "The schema has more than %d references.", schemas.MaxReferences)

// referenced returns the version that a reference of the schema from names. deleted allows a soft-deleted version.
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
