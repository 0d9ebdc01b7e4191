package jsonschema

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/iggykafka/gateway/internal/schemas/internal/compat"
)

// A reader's JSON Schema is compatible if it accepts every document that the writer's accepts. The comparison tries to
// prove that, and reports a conflict if it cannot. In this file and in keywords.go, r is a schema of the reader, and w
// stands for documents that the writer allows.
//
// The proof has three steps:
//
//   - flatten replaces the writer's schema with a list of schemas that all apply: itself, and those that it includes
//     with $ref and allOf. From then on, only the own keywords of each listed schema count. The writer's anyOf and
//     oneOf are set aside as "choices", and their branches are added only if the proof fails without them.
//   - cases divides the documents that match the list by type, or by value if the writer has an enum or a const.
//   - holds proves for one case that each keyword of the reader "holds": all documents of the case satisfy it, because
//     the list has a keyword that is at least as strict. The reader's maxLength 10 holds if any listed schema has
//     maxLength 10 or less. A subschema of the reader also holds if it equals a listed schema.
//
// It is always safe to ignore a keyword of the writer. That only adds documents which the reader has to accept.
//
// The proof is lenient in one point: the reader's oneOf counts as anyOf, as in other registries. The branches of a
// oneOf are meant to exclude each other, but rarely say so.

// conjunction stands for the documents that match all of its schemas. An empty one stands for every document.
type conjunction []*jsonschema.Schema

// jsonCase stands for the documents of one type that match the own keywords of every schema in all.
type jsonCase struct {
	all  conjunction
	kind string // "number" means one that is not an integer
	// value is set if there is only one document.
	value *any
}

var (
	jsonKinds = []string{"object", "array", "string", "integer", "number", "boolean", "null"}
	anything  = &jsonschema.Schema{Bool: new(true)}
	nothing   = &jsonschema.Schema{Bool: new(false)}
)

// jsonComparison is the state of one comparison of a reader with a writer.
type jsonComparison struct {
	*compat.Budget
	pairs compat.Verdicts[string] // the results of accepts
	parts jsonEquality
	enums map[*jsonschema.Enum]map[string]bool
}

// Reads returns why a consumer with this schema cannot read all data of a producer with writer, or nil.
func (d *Definition) Reads(writer *Definition, work *compat.Budget) *compat.Conflict {
	if d.whole != nil && slices.EqualFunc(d.whole, writer.whole, (&jsonEquality{whole: true}).equal) {
		return nil
	}
	return (&jsonComparison{Budget: work}).accepts(d.Root, conjunction{writer.Root})
}

// accepts checks that the reader's schema r accepts every document that matches w. A nil r accepts all documents.
func (c *jsonComparison) accepts(r *jsonschema.Schema, w conjunction) *compat.Conflict {
	if r == nil || r == anything {
		return nil
	}
	if !c.Spend(4 * (1 + len(w))) {
		return compat.ErrTooComplex
	}
	key := fmt.Appendf(nil, "%p", r)
	for _, s := range w {
		key = fmt.Appendf(key, "%p", s)
	}
	return c.pairs.Of(string(key), func() *compat.Conflict {
		all, choices := c.flatten(nil, nil, w...)
		return c.acceptsChoices(r, all, choices)
	})
}

// flatten appends schemas to all, together with those that they include through $ref and allOf. It appends the branches
// of each anyOf and oneOf to choices, as one element. It does not modify the slices that it is given.
func (c *jsonComparison) flatten(all conjunction, choices []conjunction, schemas ...*jsonschema.Schema) (conjunction, []conjunction) {
	all, choices = slices.Clip(all), slices.Clip(choices)
	for queue := slices.Clone(schemas); len(queue) > 0 && c.Spend(1+len(all)/16); queue = queue[1:] {
		s := queue[0]
		if s == nil || slices.Contains(all, s) {
			continue
		}
		all = append(all, s)
		queue = append(queue, s.Ref)
		queue = append(queue, s.AllOf...)
		for _, branches := range []conjunction{s.AnyOf, s.OneOf} {
			if len(branches) > 0 {
				choices = append(choices, branches)
			}
		}
	}
	return all, choices
}

// acceptsChoices is accepts for a flattened writer. It first tries the proof without the writer's choices. If that
// fails, it tries again with each branch of the first choice added, and all of those must succeed.
func (c *jsonComparison) acceptsChoices(r *jsonschema.Schema, all conjunction, choices []conjunction) *compat.Conflict {
	defer c.Leave()
	if !c.Enter() {
		return compat.ErrTooComplex
	}
	found := c.acceptsCases(r, all)
	if found == nil || len(choices) == 0 {
		return found
	}
	for _, branch := range choices[0] {
		narrowed, rest := c.flatten(all, choices[1:], branch)
		if found := c.acceptsChoices(r, narrowed, rest); found != nil {
			return found
		}
	}
	return nil
}

// acceptsCases checks that r holds for every case of all.
func (c *jsonComparison) acceptsCases(r *jsonschema.Schema, all conjunction) *compat.Conflict {
	for _, w := range c.cases(all) {
		if found := c.holds(r, w); found != nil {
			return found
		}
	}
	return nil
}

// cases divides the documents that match all. If a schema has an enum or a const, there is a case for each value, and
// otherwise one for each type. The cases that a schema's type, enum or const rules out are dropped.
func (c *jsonComparison) cases(all conjunction) (cases []jsonCase) {
	var values []any
	for _, s := range all {
		if s.Const != nil {
			values = []any{*s.Const}
		} else if s.Enum != nil && (values == nil || len(s.Enum.Values) < len(values)) {
			values = s.Enum.Values
		}
	}
	if !c.Spend((1 + len(values)) * (1 + len(all))) {
		return nil // Reads reports the exhausted budget
	}
	for _, value := range values {
		cases = append(cases, caseOf(all, value))
	}
	for i := 0; values == nil && i < len(jsonKinds); i++ {
		cases = append(cases, jsonCase{all: all, kind: jsonKinds[i]})
	}
	return slices.DeleteFunc(cases, func(w jsonCase) bool {
		return slices.ContainsFunc(all, func(s *jsonschema.Schema) bool {
			return !allows(s, w.kind) || w.value != nil && c.holdsValues(s, w) != nil
		})
	})
}

// caseOf returns the case of a single value. It adds a schema with the tightest bounds that the value satisfies, such
// as minLength and maxLength 3 for "abc", so that the reader's bounds can be compared with those.
func caseOf(all conjunction, value any) jsonCase {
	w, exact := jsonCase{value: &value, kind: "null"}, new(jsonschema.Schema)
	switch value := value.(type) {
	case bool:
		w.kind = "boolean"
	case string:
		w.kind, exact.MinLength = "string", new(utf8.RuneCountInString(value))
		exact.MaxLength = exact.MinLength
	case json.Number:
		n, ok := new(big.Rat).SetString(value.String())
		w.kind = "number"
		exact.Minimum = n
		exact.Maximum = n
		exact.MultipleOf = n
		if ok && n.IsInt() {
			w.kind = "integer"
		}
	case []any:
		w.kind = "array"
		exact.MinItems, exact.MaxItems = new(len(value)), new(len(value))
	case map[string]any:
		w.kind = "object"
	}
	w.all = append(slices.Clip(all), exact)
	return w
}

// allows reports whether the keyword "type" of a schema allows a kind.
func allows(s *jsonschema.Schema, kind string) bool {
	if s.Bool != nil || s.Types == nil {
		return s.Bool == nil || *s.Bool
	}
	with := func(name string) bool {
		types := *s.Types
		types.Add(name)
		return types == *s.Types
	}
	return with(kind) || kind == "integer" && with("number")
}

// holds checks that every document of a case satisfies every keyword of r. A nil r always holds.
func (c *jsonComparison) holds(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	defer c.Leave()
	switch {
	case !c.Enter() || !c.Spend(len(w.all)):
		return compat.ErrTooComplex
	case r == nil || w.some(func(s *jsonschema.Schema) bool { return c.parts.equal(r, s) }):
		return nil
	case r.Bool != nil && !*r.Bool:
		return compat.Conflictf("the writer allows it, and the reader does not")
	case !allows(r, w.kind):
		return compat.Conflictf("the writer allows the type %s, and the reader does not", w.kind)
	case isDynamic(r):
		return compat.Conflictf("a $dynamicRef or $recursiveRef with several possible targets cannot be compared")
	}
	for _, part := range append(conjunction{r.Ref}, r.AllOf...) {
		if found := c.holds(part, w); found != nil {
			return found
		}
	}
	found := c.holdsValues(r, w)
	if found == nil {
		found = c.holdsForKind(r, w)
	}
	if found == nil {
		found = cmp.Or(c.holdsOne(r.AnyOf, w), c.holdsOne(r.OneOf, w), c.holdsNot(r.Not, w), c.holdsCondition(r, w))
	}
	return found
}

func (c *jsonComparison) holdsForKind(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	switch w.kind {
	case "object":
		return c.holdsObject(r, w)
	case "array":
		return c.holdsArray(r, w)
	case "string":
		return c.holdsString(r, w)
	case "integer", "number":
		return holdsNumber(r, w)
	}
	return nil
}

// holdsValues checks the enum and const of r. They can hold only for a case with few values: a single value, null, or
// the booleans.
func (c *jsonComparison) holdsValues(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	if r.Enum == nil && r.Const == nil {
		return nil
	}
	values := map[string][]any{"null": {nil}, "boolean": {false, true}}[w.kind]
	if w.value != nil {
		values = []any{*w.value}
	} else if values == nil {
		return compat.Conflictf("the reader allows only certain values, and the writer any %s", w.kind)
	}
	for _, value := range values {
		key := c.valueKey(value)
		violatesConst := r.Const != nil && key != c.valueKey(*r.Const)
		if violatesConst || r.Enum != nil && !c.enum(r.Enum)[key] {
			return compat.Conflictf("the writer allows the value %.100s, and the reader does not", key)
		}
	}
	return nil
}

// enum returns the valueKey of each value of an enum, as a set.
func (c *jsonComparison) enum(e *jsonschema.Enum) map[string]bool {
	if c.enums == nil {
		c.enums = map[*jsonschema.Enum]map[string]bool{}
	}
	if c.enums[e] == nil {
		c.enums[e] = map[string]bool{}
		for _, value := range e.Values {
			c.enums[e][c.valueKey(value)] = true
		}
	}
	return c.enums[e]
}

// valueKey returns a value as JSON text, for comparisons. The numbers 1 and 1.0 get the same text.
func (c *jsonComparison) valueKey(value any) string {
	if number, ok := value.(json.Number); ok {
		if n, ok := new(big.Rat).SetString(number.String()); ok && n.IsInt() {
			value = json.Number(n.Num().String())
		}
	}
	text, _ := json.Marshal(value) // it was decoded from JSON
	c.Spend(2 + len(text)/16)
	return string(text)
}

// holdsOne checks that at least one branch of an anyOf or oneOf holds, if there are branches. If none holds, it returns
// the most helpful conflict: it prefers that of a branch which allows the type of the case.
func (c *jsonComparison) holdsOne(branches conjunction, w jsonCase) (closest *compat.Conflict) {
	for _, branch := range branches {
		found := c.holds(branch, w)
		if found == nil {
			return nil
		}
		if closest == nil || closest.Inner == nil && allows(cmp.Or(branch.Ref, branch), w.kind) {
			closest = found
		}
	}
	return closest
}

// holdsNot checks the reader's "not". That holds if the excluded schema does not allow the type of the case, or if the
// writer has a "not" that excludes at least as much.
func (c *jsonComparison) holdsNot(excluded *jsonschema.Schema, w jsonCase) *compat.Conflict {
	excludesToo := func(s *jsonschema.Schema) bool { return s.Not != nil && c.accepts(s.Not, conjunction{excluded}) == nil }
	if excluded == nil || !allows(excluded, w.kind) || w.some(excludesToo) {
		return nil
	}
	return compat.Conflictf(`the reader's "not" may exclude what the writer allows`)
}

// holdsCondition checks the reader's if, then and else. If the writer has an equivalent "if", the outcomes are compared
// in pairs. Failing that, "then" must hold for the documents that match the reader's "if", and "else" for all
// documents.
func (c *jsonComparison) holdsCondition(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	ensuresOutcomes := func(s *jsonschema.Schema) bool {
		sameIf := s.If != nil && c.accepts(r.If, conjunction{s.If}) == nil && c.accepts(s.If, conjunction{r.If}) == nil
		return sameIf && c.holdsWith(r.Then, w, s.Then, s.If) == nil && c.holdsWith(r.Else, w, s.Else) == nil
	}
	if r.If == nil || w.some(ensuresOutcomes) {
		return nil
	}
	return cmp.Or(c.holdsWith(r.Then, w, r.If), c.holds(r.Else, w))
}

// holdsWith is like holds, but only for those documents of the case that also match the schemas in more.
func (c *jsonComparison) holdsWith(r *jsonschema.Schema, w jsonCase, more ...*jsonschema.Schema) *compat.Conflict {
	kind := &jsonschema.Schema{Types: new(jsonschema.Types)}
	kind.Types.Add(w.kind)
	all, choices := c.flatten(w.all, nil, append(more, kind)...)
	return c.acceptsChoices(r, all, choices)
}

// some reports whether f is true for any of the writer's schemas. One suffices, because the documents match all of
// them.
func (w jsonCase) some(f func(*jsonschema.Schema) bool) bool { return slices.ContainsFunc(w.all, f) }
