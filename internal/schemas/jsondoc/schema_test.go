package jsondoc

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/dlclark/regexp2/v2"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// once is a schema that can be loaded only once.
type once struct{ *strings.Reader }

func (o once) Load(string) (any, error) { return jsonschema.UnmarshalJSON(o) }

func documents(text string) *Documents { return NewDocuments(once{strings.NewReader(text)}, 64<<20) }

func compile(t *testing.T, text string) *Schema {
	t.Cleanup(regexp2.StopTimeoutClock)
	s, err := Compile("test:///schema", documents(text), (*jsonschema.Compiler).AssertFormat)
	require.NoError(t, err, text)
	return s
}

func TestPatterns(t *testing.T) {
	long := 50_000
	if testing.Short() { // the race detector's work counts towards the limit on CPU time
		long = 5_000
	}
	for pattern, c := range map[string]struct{ good, bad string }{
		`^[\u0020-\u007e]*$`:    {"hello", "é"},
		`^\\u0041$`:             {`\u0041`, "A"},
		`^\uD83D\uDE00$`:        {"😀", "a"},
		`^.{1,2000}$`:           {strings.Repeat("é", 2000), strings.Repeat("a", 2001)},
		`^(?=.*\d)\w+$`:         {"a1", "a1\n"},
		`^[\p{L} ]{1,255}$|^1$`: {"é a", "é1"},
		`^(a|b)\1$`:             {"bb", "ab"},
		`^(?!x)[\p{L}\_]+$`:     {"é_", "x"},
		`^\p{Script=Greek}[^]$`: {"α\n", "a\n"},
		`^(?:(?!x).)*$`:         {strings.Repeat("a", long), "ax"},
		`(?i)^[[:alpha:]]\z`:    {"A", "1"},
	} {
		s := compile(t, fmt.Sprintf(`{"pattern":%q}`, pattern))
		require.NoError(t, s.Validate(t.Context(), c.good), pattern)
		require.ErrorAs(t, s.Validate(t.Context(), c.bad), new(*jsonschema.ValidationError), pattern)
	}
	_, err := Compile("test:///schema", documents(`{"pattern":"("}`), func(*jsonschema.Compiler) {})
	require.Error(t, err)
}

func TestExponentialValidationsEnd(t *testing.T) {
	for schema, text := range map[string]string{
		`{"not":{"type":"string","pattern":"^(?=a)(a|aa)+\\1$"}}`:           `"` + strings.Repeat("a", 200) + `!"`,
		`{"allOf":[{"items":{"$ref":"#"}},{"prefixItems":[{"$ref":"#"}]}]}`: strings.Repeat("[", 60) + strings.Repeat("]", 60),
	} {
		s := compile(t, schema)
		doc, err := Parse([]byte(text))
		require.NoError(t, err)
		require.ErrorIs(t, s.Validate(t.Context(), doc), ErrTooComplex, schema)
		require.NoError(t, s.Validate(t.Context(), true), "the next validation has a new budget")
	}
}

func TestConcurrentValidations(t *testing.T) {
	s := compile(t, `{"pattern":"^(?=a)","format":"email"}`)
	s.copies.spares = newSpares()
	<-s.copies.available // as if it were in use
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			assert.NoError(t, s.Validate(t.Context(), "a@example.com"))
			assert.Error(t, s.Validate(t.Context(), "b@example.com"))
			assert.Error(t, s.Validate(t.Context(), "a"))
		})
	}
	all.Wait()
}

func TestErrorsWithoutTheValue(t *testing.T) {
	s := compile(t, `{"required":["id"],"additionalProperties":{"format":"email"}}`)
	for text, want := range map[string]string{
		`{"id":1,"secret":"secret"}`: "violates #/additionalProperties/format",
		`{}`:                         `violates #/required ["id"]`,
		`secret`:                     "not JSON",
		`1e12345`:                    "a JSON number is too long or has too large an exponent",
	} {
		doc, err := Parse([]byte(text))
		if err == nil {
			err = Describe(s.Validate(t.Context(), doc))
		}
		described, ok := errors.AsType[*Error](err)
		require.True(t, ok, text)
		require.Equal(t, want, described.WithoutValue)
	}
}
