package jsonschema

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/iggykafka/gateway/internal/schemas/internal/compat"
)

// This file checks the reader's keywords that apply to one type: strings, numbers, arrays or objects. compare.go
// explains the method. In short:
//
//   - A conjunction is a list of schemas that all apply.
//   - A case w is the writer's documents of one type, which match such a list.
//   - A keyword of the reader r "holds" if all documents of the case satisfy it. It is enough that one schema of the
//     list (w.some) is at least as strict: maxLength 10 holds if one of them has maxLength 8.

func stricter(keyword string) *compat.Conflict {
	return compat.Conflictf("the reader's %s is stricter than the writer's", keyword)
}

// holdsRange checks a pair of keywords such as minLength and maxLength, whose name is then "Length". bounds returns
// their values in a schema.
func holdsRange(name string, r *jsonschema.Schema, w jsonCase, bounds func(*jsonschema.Schema) (least, most *int)) *compat.Conflict {
	least, most := bounds(r)
	ensuresLeast := func(s *jsonschema.Schema) bool {
		own, _ := bounds(s)
		return own != nil && *own >= *least
	}
	if least != nil && *least > 0 && !w.some(ensuresLeast) {
		return stricter("min" + name)
	}
	ensuresMost := func(s *jsonschema.Schema) bool {
		_, own := bounds(s)
		return own != nil && *own <= *most
	}
	if most != nil && !w.some(ensuresMost) {
		return stricter("max" + name)
	}
	return nil
}

func (c *jsonComparison) holdsString(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	if r.Pattern != nil && !c.ensuresPattern(w, r.Pattern) {
		return compat.Conflictf("the writer lacks the reader's pattern %.100q", r.Pattern)
	}
	// Up to draft 7, validators may enforce a format. For later drafts, the library leaves Format nil.
	hasSameFormat := func(s *jsonschema.Schema) bool { return s.Format != nil && s.Format.Name == r.Format.Name }
	if r.Format != nil && !w.some(hasSameFormat) {
		return compat.Conflictf("the writer lacks the reader's format %s", r.Format.Name)
	}
	return holdsRange("Length", r, w, func(s *jsonschema.Schema) (_, _ *int) { return s.MinLength, s.MaxLength })
}

// ensuresPattern reports whether the writer's strings are known to match a pattern: either the writer has the same
// pattern, or the case is a single string that matches.
func (c *jsonComparison) ensuresPattern(w jsonCase, re jsonschema.Regexp) bool {
	if w.some(func(s *jsonschema.Schema) bool { return s.Pattern != nil && s.Pattern.String() == re.String() }) {
		return true
	}
	if w.value == nil {
		return false
	}
	match, _ := c.matches(re, (*w.value).(string))
	return match
}

// numberBound is the lower or the upper bound of a number.
type numberBound struct {
	keyword string
	// inward is the result of Cmp for a number that lies inside the bound: 1 for a minimum, and -1 for a maximum.
	inward int
	limits func(*jsonschema.Schema) (inclusive, exclusive *big.Rat)
}

var numberBounds = []numberBound{
	{"minimum", 1, func(s *jsonschema.Schema) (_, _ *big.Rat) { return s.Minimum, s.ExclusiveMinimum }},
	{"maximum", -1, func(s *jsonschema.Schema) (_, _ *big.Rat) { return s.Maximum, s.ExclusiveMaximum }},
}

// holds reports whether the writer's numbers stay inside both the inclusive and the exclusive limit of r.
func (b numberBound) holds(r *jsonschema.Schema, w jsonCase) bool {
	inclusive, exclusive := b.limits(r)
	return b.ensures(w, inclusive, true) && b.ensures(w, exclusive, false)
}

// ensures reports whether the writer's numbers stay inside a limit, which may be nil. mayEqual allows the limit itself.
func (b numberBound) ensures(w jsonCase, limit *big.Rat, mayEqual bool) bool {
	if limit == nil {
		return true
	}
	isInside := func(n *big.Rat) bool { return n != nil && n.Cmp(limit) == b.inward }
	isAtLimit := func(n *big.Rat) bool { return n != nil && n.Cmp(limit) == 0 }
	return w.some(func(s *jsonschema.Schema) bool {
		inclusive, exclusive := b.limits(s)
		return isInside(inclusive) || isInside(exclusive) || isAtLimit(exclusive) || mayEqual && isAtLimit(inclusive)
	})
}

func holdsNumber(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	for _, bound := range numberBounds {
		if !bound.holds(r, w) {
			return stricter(bound.keyword)
		}
	}
	if r.MultipleOf != nil && r.MultipleOf.Sign() != 0 && !ensuresMultiple(w, r.MultipleOf) {
		return stricter("multipleOf")
	}
	return nil
}

// ensuresMultiple reports whether the writer's numbers are known to be multiples of factor. Multiples of 6 are
// multiples of 3, and integers are multiples of 0.5.
func ensuresMultiple(w jsonCase, factor *big.Rat) bool {
	isMultiple := func(n *big.Rat) bool { return n != nil && new(big.Rat).Quo(n, factor).IsInt() }
	if w.kind == "integer" && isMultiple(big.NewRat(1, 1)) {
		return true
	}
	return w.some(func(s *jsonschema.Schema) bool { return isMultiple(s.MultipleOf) })
}

// subschema converts a keyword that is absent, a boolean or a schema.
func subschema(keyword any) *jsonschema.Schema {
	if keyword == false {
		return nothing
	}
	s, _ := keyword.(*jsonschema.Schema)
	return s
}

// isSimple reports whether a schema applies no other schemas to the same value, and has no "contains". Only its own
// keywords then evaluate items and properties, so its "unevaluated" keywords mean the same as the "additional" ones.
func isSimple(s *jsonschema.Schema) bool {
	return s.Ref == nil && s.If == nil && s.Contains == nil && !isDynamic(s) &&
		len(s.AllOf)+len(s.AnyOf)+len(s.OneOf)+len(s.DependentSchemas)+len(s.Dependencies) == 0
}

// items returns the schemas of an array's first items, and that of the rest, in any draft.
func items(s *jsonschema.Schema) (first conjunction, rest *jsonschema.Schema) {
	first, rest = s.PrefixItems, cmp.Or(s.Items2020, subschema(s.Items))
	if tuple, ok := s.Items.([]*jsonschema.Schema); ok {
		first, rest = tuple, subschema(s.AdditionalItems)
	}
	if rest == nil && isSimple(s) {
		rest = s.UnevaluatedItems
	}
	return first, rest
}

// item returns the schema for the array item at an index, or nil if that item may be anything.
func item(s *jsonschema.Schema, i int) *jsonschema.Schema {
	first, rest := items(s)
	if i < len(first) {
		return first[i]
	}
	return rest
}

func (c *jsonComparison) holdsArray(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	if found := c.holdsItems(r, w); found != nil {
		return found
	}
	isUnique := func(s *jsonschema.Schema) bool { return s.UniqueItems }
	if r.UniqueItems && !w.some(isUnique) && !w.hasAtMostItems(1) {
		return stricter("uniqueItems")
	}
	if r.Contains != nil && !w.some(func(s *jsonschema.Schema) bool { return c.ensuresContains(s, r) }) {
		return stricter("contains")
	}
	// If r has a schema for the remaining items, holdsItems has checked them all.
	_, rest := items(r)
	checksUnevaluated := rest == nil && r.UnevaluatedItems != nil
	if checksUnevaluated && !w.some(func(s *jsonschema.Schema) bool { return c.ensuresUnevaluatedItems(s, r) }) {
		return compat.Conflictf("unevaluatedItems cannot be compared beside other schemas for the same array")
	}
	return holdsRange("Items", r, w, func(s *jsonschema.Schema) (_, _ *int) { return s.MinItems, s.MaxItems })
}

// holdsItems checks the reader's schema for each index that either side lists. It checks one more index, which stands
// for all later ones.
func (c *jsonComparison) holdsItems(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	listed := 0
	for _, s := range append(conjunction{r}, w.all...) {
		first, _ := items(s)
		listed = max(listed, len(first))
	}
	for i := range listed + 1 {
		if !c.Spend(len(w.all)) || w.hasAtMostItems(i) {
			break
		}
		var written conjunction
		for _, s := range w.all {
			written = append(written, item(s, i))
		}
		found := c.accepts(item(r, i), withoutNil(written))
		if found == nil {
			continue
		}
		if i == listed {
			return found.In("[]")
		}
		return found.In(fmt.Sprintf("[%d]", i))
	}
	return nil
}

func (w jsonCase) hasAtMostItems(n int) bool {
	return w.some(func(s *jsonschema.Schema) bool { return s.MaxItems != nil && *s.MaxItems <= n })
}

// ensuresContains reports whether every array that the writer's schema s allows satisfies the contains, minContains
// and maxContains of r.
func (c *jsonComparison) ensuresContains(s, r *jsonschema.Schema) bool {
	if s.Contains == nil || c.accepts(r.Contains, conjunction{s.Contains}) != nil {
		return false
	}
	if *cmp.Or(s.MinContains, new(1)) < *cmp.Or(r.MinContains, new(1)) {
		return false
	}
	if r.MaxContains == nil {
		return true
	}
	// The writer's maximum helps only if the reader counts no item that the writer does not count.
	hasMaximum := s.MaxContains != nil && *s.MaxContains <= *r.MaxContains
	return hasMaximum && c.accepts(s.Contains, conjunction{r.Contains}) == nil
}

// ensuresUnevaluatedItems reports whether the writer's schema s applies an unevaluatedItems that is at least as strict
// as that of r, to at least the same items.
func (c *jsonComparison) ensuresUnevaluatedItems(s, r *jsonschema.Schema) bool {
	writerFirst, writerRest := items(s)
	if s.UnevaluatedItems == nil || writerRest != nil {
		return false
	}
	readerFirst, _ := items(r)
	coversSameItems := len(writerFirst) <= len(readerFirst) && c.parts.evaluateAlike(r, s)
	return coversSameItems && c.accepts(r.UnevaluatedItems, conjunction{s.UnevaluatedItems}) == nil
}

func withoutNil(all conjunction) conjunction {
	return slices.DeleteFunc(all, func(s *jsonschema.Schema) bool { return s == nil })
}

// additional returns the schema of the properties that neither a name nor a pattern selects.
func additional(s *jsonschema.Schema) *jsonschema.Schema {
	if s.AdditionalProperties == nil && isSimple(s) {
		return s.UnevaluatedProperties
	}
	return subschema(s.AdditionalProperties)
}

// property returns the subschemas of s that apply to the property with a name. If a pattern cannot be evaluated, it is
// unknown whether some subschemas apply, and doubtful includes those. The safe choice is to include them for the
// reader, and to leave them out for the writer.
func (c *jsonComparison) property(s *jsonschema.Schema, name string, doubtful bool) conjunction {
	found, allSure := withoutNil(conjunction{s.Properties[name]}), true
	selected := len(found) > 0
	for _, p := range c.patterns(s) {
		match, sure := c.matches(p, name)
		selected, allSure = selected || match, allSure && sure
		if match || !sure && doubtful {
			found = append(found, s.PatternProperties[p])
		}
	}
	if !selected && (allSure || doubtful) {
		found = append(found, additional(s))
	}
	return withoutNil(found)
}

// patterns returns the patterns of a schema's patternProperties, sorted by their text.
func (c *jsonComparison) patterns(s *jsonschema.Schema) []jsonschema.Regexp {
	if !c.Spend(1+8*len(s.PatternProperties)) || len(s.PatternProperties) == 0 {
		return nil
	}
	return slices.SortedFunc(maps.Keys(s.PatternProperties), func(a, b jsonschema.Regexp) int { return cmp.Compare(a.String(), b.String()) })
}

// names returns the properties that the schemas list.
func (c *jsonComparison) names(all conjunction) (names []string) {
	for _, s := range all {
		if c.Spend(len(s.Properties)) {
			names = slices.AppendSeq(names, maps.Keys(s.Properties))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// written returns what the writer allows as the value of a property.
func (c *jsonComparison) written(w jsonCase, name string) (all conjunction) {
	for _, s := range w.all {
		all = append(all, c.property(s, name, false)...)
	}
	return all
}

func (c *jsonComparison) holdsObject(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	if found := c.holdsRequired(r.Required, w); found != nil {
		return found
	}
	for _, name := range c.names(append(conjunction{r}, w.all...)) {
		if found := c.holdsProperty(r, w, name); found != nil {
			return found.In(name)
		}
	}
	ensuresNames := func(s *jsonschema.Schema) bool {
		return s.PropertyNames != nil && c.accepts(r.PropertyNames, conjunction{s.PropertyNames}) == nil
	}
	if r.PropertyNames != nil && !w.some(ensuresNames) {
		return stricter("propertyNames")
	}
	return cmp.Or(
		c.holdsUnlisted(r, w),
		c.holdsUnevaluated(r, w),
		c.holdsDependencies(r, w),
		holdsRange("Properties", r, w, func(s *jsonschema.Schema) (_, _ *int) { return s.MinProperties, s.MaxProperties }),
	)
}

// holdsProperty checks that the reader accepts every value that the writer allows for one property.
func (c *jsonComparison) holdsProperty(r *jsonschema.Schema, w jsonCase, name string) *compat.Conflict {
	for _, read := range c.property(r, name, true) {
		written := c.written(w, name)
		found := c.accepts(read, written)
		if found == nil || c.holdsUnderPattern(r, read, w) {
			continue
		}
		if len(written) == 0 {
			return compat.Conflictf(`only the reader restricts it: the writer's object is open, so the property may hold any value; ` +
				`with "additionalProperties": false in every version, optional properties can be added`)
		}
		return found
	}
	return nil
}

// holdsUnderPattern reports whether read is the subschema of one of r's patternProperties, and accepts what the writer
// allows under the same pattern. It then does not matter which names the pattern matches. For example, if both have the
// pattern "^x-", the reader with numbers and the writer with integers, every property that it matches is accepted.
func (c *jsonComparison) holdsUnderPattern(r, read *jsonschema.Schema, w jsonCase) bool {
	return slices.ContainsFunc(c.patterns(r), func(p jsonschema.Regexp) bool {
		return r.PatternProperties[p] == read && w.some(func(s *jsonschema.Schema) bool {
			same := c.byText(s)[p.String()]
			return same != nil && c.accepts(read, conjunction{same}) == nil
		})
	})
}

// byText returns the patternProperties of a schema, keyed by the text of each pattern.
func (c *jsonComparison) byText(s *jsonschema.Schema) map[string]*jsonschema.Schema {
	if !c.Spend(1 + 8*len(s.PatternProperties)) {
		return nil
	}
	return byPattern(s.PatternProperties)
}

// holdsRequired checks that the writer requires each of the named properties. also names more properties that are known
// to be present.
func (c *jsonComparison) holdsRequired(names []string, w jsonCase, also ...string) *compat.Conflict {
	if len(names) == 0 {
		return nil
	}
	for _, s := range w.all {
		also = append(also, s.Required...)
	}
	if !c.Spend(len(names) + len(also)) {
		return compat.ErrTooComplex
	}
	required := compat.SetOf(also)
	for _, name := range names {
		if !required[name] {
			return compat.Conflictf("the reader requires it, and the writer does not").In(name)
		}
	}
	return nil
}

// holdsUnlisted checks the reader's patternProperties and additionalProperties, for the properties that no schema lists
// by name. It compares patterns only by their text. If the writer has the same pattern, the reader must accept its
// values. If not, the reader's pattern could match any name, and must accept all that the writer allows for unlisted
// properties. So must the reader's additionalProperties, except under the patterns that the reader has too.
func (c *jsonComparison) holdsUnlisted(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	// acceptsAll reports whether read accepts every value that s allows for an unlisted property. It ignores the
	// patterns in skip.
	acceptsAll := func(read, s *jsonschema.Schema, skip map[string]*jsonschema.Schema) bool {
		for text, written := range c.byText(s) {
			if skip[text] == nil && c.accepts(read, conjunction{written}) != nil {
				return false
			}
		}
		return c.accepts(read, withoutNil(conjunction{additional(s)})) == nil
	}
	own := c.byText(r)
	for _, text := range slices.Sorted(maps.Keys(own)) {
		ensuresOwn := func(s *jsonschema.Schema) bool {
			if same := c.byText(s)[text]; same != nil {
				return c.accepts(own[text], conjunction{same}) == nil
			}
			return acceptsAll(own[text], s, nil) // the pattern may match any of the writer's properties
		}
		if !w.some(ensuresOwn) {
			return stricter(fmt.Sprintf("patternProperties %.100q", text))
		}
	}
	rest := additional(r)
	ensuresRest := func(s *jsonschema.Schema) bool { return acceptsAll(rest, s, own) }
	if rest != nil && !w.some(ensuresRest) {
		return stricter("additionalProperties")
	}
	return nil
}

// holdsUnevaluated checks the reader's unevaluatedProperties, where that does not simply mean additionalProperties. The
// keyword applies to the properties that no other keyword has checked ("evaluated"), not even in an included schema. The
// writer needs the keyword too, at least as strict. And the reader must evaluate every property that the writer does, or
// its keyword would apply to a property that the writer's does not restrict.
func (c *jsonComparison) holdsUnevaluated(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	if r.UnevaluatedProperties == nil || r.AdditionalProperties != nil || isSimple(r) {
		return nil
	}
	read, _ := c.flatten(nil, nil, r)
	evaluated := compat.SetOf(c.names(read))
	if w.some(func(s *jsonschema.Schema) bool { return c.ensuresUnevaluatedProperties(s, r, evaluated) }) {
		return nil
	}
	return compat.Conflictf("the reader's unevaluatedProperties may exclude what the writer allows")
}

// ensuresUnevaluatedProperties is the test of holdsUnevaluated for one schema s of the writer. evaluated has the
// properties that r lists, directly or through $ref and allOf.
func (c *jsonComparison) ensuresUnevaluatedProperties(s, r *jsonschema.Schema, evaluated map[string]bool) bool {
	if s.UnevaluatedProperties == nil || c.accepts(r.UnevaluatedProperties, conjunction{s.UnevaluatedProperties}) != nil {
		return false
	}
	parts, choices := c.flatten(nil, nil, s)
	for _, name := range c.names(parts) {
		if !evaluated[name] {
			return false
		}
	}
	// The reader lists every property that the writer lists. That leaves the properties that the writer evaluates
	// in other ways: the reader must evaluate them in the same ways, or there must be none.
	if c.parts.evaluateAlike(r, s) {
		return true
	}
	evaluatesOthers := func(part *jsonschema.Schema) bool {
		return mayEvaluateUnlisted(part) || part != s && part.UnevaluatedProperties != nil
	}
	return len(choices) == 0 && !slices.ContainsFunc(parts, evaluatesOthers)
}

// mayEvaluateUnlisted reports whether a schema may evaluate a property that it does not list by name. It does not
// consider $ref, allOf, anyOf, oneOf and unevaluatedProperties.
func mayEvaluateUnlisted(s *jsonschema.Schema) bool {
	isConditional := s.If != nil || len(s.DependentSchemas) > 0 || len(s.Dependencies) > 0
	return isConditional || isDynamic(s) || s.AdditionalProperties != nil || len(s.PatternProperties) > 0
}

// dependency returns what a property's presence requires, in any draft.
func dependency(s *jsonschema.Schema, name string) (required []string, schemas conjunction) {
	old, _ := s.Dependencies[name].([]string)
	return slices.Concat(old, s.DependentRequired[name]), withoutNil(conjunction{subschema(s.Dependencies[name]), s.DependentSchemas[name]})
}

// holdsDependencies checks what the reader requires of an object if a certain property is present. For each such
// property, it may assume what the writer's own dependencies then require.
func (c *jsonComparison) holdsDependencies(r *jsonschema.Schema, w jsonCase) *compat.Conflict {
	triggers := slices.Concat(
		slices.Sorted(maps.Keys(r.Dependencies)),
		slices.Sorted(maps.Keys(r.DependentRequired)),
		slices.Sorted(maps.Keys(r.DependentSchemas)),
	)
	for _, name := range triggers {
		if !c.Spend(8*len(w.all)) || c.accepts(nothing, c.written(w, name)) == nil { // the writer never has the property
			continue
		}
		present, more := []string{name}, conjunction{}
		for _, s := range w.all {
			required, schemas := dependency(s, name)
			present = append(present, required...)
			more = append(more, schemas...)
		}
		required, schemas := dependency(r, name)
		found := c.holdsRequired(required, w, present...)
		for _, s := range schemas {
			found = cmp.Or(found, c.holdsWith(s, w, more...))
		}
		if found != nil {
			return found
		}
	}
	return nil
}
