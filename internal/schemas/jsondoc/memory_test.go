package jsondoc

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestCopiesAreBoundedByTheirSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spares := newSpares()
		// mostAtOnce returns how many copies a new schema lends.
		mostAtOnce := func(size int) int {
			c := compile(t, `{}`).copies
			c.size, c.spares = size, spares
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for count := 0; ; count++ {
				in, err := c.take(ctx)
				if err != nil {
					require.ErrorIs(t, err, context.DeadlineExceeded)
					return count
				}
				t.Cleanup(func() {
					require.Len(t, c.idle, 1)
					require.Zero(t, c.spareCount)
				})
				time.AfterFunc(spareLifetime/2, func() { c.put(in) })
			}
		}
		for _, c := range []struct{ size, want int }{{8 << 20, 5}, {8 << 20, 3}, {60 << 20, 1}, {1 << 10, maxCopies}} {
			require.Equal(t, c.want, mostAtOnce(c.size))
		}
		time.Sleep(2 * spareLifetime)
		synctest.Wait()
		require.True(t, spares.Claim().TryGrow(weak.Pointer[copies]{}, maxSpareBytes), "all memory is free again")
	})
}

func TestAlternativesKeepFewErrors(t *testing.T) {
	s := compile(t, `{"type":"array","anyOf":[{"items":{"$ref":"#"}},{"prefixItems":[{"$ref":"#"}]}]}`)
	doc, err := Parse([]byte(strings.Repeat("[", 10) + "1" + strings.Repeat("]", 10)))
	require.NoError(t, err)
	violation, ok := errors.AsType[*jsonschema.ValidationError](s.Validate(t.Context(), doc))
	require.True(t, ok)
	require.Len(t, appendViolations(nil, violation, 1<<10), maxViolations)
}

func TestPruningHidesNoViolationBehindFormats(t *testing.T) {
	dates, numbers := strings.Repeat(`{"format":"date"},`, 5), strings.Repeat(`{"type":"number"},`, 5)
	require.ErrorContains(t, compile(t, `{"allOf":[`+dates+`{"type":"number"}]}`).ValidateExceptFormats(t.Context(), "x"), "want number")
	require.NoError(t, compile(t, `{"anyOf":[`+numbers+`{"format":"date"}]}`).ValidateExceptFormats(t.Context(), "x"))
}

func drawSchema(t *rapid.T, depth int) string {
	keywords := []string{`"type":"object"`, `"required":["a"]`, `"const":1`, `"unevaluatedProperties":false`, `"unevaluatedItems":false`, `"items":{"$dynamicRef":"#r"}`}
	if depth > 0 {
		keywords = append(keywords, `"allOf":[?,?]`, `"anyOf":[?,?]`, `"oneOf":[?,?]`, `"if":?,"then":?,"else":?`, `"not":?`,
			`"properties":{"a":?}`, `"patternProperties":{"b":?}`, `"additionalProperties":?`, `"prefixItems":[?]`)
	}
	text := strings.Join(rapid.Permutation(keywords).Draw(t, "keywords")[:rapid.IntRange(0, 4).Draw(t, "count")], ",")
	for strings.Contains(text, "?") {
		text = strings.Replace(text, "?", drawSchema(t, depth-1), 1)
	}
	return "{" + text + "}"
}

func TestMovedBranchesKeepTheLibrarysVerdict(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := `{"$dynamicAnchor":"r","allOf":[` + drawSchema(t, 3) + `]}`
		s, err := Compile("test:///schema", documents(text), func(*jsonschema.Compiler) {})
		require.NoError(t, err)
		compiler := jsonschema.NewCompiler()
		compiler.UseLoader(documents(text))
		plain := compiler.MustCompile("test:///schema")
		for _, value := range []string{`1`, `{}`, `{"a":1}`, `{"a":{"a":2},"b":1}`, `[1]`, `[[1],{"a":1}]`} {
			doc, err := Parse([]byte(value))
			require.NoError(t, err)
			require.Equal(t, plain.Validate(doc) == nil, s.Validate(t.Context(), doc) == nil, "%s with %s", text, value)
		}
	})
}

func TestLargePatternsAreRefusedBeforeTheyAreCompiled(t *testing.T) {
	for _, pattern := range []string{strings.Repeat(`\pL`, 5000), strings.Repeat(`a{1,1000}`, 500)} {
		_, err := ParseLinear(pattern)
		require.ErrorIs(t, err, errLargePattern)
	}
}

func FuzzHasMoreValues(f *testing.F) {
	f.Add(`{"a,[":[ ],"b":[{},"\",\\",[1, 2]]}`)
	f.Fuzz(func(t *testing.T, text string) {
		var doc any
		if HasMoreValues([]byte(text), 100) || json.Unmarshal([]byte(text), &doc) != nil {
			return
		}
		unique, err := json.MarshalIndent(doc, "", " ") // without repeated keys
		require.NoError(t, err)
		require.False(t, HasMoreValues(unique, countValues(doc)))
		require.True(t, HasMoreValues(unique, countValues(doc)-1))
	})
}
