package jsondoc

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dlclark/regexp2/v2"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// samples are those of testdata/Patterns.java, which has recorded what Java 17 matches.
const samples = "azAZfF09_-^$+!&[]\\ \t\n\r\u000b\u001c\u007f\u0085\u00a0\u00e9\u00c9\u00aa\u01c5\u03b1\u0416\u0663\u2003\u2028\u2014\u2167\u4e2d\uff21\U0001f600hRp{"

func TestPatternsMatchAsInJava(t *testing.T) {
	t.Cleanup(regexp2.StopTimeoutClock)
	recorded, err := os.ReadFile("testdata/java.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(recorded)) {
		pattern, want, _ := strings.Cut(strings.TrimSpace(line), "\t")
		t.Run(pattern, func(t *testing.T) {
			b := budget{recheckAt: time.Now().Add(time.Hour)}
			re, err := b.compilePattern("^(?:" + pattern + ")$")
			require.NoError(t, err)
			require.Len(t, []rune(samples), len(want))
			for i, c := range []rune(samples) {
				assert.Equal(t, want[i] == '1', re.MatchString(string(c)), "%q", c)
			}
		})
	}
}

// What resembles Java's syntax keeps its meaning in Go and ECMAScript.
func TestOtherPatternsAreNotTranslated(t *testing.T) {
	for _, pattern := range []string{
		`\p{Alpha}\p{Lower}\p{Upper}\v`, `\p{punct}\p{Script=Greek}\p{Inherited}`, `[^[]+[a-z]`, `[[\]]`, `[[:alpha:][:digit:]]`,
		`[!&&*]`, `a&&b`, `\\p{Alnum}\\h`, `\Q\p{Alnum}\E`, `[^][^]`, `\(?U`, `[(?U]`,
	} {
		_, onlyJava, err := fromJava(pattern)
		require.NoError(t, err, pattern)
		require.False(t, onlyJava, pattern)
	}
}

func TestUnsupportedPatternsBlameTheSchema(t *testing.T) {
	for pattern, want := range map[string]string{
		`^\p{InGreek}+$`: "InGreek", `\p{javaMirrored}`: "javaMirrored", `[\P{IsNothing}]`: "Nothing", `\p{Alnun}`: "Alnun",
		`\p{block=Greek}`: "block=Greek", `\p{Alnum`: "incomplete", `[^[]\p{Alnum}`: "Alnum",
		`\X`: `Java's \X`, `\b{g}`: `Java's \b{g}`, `[\N{DIGIT ONE}]`: `Java's \N{DIGIT ONE}`,
	} {
		// Neither a match nor a mismatch may be reported: "not" would let one of them pass.
		for _, form := range []string{`{"patternProperties":{%q:true}}`, `{"not":{"properties":{"a":{"pattern":%q}}}}`} {
			schema, err := compileText(fmt.Sprintf(form, pattern))
			require.NoError(t, err, pattern)
			require.ErrorContains(t, schema.Unsupported[pattern], want, pattern)
			err = schema.Validate(t.Context(), map[string]any{"a": "text"})
			require.ErrorIs(t, err, ErrInvalidSchema, pattern)
			require.ErrorContains(t, err, want, pattern)
		}
	}
}

func TestMalformedPatternsFailTheSchema(t *testing.T) {
	for _, pattern := range []string{`[`, `\p{Alnum}(`, `\p{InGreek})`, `(?U)\p{Alnum}`} {
		_, err := compileText(fmt.Sprintf(`{"pattern":%q}`, pattern))
		require.Error(t, err, pattern)
	}
}

func TestTheFlagUHasGosMeaning(t *testing.T) {
	schema, err := compileText(`{"pattern":"(?U)^a+$"}`)
	require.NoError(t, err)
	require.Empty(t, schema.Unsupported)
	require.NoError(t, schema.Validate(t.Context(), "aa"))
	require.ErrorAs(t, schema.Validate(t.Context(), "b"), new(*jsonschema.ValidationError))
}

func compileText(text string) (*Schema, error) {
	return Compile("test:///schema", documents(text), func(*jsonschema.Compiler) {})
}

// With the format regex, a record supplies the pattern.
func FuzzFromJava(f *testing.F) {
	for _, seed := range []string{`[^a\P{Alnum}&&[^]x]]`, `\p{}\`, `\Q`, "\\\xff[K", strings.Repeat("[", 100), `\p{Is}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, pattern string) {
		translated, _, _ := fromJava(pattern)
		require.LessOrEqual(t, len(translated), 40*len(pattern))
	})
}
