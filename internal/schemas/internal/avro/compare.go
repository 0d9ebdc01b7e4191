package avro

import (
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/schemas/internal/compat"
)

// avroPromotions has the types as which each type can also be read.
var avroPromotions = map[string][]string{
	"int": {"long", "float", "double"}, "long": {"float", "double"}, "float": {"double"}, "string": {"bytes"}, "bytes": {"string"},
}

// avroComparison applies the section "Schema Resolution" of Avro's specification. Like the Java
// library, it ignores logical types.
type avroComparison struct {
	*compat.Budget
	records compat.Verdicts[[2]*avroType]
}

// Reads returns why a consumer with this schema cannot read all data of a producer with writer, or nil.
func (d *Definition) Reads(writer *Definition, work *compat.Budget) *compat.Conflict {
	return (&avroComparison{Budget: work}).reads(d.root, writer.root)
}

func (c *avroComparison) reads(r, w *avroType) *compat.Conflict {
	defer c.Leave()
	switch {
	case !c.Enter():
		return compat.ErrTooComplex
	case w.kind == "union":
		for _, branch := range w.children {
			if found := c.reads(r, branch); found != nil {
				return found
			}
		}
		return nil
	case r.kind == "union":
		return c.readsInUnion(r, w)
	case slices.Contains(avroPromotions[w.kind], r.kind):
		return nil
	case r.kind != w.kind:
		return compat.Conflictf("the reader's type %.100s cannot read the writer's type %.100s", r.name, w.name)
	case !c.sameName(r, w):
		return compat.Conflictf("the reader's type is named %.100s and the writer's %.100s; give the reader's an alias", r.name, w.name)
	}
	switch r.kind {
	case "array", "map":
		return c.reads(r.children[0], w.children[0]).In("[]")
	case "fixed":
		if r.size != w.size {
			return compat.Conflictf("the size of %.100s is %d for the reader and %d for the writer", r.name, r.size, w.size)
		}
	case "enum":
		return c.readsSymbols(r, w)
	case "record":
		return c.records.Of([2]*avroType{r.definition, w.definition}, func() *compat.Conflict { return c.readsFields(r, w) })
	}
	return nil
}

// sameName reports whether two types have the same name apart from their namespaces, or r has w's name as an alias.
func (c *avroComparison) sameName(r, w *avroType) bool {
	short := func(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }
	return short(r.name) == short(w.name) || c.Spend(len(r.otherNames)) && slices.Contains(r.otherNames, w.name)
}

// readsInUnion checks that some branch of the reader's union r reads w. Failing that, it returns the conflict of the
// last branch that has a fitting type.
func (c *avroComparison) readsInUnion(r, w *avroType) (closest *compat.Conflict) {
	c.Spend(len(r.children))
	for _, branch := range r.children {
		sameType := branch.kind == w.kind && c.sameName(branch, w)
		if sameType || branch.kind == "union" || slices.Contains(avroPromotions[w.kind], branch.kind) {
			if closest = c.reads(branch, w); closest == nil {
				return nil
			}
		}
	}
	if closest == nil {
		return compat.Conflictf("the reader's union lacks the writer's type %.100s", w.name)
	}
	return closest
}

func (c *avroComparison) readsSymbols(r, w *avroType) *compat.Conflict {
	if !c.Spend(len(r.symbols) + len(w.symbols)) {
		return compat.ErrTooComplex
	}
	known := compat.SetOf(r.symbols)
	for _, symbol := range w.symbols {
		if !known[symbol] && !known[r.defaultSymbol] {
			return compat.Conflictf("the reader's enum %.100s lacks the symbol %.100s, and has no default", r.name, symbol)
		}
	}
	return nil
}

func (c *avroComparison) readsFields(r, w *avroType) *compat.Conflict {
	written := make(map[string]*avroType, len(w.fields))
	for _, f := range w.fields {
		written[f.label] = f.avroType
	}
	c.Spend(len(w.fields))
	for _, f := range r.fields {
		if !c.Spend(1 + len(f.aliases)) {
			return compat.ErrTooComplex
		}
		match := written[f.label]
		for i := 0; match == nil && i < len(f.aliases); i++ {
			match = written[f.aliases[i]]
		}
		if match == nil && f.fallback == nil {
			return compat.Conflictf("the writer lacks it, and the reader has no default for it").In(f.label)
		}
		if match != nil {
			if found := c.reads(f.avroType, match); found != nil {
				return found.In(f.label)
			}
		}
	}
	return nil
}
