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
	if references, err := c.resolver(s).FirstListed(s.plain()); err == nil && len(references) > 1 {
		if d, err := schemas.Parse(s.Type, s.Text, references); err == nil {
			d.Flaw = flaw // so only a stored schema can depend on the order
			return d, nil
		}
	}
	return nil, invalid(s, flaw)
}

// LargestSource returns the size in bytes, with references, of the largest among a schema and the
// versions of a subject, which a request may have to parse too.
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

// readings may lack some references. Define reports those errors.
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

// Unparsed is a version that another registry has accepted, and the error of Define for it.
type Unparsed struct {
	*Version
	Err error
}

// Unparsed returns the newest such version of each subject, except for deleted ones. It parses the
// whole registry. If ctx ends first, it returns those that it has found with the error.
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
