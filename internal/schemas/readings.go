package schemas

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/avro"
	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// An Avro schema can reach several versions of one type. For example, Order refers to version 2 of Money, and also to a
// Buyer that still refers to version 1. Each library uses one version throughout the schema, but they choose
// differently. Confluent's Java client and server take the first that they meet, and its Python client takes the last.
// This package prefers the nearest, which is the one with the most direct reference. Each choice is a "reading" of the
// schema.
//
// Avro's binary encoding has no field tags, so a record that is decoded with another reading may get other values
// without any error. Using only Java's reading would reject Python's records, and would hide a breaking change in the
// nearest version. Refusing such schemas would stop pipelines that work with Confluent's registry. So if Java's reading
// encodes records differently from the nearest, look-ups and encoders use Java's, while validation, decoding and
// compatibility checks use both.

// Readings has the references of a schema as each library collects them.
type Readings struct {
	root    sr.Schema
	nearest *collection
	// java and python are set only for an Avro schema in which the readings choose different versions.
	java, python *collection
}

// Readings fetches all that a schema refers to, and parses nothing. After an error, the result has the
// nearest references that were found before it.
func (r Resolver) Readings(root sr.Schema) (Readings, error) {
	plain := Readings{root: root, nearest: r.nearest(root)}
	if plain.nearest.err != nil || !plain.nearest.mixed || root.Type != sr.TypeAvro {
		return plain, plain.nearest.err
	}
	all := plain
	all.java, all.python = r.firstListed(root), r.lastListed(root)
	for _, c := range []*collection{all.java, all.python} {
		if errors.As(c.err, new(outage)) { // after other errors, that library cannot use the schema either
			return plain, c.err
		}
	}
	if all.disputed() == nil {
		return plain, nil
	}
	return all, nil
}

// disputed returns the names for which the readings choose different versions, sorted.
func (r Readings) disputed() (names []string) {
	for name, nearest := range r.nearest.chosen {
		java, inJava := r.java.chosen[name]
		python, inPython := r.python.chosen[name]
		if inJava && java != nearest || inPython && python != nearest {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// SourceSize returns the size in bytes of the schema with the references of its largest reading.
func (r Readings) SourceSize() int {
	size := SourceSize(r.root.Schema, r.nearest.found)
	if r.java == nil {
		return size
	}
	return max(size, SourceSize(r.root.Schema, r.java.found), SourceSize(r.root.Schema, r.python.found))
}

// References returns the references that identify the schema and encode its records. Normally those are the nearest
// ones, and other is nil. If Java's reading has another encoding, references has Java's, and other has the nearest.
func (r Readings) References() (references, other []Reference) {
	if r.java == nil {
		return r.nearest.found, nil
	}
	if java := r.encoding(r.java); java == (syntax.Digest{}) || java == r.encoding(r.nearest) {
		return r.nearest.found, nil
	}
	return r.java.found, r.nearest.found
}

// encoding identifies how a reading encodes records. It is zero if the reading is incomplete or cannot be parsed.
func (r Readings) encoding(c *collection) syntax.Digest {
	if c.err != nil {
		return syntax.Digest{}
	}
	return avro.Encoding(r.root.Schema, c.found)
}

// Ambiguity identifies how each reading of a schema encodes records. It is zero if they all agree. Java's and Python's
// readings depend on the order of the references, so two schemas that differ only in that order can differ in this.
type Ambiguity struct{ java, python, nearest syntax.Digest }

// Ambiguity returns the schema's ambiguity. It parses the schema only if the readings choose different versions.
func (r Readings) Ambiguity() Ambiguity {
	if r.java == nil {
		return Ambiguity{}
	}
	a := Ambiguity{r.encoding(r.java), r.encoding(r.python), r.encoding(r.nearest)}
	if a.java == a.python && a.java == a.nearest {
		return Ambiguity{}
	}
	return a
}

// maxNamedTypes limits the types that a warning names.
const maxNamedTypes = 5

// Warning names the types that make the schema ambiguous, their versions and the remedy. It is empty
// if the Ambiguity is zero.
func (r Readings) Warning() string {
	if r.Ambiguity() == (Ambiguity{}) {
		return ""
	}
	disputed := r.disputed()
	var types []string
	for _, name := range disputed[:min(len(disputed), maxNamedTypes)] {
		types = append(types, fmt.Sprintf("of %.200s, Java uses %s, Python uses %s, and the most direct reference is to %s",
			name, r.java.describe(name), r.python.describe(name), r.nearest.describe(name)))
	}
	if more := len(disputed) - len(types); more > 0 {
		types = append(types, fmt.Sprintf("%d more", more))
	}
	return "the schema reaches versions of one type that are encoded differently, so clients may misread each other's records (" +
		strings.Join(types, "; ") + "); move all references to one version"
}

// ErrAmbiguous is in [Decoded.Incomplete] if a record fits two readings of its schema, with different values.
var ErrAmbiguous = errors.New("the schema reaches several versions of one type, and the record has other values in each; these are the values that Java reads")

// eitherCodec encodes with Java's reading, and falls back on the nearest for a record that does not fit it.
type eitherCodec struct {
	codec.Codec
	nearest codec.Codec
}

func (c eitherCodec) Size() int { return c.Codec.Size() + c.nearest.Size() }

func (c eitherCodec) Validate(ctx context.Context, payload []byte) error {
	err := c.Codec.Validate(ctx, payload)
	if err != nil && c.nearest.Validate(ctx, payload) == nil {
		return nil
	}
	return err
}

// Decode decodes with both readings, and returns Java's result unless the nearest reading fits the record better.
func (c eitherCodec) Decode(payload []byte) (codec.Decoded, error) {
	java, javaErr := c.Codec.Decode(payload)
	nearest, nearestErr := c.nearest.Decode(payload)
	javaFits := javaErr == nil && java.Incomplete == nil
	nearestFits := nearestErr == nil && nearest.Incomplete == nil
	switch {
	case javaFits && nearestFits && !bytes.Equal(java.JSON, nearest.JSON):
		java.Incomplete = ErrAmbiguous
	case !javaFits && nearestFits, javaErr != nil && nearestErr == nil:
		return nearest, nil
	}
	return java, javaErr
}
