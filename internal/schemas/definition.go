package schemas

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/franz-go/pkg/sr"
)

// The limits on a schema together with the schemas that it refers to. A registry that keeps to them
// has only schemas that this package can use.
const (
	MaxBytes      = maxSchemaBytes
	MaxReferences = maxReferences
)

const (
	// maxSchemaDepth limits the nesting of a schema's text, and maxNameBytes a name, which every
	// name inside it repeats.
	maxSchemaDepth = 200
	maxNameBytes   = 2000
	// maxSteps and maxCompareDepth limit one comparison. Types can refer to each other, so a short
	// schema can describe more paths than could ever be followed.
	maxSteps        = 2_000_000
	maxCompareDepth = 1000
)

var (
	errSchemaTooDeep = fmt.Errorf("the schema is nested deeper than %d levels", maxSchemaDepth)
	errLongName      = fmt.Errorf("a name is longer than %d bytes", maxNameBytes)
)

// Definition is a parsed schema, as a registry needs it. It is immutable.
type Definition struct {
	Type sr.SchemaType
	// Text is the form in which to store the schema: JSON without white space, and Protobuf as
	// source code even if it came as a descriptor.
	Text string
	// Fingerprint is equal for texts that differ only in their layout. It ignores references. It must
	// stay as in release 0.7.0, because it chooses among stored schemas with one meaning: see [Likeness].
	Fingerprint [sha256.Size]byte
	// Flaw is a violation of the format's specification in spite of which the schema can be
	// compared. A registry refuses such a schema if it is new, but may have inherited one.
	Flaw error
	// InvalidNames are those that Avro's libraries refuse, unless they are told not to check names.
	InvalidNames []InvalidName

	avro     *avroType
	protobuf *protobufDefinition
	json     *jsonschema.Schema
	// jsonWhole has json and the possible targets of its dynamic references. It is nil if they are unknown.
	jsonWhole []*jsonschema.Schema
}

// Parse parses a schema. references has all that it needs, as a [Resolver] returns it.
// Nothing is loaded from files or from the network.
func Parse(format sr.SchemaType, text string, references []Reference) (d *Definition, err error) {
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("the schema is empty")
	}
	defer recoverParser(&err)
	sources := sourcesOf(references)
	switch format {
	case sr.TypeAvro:
		return defineAvro(text, sources)
	case sr.TypeProtobuf:
		return defineProtobuf(text, sources)
	}
	return defineJSON(text, sources)
}

// recoverParser turns a panic into an error, because the libraries are not meant for hostile input.
func recoverParser(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the schema cannot be parsed: %v", cause)
	}
}

// Reads returns nil if a consumer with this schema can read all data of a producer with the schema
// writer. Otherwise it names the field and the reason. What cannot be decided is incompatible.
func (d *Definition) Reads(writer *Definition) error {
	var found *conflict
	work := new(budget)
	switch {
	case d.Type != writer.Type:
		found = conflictf("the reader is %s and the writer is %s", formatNames[d.Type], formatNames[writer.Type])
	case d.Type == sr.TypeAvro:
		found = (&avroComparison{budget: work}).reads(d.avro, writer.avro)
	case d.Type == sr.TypeProtobuf:
		found = compareProtobuf(work, d.protobuf.file, writer.protobuf.file)
	case d.jsonWhole == nil || !slices.EqualFunc(d.jsonWhole, writer.jsonWhole, (&jsonEquality{whole: true}).equal):
		found = (&jsonComparison{budget: work}).accepts(d.json, conjunction{writer.json})
	}
	if work.exhausted {
		return errTooComplex
	}
	if found != nil {
		return found
	}
	return nil
}

var errTooComplex = conflictf("the schemas are too complex to compare; simplify them, or set the subject's compatibility to NONE")

// budget counts the work of one comparison. Once it is exhausted, it stays so.
type budget struct {
	steps, depth int
	exhausted    bool
}

// spend reports whether the comparison may go on.
func (b *budget) spend(steps int) bool {
	b.steps += steps
	b.exhausted = b.exhausted || b.steps > maxSteps || b.depth > maxCompareDepth
	return !b.exhausted
}

// enter is spend for a recursive call, which must be followed by leave.
func (b *budget) enter() bool { b.depth++; return b.spend(1) }

func (b *budget) leave() { b.depth-- }

// conflict is why a reader cannot read a writer's data: either a reason, or a conflict within a field.
type conflict struct {
	reason, field string
	inner         *conflict
}

func conflictf(format string, args ...any) *conflict {
	return &conflict{reason: fmt.Sprintf(format, args...)}
}

// in returns the conflict as seen from outside the field, or nil for nil.
func (c *conflict) in(field string) *conflict {
	if c == nil {
		return nil
	}
	return &conflict{field: field, inner: c}
}

func (c *conflict) Error() string {
	var path []string
	for ; c.inner != nil; c = c.inner {
		path = append(path, fmt.Sprintf("%.100s", c.field))
	}
	if path == nil {
		return c.reason
	}
	return fmt.Sprintf("field %.500s: %s", strings.ReplaceAll(strings.Join(path, "."), ".[", "["), c.reason)
}

// verdicts remembers the results for pairs of types. A pair that is still being compared counts as
// compatible, which ends the recursion of recursive types.
type verdicts[Pair comparable] struct {
	known map[Pair]*conflict
	// assumed has the compatible pairs in order. Each may depend on an earlier one that is still open.
	assumed []Pair
}

func (v *verdicts[Pair]) of(pair Pair, compare func() *conflict) *conflict {
	if found, ok := v.known[pair]; ok {
		return found
	}
	if v.known == nil {
		v.known = map[Pair]*conflict{}
	}
	before := len(v.assumed)
	v.known[pair], v.assumed = nil, append(v.assumed, pair)
	found := compare()
	if found != nil {
		for _, dependent := range v.assumed[before:] {
			delete(v.known, dependent)
		}
		v.known[pair], v.assumed = found, v.assumed[:before]
	}
	return found
}
